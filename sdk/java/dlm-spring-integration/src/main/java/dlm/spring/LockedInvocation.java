package dlm.spring;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.LockRequest;
import dlm.client.Loss;
import java.time.Duration;
import java.util.Collection;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The lock around one call of a method with {@code @WithLock}. It is public only for the starter,
 * and may change in any release.
 *
 * <p>The lock is taken outside the method's transaction, so it knows no transaction until {@link
 * #enterMethod} is called inside that.
 */
public final class LockedInvocation {
  private final Thread owner = Thread.currentThread();
  private final String method;
  private final LockRequest request;
  private final FencedLock lock;
  private final Hold hold;

  /** The method has not run, or its transaction is open or was rolled back. */
  private volatile boolean uncommitted = true;

  private volatile boolean ended;

  /** Waits for the locks of some keys. */
  public LockedInvocation(
      DlmLockRegistry registry, Collection<String> keys, Duration wait, String method)
      throws InterruptedException {
    this.method = method;
    request = registry.request(keys);
    lock = request.asLock();
    lock.lockWithin(wait);
    hold = lock.hold();
  }

  /** Makes the current transaction, if there is one, keep the lock and roll back after a loss. */
  public void enterMethod() {
    if (!Thread.currentThread().equals(owner)) {
      throw new IllegalStateException(
          "an aspect runs " + method + " in another thread than that of its lock");
    }
    hold.check(); // the wait for a database connection may have been long
    uncommitted = TransactionEntry.inTransaction();
    if (uncommitted) {
      TransactionEntry entry = TransactionEntry.add(hold, request.shared().asLock());
      Transactions.afterOtherCommitCallbacks(() -> onCommitted(entry));
    }
  }

  /** A caller's transaction commits after the call has ended, so only that commit can report. */
  private void onCommitted(@Nullable TransactionEntry entry) {
    uncommitted = false;
    if (ended && entry != null) {
      try {
        entry.release();
      } catch (LockLostException e) {
        throw new LockLostAfterCommitException(method, e.loss());
      }
    }
  }

  /**
   * Unlocks after the method and any transaction of its own.
   *
   * @throws LockLostException after a loss, if the work was or will be rolled back
   * @throws LockLostAfterCommitException after a loss otherwise
   */
  public void end() {
    ended = true;
    Optional<Loss> loss = unlock();
    if (loss.isPresent()) {
      throw uncommitted
          ? new LockLostException(loss.get())
          : new LockLostAfterCommitException(method, loss.get());
    }
  }

  private Optional<Loss> unlock() {
    try {
      // A thread ends its entries into a lost hold if it locks that name again.
      if (lock.getHoldCount() > 0 && lock.hold().token() == hold.token()) {
        PromptUnlock.unlock(lock);
      }
      return hold.loss();
    } catch (LockLostException e) {
      return Optional.of(e.loss());
    }
  }
}
