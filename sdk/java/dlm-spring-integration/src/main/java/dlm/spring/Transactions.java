package dlm.spring;

import java.util.List;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.jta.JtaTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The only class that needs spring-tx, which an application may have excluded. */
final class Transactions {
  private Transactions() {}

  /** Looks at the beans themselves, because a factory method may declare only an interface. */
  static boolean hasJta(BeanFactory beans) {
    return beans.getBeanProvider(TransactionManager.class).stream()
        .map(AopUtils::getTargetClass)
        .anyMatch(JtaTransactionManager.class::isAssignableFrom);
  }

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
    TransactionSynchronizationManager.registerSynchronization(new Registration(entry));
  }

  /** Returns the entries of the current transaction. */
  static List<TransactionEntry> entries() {
    return TransactionSynchronizationManager.getSynchronizations().stream()
        .filter(Registration.class::isInstance)
        .map(registration -> ((Registration) registration).entry)
        .toList();
  }

  private static final class Registration implements TransactionSynchronization {
    private final TransactionEntry entry;

    Registration(TransactionEntry entry) {
      this.entry = entry;
    }

    @Override
    public void beforeCommit(boolean readOnly) {
      entry.check();
    }

    @Override
    public void afterCompletion(int status) {
      entry.end();
    }
  }
}
