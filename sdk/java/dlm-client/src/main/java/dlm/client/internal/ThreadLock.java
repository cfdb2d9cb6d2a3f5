package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.FOREVER;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Mode;
import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;

/**
 * The implementation of {@link FencedLock}. Each thread waits in the cluster's queue, so the lock
 * is fair across processes.
 */
final class ThreadLock implements FencedLock {
  /** A thread inside a lock. */
  record Owner(Thread thread, Set<String> names, Mode mode, long weight) {}

  /** Only its owner's thread uses it. */
  static final class Ownership {
    private final Hold hold;
    private int entries = 1;

    private Ownership(Hold hold) {
      this.hold = hold;
    }
  }

  private final ClientLockRequest request;
  private final Acquire acquire;
  private final Set<String> names;
  private final Map<Owner, Ownership> owners;

  ThreadLock(ClientLockRequest request, Acquire acquire, Map<Owner, Ownership> owners) {
    this.request = request;
    this.acquire = acquire;
    this.owners = owners;
    names = new HashSet<>(acquire.getAlsoList());
    names.add(acquire.getLock());
  }

  private Owner caller() {
    return new Owner(
        Thread.currentThread(), names, acquire.getMode(), Math.max(1, acquire.getWeight()));
  }

  @Override
  public void lock() {
    if (!reenter()) {
      enter(request.awaitUninterruptibly(FOREVER).orElseThrow());
    }
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    if (!reenter()) {
      enter(request.await(FOREVER).orElseThrow());
    }
  }

  @Override
  public boolean tryLock() {
    return reenter() || enterIfGranted(request.tryAcquire());
  }

  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    return reenter() || enterIfGranted(request.tryAcquire(Duration.ofNanos(unit.toNanos(time))));
  }

  private boolean reenter() {
    Ownership ownership = owners.get(caller());
    if (ownership == null) {
      return false;
    }
    ownership.hold.check();
    ownership.entries = Math.incrementExact(ownership.entries);
    return true;
  }

  private boolean enterIfGranted(Optional<Hold> hold) {
    hold.ifPresent(this::enter);
    return hold.isPresent();
  }

  private void enter(Hold hold) {
    if (!hold.isHeld()) {
      hold.close(); // throws the loss
    }
    owners.put(caller(), new Ownership(hold));
  }

  @Override
  public void unlock() {
    Ownership ownership = ownership();
    if (--ownership.entries == 0) {
      owners.remove(caller());
      ownership.hold.close();
    }
  }

  @Override
  public Hold hold() {
    return ownership().hold;
  }

  private Ownership ownership() {
    Ownership ownership = owners.get(caller());
    if (ownership == null) {
      throw new IllegalMonitorStateException("this thread has not locked " + names);
    }
    return ownership;
  }

  @Override
  public boolean isHeldByCurrentThread() {
    return getHoldCount() > 0 && hold().isHeld();
  }

  @Override
  public int getHoldCount() {
    Ownership ownership = owners.get(caller());
    return ownership == null ? 0 : ownership.entries;
  }

  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("a distributed lock has no conditions");
  }

  @Override
  public String toString() {
    return "FencedLock" + names;
  }
}
