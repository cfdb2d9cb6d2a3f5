package dlm.spring;

import dlm.client.Dlm;
import dlm.client.FencedLock;
import dlm.client.LockRequest;
import dlm.client.NotAcquiredException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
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
 * LockRequest#stopEarly}, so that a leader has time to stop.
 *
 * <p>A copy that is cut off from the cluster gets an exception from {@code tryLock} 5 seconds after
 * its wait. The key {@code a/b} takes the lock {@code NAMESPACE/a%2Fb}. Also escaped are {@code %},
 * control characters, unpaired surrogates and the key {@code ..}. A key that is too long becomes
 * {@code %sha256-} and a hash. A namespace has up to 128 bytes.
 *
 * <h2>Stale reads</h2>
 *
 * <p>A lock protects only what is read after its grant. So every method that locks throws {@link
 * IllegalStateException}, before it waits, in these cases:
 *
 * <ul>
 *   <li>A persistence context of the thread has entities, as under open-in-view. Only those of
 *       Hibernate are inspected.
 *   <li>The thread is in a transaction above {@code READ COMMITTED}, even one that has read nothing
 *       yet. The connection is asked for its level, which can take a round trip.
 * </ul>
 *
 * <p>A reentry is exempt, and so are the transaction of a {@code @Transactional} test and the locks
 * of {@link #allowingStaleReads}. Values in variables and in other caches are not detected.
 *
 * <h2>Transactions</h2>
 *
 * <p>A transaction of Spring in which a lock is locked, or unlocked for the last time, keeps that
 * lock until it has completed. That needs a manager that reports the transaction to the thread: no
 * reactive one, and for JTA also a {@code @Transactional} or a {@code TransactionTemplate} around
 * the lock. To the application, {@code unlock} ends its entry as usual.
 *
 * <ul>
 *   <li>The lock is released after the commit or rollback, also of a read-only transaction, and
 *       after all {@code afterCommit} callbacks. Locking it again before that is a reentry.
 *   <li>{@code REQUIRES_NEW} releases the locks that only it has used. It reenters those of the
 *       suspended transaction, which keeps them.
 *   <li>With {@code SUPPORTS} or {@code NOT_SUPPORTED} and no transaction, {@code unlock} takes
 *       effect at once, unless a suspended transaction keeps the lock.
 *   <li>After a loss, the commit throws {@link dlm.client.LockLostException} and rolls back, even
 *       if the application has caught an earlier one, and until then so does every reentry. A loss
 *       that shows only after the {@code beforeCommit} callbacks is logged.
 *   <li>A transaction does not know a lock that is both locked and unlocked outside it. Call {@code
 *       hold().check()} as its last step.
 * </ul>
 */
public final class DlmLockRegistry implements LockRegistry {
  private final LockNames names;
  private final Function<List<String>, LockRequest> requests;
  private final boolean allowsStaleReads;

  /** Creates a registry of locks named {@code NAMESPACE/KEY}, with the cluster's default TTL. */
  public DlmLockRegistry(Dlm dlm, String namespace) {
    this(new LockNames(namespace), all -> lock(dlm, all), false);
  }

  /** Creates a registry whose locks outlive this process by the given TTL. */
  public DlmLockRegistry(Dlm dlm, String namespace, Duration ttl) {
    if (ttl.isZero() || ttl.isNegative()) {
      throw new IllegalArgumentException("the TTL must be positive, got " + ttl);
    }
    this(new LockNames(namespace), all -> lock(dlm, all).ttl(ttl), false);
  }

  private DlmLockRegistry(
      LockNames names, Function<List<String>, LockRequest> requests, boolean allowsStaleReads) {
    this.names = names;
    this.requests = requests;
    this.allowsStaleReads = allowsStaleReads;
  }

  /**
   * Returns a registry of the same locks that does not refuse stale reads. It is for work that uses
   * nothing that its transaction or persistence context has read before the lock.
   */
  public DlmLockRegistry allowingStaleReads() {
    return new DlmLockRegistry(names, requests, true);
  }

  boolean allowsStaleReads() {
    return allowsStaleReads;
  }

  private static LockRequest lock(Dlm dlm, List<String> names) {
    return names.size() == 1 ? dlm.lock(names.get(0)) : dlm.lockAll(names);
  }

  LockRequest request(Collection<String> keys) {
    return requests.apply(keys.stream().map(names::of).toList()).stopEarly();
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
    LockRequest request = request(List.of(text));
    return new RegistryLock(request.asLock(), () -> request.shared().asLock(), allowsStaleReads);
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
    executeLocked(
        key,
        wait,
        () -> {
          work.run();
          return true;
        });
  }

  /** Its {@link TimeoutException} says who holds the lock. */
  @Override
  public <T, E extends Throwable> T executeLocked(
      Object key, Duration wait, CheckedCallable<T, E> work)
      throws E, InterruptedException, TimeoutException {
    FencedLock lock = obtain(key);
    try {
      lock.lockWithin(wait);
    } catch (NotAcquiredException busy) {
      TimeoutException timeout = new TimeoutException(busy.getMessage());
      timeout.initCause(busy);
      throw timeout;
    }
    try {
      return work.call();
    } finally {
      lock.unlock();
    }
  }
}
