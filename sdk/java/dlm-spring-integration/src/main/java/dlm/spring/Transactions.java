package dlm.spring;

import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The callbacks of transactions. They need spring-tx, which an application may have excluded. */
final class Transactions {
  private Transactions() {}

  /** An empty transaction, as with the propagation SUPPORTS, has nothing to commit. */
  static boolean isActive() {
    return TransactionSynchronizationManager.isActualTransactionActive()
        && TransactionSynchronizationManager.isSynchronizationActive();
  }

  /** Runs the action for the current transaction's outcome, even if another callback has thrown. */
  static void afterCompletion(Runnable ifCommitted, Runnable ifUnknown) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCompletion(int status) {
            if (status == STATUS_COMMITTED) {
              ifCommitted.run();
            } else if (status == STATUS_UNKNOWN) {
              ifUnknown.run();
            }
          }
        });
  }

  /** Runs a check before the current transaction's commit. If it throws, that rolls back. */
  static void beforeCommit(Runnable check) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void beforeCommit(boolean readOnly) {
            check.run();
          }
        });
  }

  /** Checks an entry before the current transaction's commit, and ends it after the completion. */
  static void register(TransactionEntry entry) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void beforeCommit(boolean readOnly) {
            entry.check();
          }

          // If Spring has only joined a JTA transaction, afterCommit precedes the real commit.
          @Override
          public void afterCompletion(int status) {
            entry.end();
          }
        });
  }
}
