package dlm.spring;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import java.lang.System.Logger.Level;
import java.util.Collections;
import org.springframework.util.ClassUtils;

/**
 * Keeps a lock until a transaction has completed, so that the next holder sees its writes.
 *
 * <p>It enters the read lock inside the application's write lock. That keeps the exclusive hold,
 * and leaves the application's count of entries alone. Each transaction has its own entries, so the
 * hold ends with the last of them, in whatever order they are suspended.
 */
final class TransactionEntry {
  private static final System.Logger LOG = System.getLogger("dlm.spring");
  static final boolean HAS_SPRING_TX =
      ClassUtils.isPresent(
          "org.springframework.transaction.support.TransactionSynchronizationManager",
          TransactionEntry.class.getClassLoader());

  private final Thread owner = Thread.currentThread();
  private final FencedLock readLock;
  private final Hold hold;
  private boolean released;

  private TransactionEntry(FencedLock readLock) {
    this.readLock = readLock;
    while (readLock.getHoldCount() > 0 && !readLock.hold().isHeld()) {
      readLock.unlock(); // an entry whose transaction another thread has completed
    }
    readLock.lock();
    hold = readLock.hold();
  }

  static boolean inTransaction() {
    return HAS_SPRING_TX && Transactions.isActive();
  }

  /**
   * Ties the thread's hold of the write lock to the current transaction. If the hold is lost, the
   * transaction cannot commit.
   */
  static void add(Hold written, FencedLock readLock) {
    if (written.isHeld()) {
      try {
        Transactions.register(new TransactionEntry(readLock));
        return;
      } catch (LockLostException justLost) {
        // The commit reports it.
      }
    }
    Transactions.beforeCommit(() -> throwIfLost(written));
  }

  /**
   * Ends all entries of the current transaction into a hold, and throws if that was lost. Only the
   * last of them sends the release, which may be the first to show the loss.
   */
  static void releaseAll(Hold hold) {
    for (TransactionEntry entry : Transactions.entries()) {
      if (!Collections.disjoint(entry.hold.tokens().entrySet(), hold.tokens().entrySet())) {
        entry.release();
      }
    }
  }

  void check() {
    throwIfLost(hold);
  }

  private static void throwIfLost(Hold hold) {
    hold.loss()
        .ifPresent(loss -> {
          throw new LockLostException(loss);
        });
  }

  /** Ends the entry, once. It throws if the hold was lost. */
  private void release() {
    if (released) {
      return;
    }
    released = true;
    if (!Thread.currentThread().equals(owner)) { // as after a timeout under JTA
      hold.close();
    } else if (isOpen()) {
      PromptUnlock.unlock(readLock);
    }
    throwIfLost(hold); // an unlock that is not the last one does not look
  }

  void end() {
    try {
      release();
    } catch (LockLostException e) {
      // Spring passes no exception of this phase to the application.
      LOG.log(Level.WARNING, "a transaction has completed without its lock: " + e.getMessage());
    }
  }

  /** A thread ends its entries into a lost hold if it locks that name again. */
  private boolean isOpen() {
    return readLock.getHoldCount() > 0 && readLock.hold().token() == hold.token();
  }
}
