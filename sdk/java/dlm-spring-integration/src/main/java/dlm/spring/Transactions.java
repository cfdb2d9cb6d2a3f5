package dlm.spring;

import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The only class that needs spring-tx, which an application may have excluded. */
final class Transactions {
  private Transactions() {}

  /** An empty transaction, as with the propagation SUPPORTS, has nothing to commit. */
  static boolean isActive() {
    return TransactionSynchronizationManager.isActualTransactionActive()
        && TransactionSynchronizationManager.isSynchronizationActive();
  }

  /**
   * Runs an action after the current transaction's commit, whose caller gets what it throws. An
   * exception skips all later callbacks of that phase, so the action is registered at the last
   * moment.
   */
  static void afterOtherCommitCallbacks(Runnable action) {
    TransactionSynchronization last =
        new TransactionSynchronization() {
          @Override
          public void afterCommit() {
            action.run();
          }
        };
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void beforeCompletion() {
            TransactionSynchronizationManager.registerSynchronization(last);
          }
        });
  }

  /** Runs two actions for the current transaction. If the first one throws, that rolls back. */
  static void register(Runnable beforeCommit, Runnable afterCompletion) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void beforeCommit(boolean readOnly) {
            beforeCommit.run();
          }

          @Override
          public void afterCompletion(int status) {
            afterCompletion.run();
          }
        });
  }
}
