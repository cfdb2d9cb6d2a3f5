package dlm.spring;

import static java.util.Objects.requireNonNull;
import static org.springframework.test.util.ReflectionTestUtils.invokeMethod;

import org.springframework.test.context.transaction.TestTransaction;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/** Recognizes the transaction of a {@code @Transactional} test. It needs spring-test. */
final class TestTransactions {
  private TestTransactions() {}

  /**
   * {@link TestTransaction#isActive} is also true in a transaction that has suspended the test's,
   * and in the threads that the test starts. Those must be refused as they are in production.
   */
  static boolean isCurrent() {
    return TestTransaction.isActive()
        && nameOfTests().equals(TransactionSynchronizationManager.getCurrentTransactionName());
  }

  /** Spring has no public accessor for it. */
  private static String nameOfTests() {
    Class<?> holder =
        ClassUtils.resolveClassName(
            TestTransaction.class.getPackageName() + ".TransactionContextHolder",
            TestTransaction.class.getClassLoader());
    Object context = requireNonNull(invokeMethod(holder, "getCurrentTransactionContext"));
    TransactionStatus status = requireNonNull(invokeMethod(context, "getTransactionStatus"));
    return status.getTransactionName();
  }
}
