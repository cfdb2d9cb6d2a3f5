package dlm.boot;

import static dlm.boot.Bank.LOCK;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dlm.client.LockLostException;
import dlm.spring.DlmLockRegistry;
import dlm.testing.FakeCluster;
import jakarta.transaction.Status;
import jakarta.transaction.Synchronization;
import jakarta.transaction.TransactionSynchronizationRegistry;
import jakarta.transaction.UserTransaction;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.annotation.Configuration;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.TransactionManagementConfigurer;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.jta.JtaTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Locked methods in a JTA transaction that began outside Spring, and outlasts Spring's commit. */
class WithLockJtaTest {
  /** As much of JTA as Spring needs to join one open transaction. */
  static class Container implements InvocationHandler {
    private final List<Synchronization> callbacks = new ArrayList<>();
    private int status = Status.STATUS_ACTIVE;

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) {
      switch (method.getName()) {
        case "getStatus" -> {
          return status;
        }
        case "setRollbackOnly" -> status = Status.STATUS_MARKED_ROLLBACK;
        case "registerInterposedSynchronization" -> callbacks.add((Synchronization) arguments[0]);
        case "toString" -> {
          return "the container";
        }
        default -> throw new UnsupportedOperationException(method.getName());
      }
      return null;
    }

    <T> T as(Class<T> type) {
      return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, this));
    }

    void complete(int outcome) {
      status = outcome;
      callbacks.forEach(callback -> callback.afterCompletion(outcome));
    }
  }

  /** No bean shows that the application uses JTA. */
  @Configuration(proxyBeanMethods = false)
  @EnableTransactionManagement
  static class Jta implements TransactionManagementConfigurer {
    private final JtaTransactionManager manager;

    Jta(Container container) {
      manager = new JtaTransactionManager(container.as(UserTransaction.class));
      manager.setAutodetectTransactionManager(false);
      manager.setTransactionSynchronizationRegistry(
          container.as(TransactionSynchronizationRegistry.class));
      manager.afterPropertiesSet();
    }

    @Override
    public PlatformTransactionManager annotationDrivenTransactionManager() {
      return manager;
    }
  }

  static class Accounts {
    @WithLock(key = "'account/1'")
    @Transactional
    public void withdraw() {}
  }

  private final Container container = new Container();
  private FakeCluster fake;
  private Accounts accounts;
  private DlmLockRegistry registry;
  private TransactionTemplate joined;

  private void run(Executable test) {
    Contexts.application(Map.of())
        .withBean(FakeCluster.class)
        .withBean(Container.class, () -> container)
        .withUserConfiguration(Jta.class, Accounts.class)
        .run(context -> {
          fake = context.getBean(FakeCluster.class);
          accounts = context.getBean(Accounts.class);
          registry = context.getBean(DlmLockRegistry.class);
          joined = new TransactionTemplate(context.getBean(Jta.class).manager);
          test.execute();
        });
  }

  private void assertHeldUntil(int outcome) {
    assertThat(fake.holders(LOCK)).hasSize(1);
    container.complete(outcome);
    assertThat(fake.holders(LOCK)).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(ints = {Status.STATUS_COMMITTED, Status.STATUS_ROLLEDBACK})
  void theLockOutlastsACallerThatOnlyJoined(int outcome) {
    run(() -> {
      joined.executeWithoutResult(status -> {
        accounts.withdraw();
        registry.obtain("account/1").lock();
        registry.obtain("account/1").unlock();
      });
      assertHeldUntil(outcome);
    });
  }

  @Test
  void theLockOutlastsAMethodThatOnlyJoined() {
    run(() -> {
      accounts.withdraw();
      assertHeldUntil(Status.STATUS_COMMITTED);
    });
  }

  @Test
  void aLossBeforeTheCallerEndsStillRollsBack() {
    run(() -> {
      Runnable work =
          () -> {
            accounts.withdraw();
            fake.lose(LOCK);
          };
      assertThatThrownBy(() -> joined.executeWithoutResult(status -> work.run()))
          .isInstanceOf(LockLostException.class);
      assertThat(container.status).isEqualTo(Status.STATUS_MARKED_ROLLBACK);
    });
  }
}
