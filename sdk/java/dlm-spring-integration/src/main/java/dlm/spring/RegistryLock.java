package dlm.spring;

import dlm.client.DlmException;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.Loss;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;

/**
 * A lock whose {@link #unlock} waits for the cluster only while the hold lasts. A leader initiator
 * unlocks before it calls {@code onRevoked}, so a longer wait would let a leader that is cut off
 * work beside its successor.
 */
final class RegistryLock implements FencedLock {
  private final FencedLock delegate;
  private final RefusalBackoff backoff;

  RegistryLock(FencedLock delegate) {
    this.delegate = delegate;
    backoff = new RefusalBackoff(delegate, System::nanoTime);
  }

  @Override
  public void unlock() {
    if (delegate.getHoldCount() != 1) {
      delegate.unlock();
      return;
    }
    Hold hold = delegate.hold();
    long remaining = hold.remaining().toNanos();
    Optional<Loss> loss = hold.loss();
    CompletableFuture<Void> release = hold.releaseAsync(); // spares the thread's other locks
    delegate.unlock(); // does not wait, because the hold is already released
    if (loss.isPresent()) {
      throw new LockLostException(loss.get());
    }
    try {
      release.completeOnTimeout(null, remaining, TimeUnit.NANOSECONDS).join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof DlmException cause ? cause : e;
    }
  }

  @Override
  public void lock() {
    delegate.lock();
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    delegate.lockInterruptibly();
  }

  @Override
  public boolean tryLock() {
    return delegate.tryLock();
  }

  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    boolean reenters = delegate.getHoldCount() > 0;
    return reenters ? delegate.tryLock(time, unit) : backoff.tryLock(unit.toNanos(time));
  }

  @Override
  public Condition newCondition() {
    return delegate.newCondition();
  }

  @Override
  public Hold hold() {
    return delegate.hold();
  }

  @Override
  public boolean isHeldByCurrentThread() {
    return delegate.isHeldByCurrentThread();
  }

  @Override
  public int getHoldCount() {
    return delegate.getHoldCount();
  }

  @Override
  public String toString() {
    return delegate.toString();
  }
}
