package dlm.spring;

import dlm.client.Dlm;
import dlm.client.FencedLock;
import dlm.client.LockRequest;
import java.time.Duration;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.integration.util.CheckedCallable;
import org.springframework.integration.util.CheckedRunnable;

/**
 * A {@link LockRegistry} for Spring Integration 6 and 7. Its locks are reentrant, and are renewed
 * until they are unlocked. It has no cache, so it needs no cleanup.
 *
 * <p>A loss is reported as {@link FencedLock} describes, and as early as with {@link
 * LockRequest#stopEarly}, because a leader initiator notices it only at its next heartbeat.
 *
 * <p>A transaction of Spring in which a lock is locked, or unlocked for the last time, keeps that
 * lock until it has completed. After a loss, its commit throws {@link dlm.client.LockLostException}
 * and rolls back. A loss that shows only after the commit is logged.
 */
public final class DlmLockRegistry implements LockRegistry {
  private final LockNames names;
  private final Function<String, LockRequest> requests;

  /** Creates a registry of locks named {@code NAMESPACE/KEY}, with the cluster's default TTL. */
  public DlmLockRegistry(Dlm dlm, String namespace) {
    names = new LockNames(namespace);
    requests = dlm::lock;
  }

  /** Creates a registry whose locks outlive this process by the given TTL. */
  public DlmLockRegistry(Dlm dlm, String namespace, Duration ttl) {
    if (ttl.isZero() || ttl.isNegative()) {
      throw new IllegalArgumentException("the TTL must be positive, got " + ttl);
    }
    names = new LockNames(namespace);
    requests = name -> dlm.lock(name).ttl(ttl);
  }

  /**
   * Returns the lock for a key, which may be any string.
   *
   * @throws IllegalArgumentException for other objects, whose text need not identify them
   */
  @Override
  public FencedLock obtain(Object key) {
    if (!(key instanceof String text)) {
      String found = key == null ? "null" : key.getClass().toString();
      throw new IllegalArgumentException("the key must be a String, got " + found);
    }
    LockRequest request = requests.apply(names.of(text)).stopEarly();
    return new RegistryLock(request.asLock(), () -> request.shared().asLock());
  }

  // On version 7 this class implements a raw type, whose methods lose their type parameters.
  // These overrides keep them for callers.

  @Override
  public <E extends Throwable> void executeLocked(Object key, CheckedRunnable<E> work)
      throws E, InterruptedException {
    LockRegistry.super.executeLocked(key, work);
  }

  @Override
  public <T, E extends Throwable> T executeLocked(Object key, CheckedCallable<T, E> work)
      throws E, InterruptedException {
    return LockRegistry.super.executeLocked(key, work);
  }

  @Override
  public <E extends Throwable> void executeLocked(
      Object key, Duration wait, CheckedRunnable<E> work)
      throws E, InterruptedException, TimeoutException {
    LockRegistry.super.executeLocked(key, wait, work);
  }

  @Override
  public <T, E extends Throwable> T executeLocked(
      Object key, Duration wait, CheckedCallable<T, E> work)
      throws E, InterruptedException, TimeoutException {
    return LockRegistry.super.executeLocked(key, wait, work);
  }
}
