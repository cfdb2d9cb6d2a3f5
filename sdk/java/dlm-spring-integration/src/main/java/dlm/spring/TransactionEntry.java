package dlm.spring;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import java.lang.System.Logger.Level;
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

  void check() {
    throwIfLost(hold);
  }

  private static void throwIfLost(Hold hold) {
    hold.loss()
        .ifPresent(loss -> {
          throw new LockLostException(loss);
        });
  }

  /** Throws if the hold was lost. */
  private void release() {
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

  /** A thread that has skipped its unlock after a loss ends its entries when it locks again. */
  private boolean isOpen() {
    return readLock.getHoldCount() > 0 && readLock.hold().token() == hold.token();
  }
}
