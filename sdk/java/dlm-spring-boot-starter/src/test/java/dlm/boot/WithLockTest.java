package dlm.boot;

import static dlm.boot.Bank.LOCK;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dlm.client.DlmException;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.NotAcquiredException;
import dlm.client.UnavailableException;
import dlm.spring.DlmLockRegistry;
import dlm.spring.LockLostAfterCommitException;
import dlm.testing.FakeCluster;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.support.AopUtils;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.Ordered;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.TransactionSystemException;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Calls of locked methods, on the fake and a real database. Each test must leave its lock free. */
class WithLockTest {
  @Configuration
  @EnableTransactionManagement(proxyTargetClass = true)
  static class Usual {}

  @Configuration
  @EnableTransactionManagement(proxyTargetClass = true, order = Ordered.HIGHEST_PRECEDENCE)
  static class TransactionFirst {}

  @Configuration
  @EnableTransactionManagement
  static class JdkProxies {}

  interface Teller<T> {
    @WithLock(key = "'account/' + #account", waitAtMost = "0")
    void charge(T account);
  }

  interface Service extends Teller<Long> {
    void withdraw(long id, long amount);

    void withdrawApart(long id);

    void withdrawWithoutTransaction(long id);

    void transfer(long from, long to);

    void importFile(long id) throws IOException, InterruptedException;

    void during(Runnable action);
  }

  static class Accounts implements Service {
    private final JdbcTemplate jdbc;
    private Runnable during = () -> {};

    Accounts(JdbcTemplate jdbc) {
      this.jdbc = jdbc;
    }

    @Override
    public void during(Runnable action) {
      during = action;
    }

    private long balanceOf(long id) {
      during.run();
      return jdbc.queryForObject("select balance from account where id = ?", Long.class, id);
    }

    @Override
    @WithLock(key = "'account/' + #id", waitAtMost = "5s")
    @Transactional
    public void withdraw(long id, long amount) {
      jdbc.update("update account set balance = ? where id = ?", balanceOf(id) - amount, id);
    }

    @Override
    @Transactional
    public void charge(Long other) {
      withdraw(other, 1);
    }

    @Override
    @WithLock(key = "'account/' + #id")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void withdrawApart(long id) {
      withdraw(id, 1);
    }

    @Override
    @WithLock(key = "'account/' + #p0")
    public void withdrawWithoutTransaction(long id) {
      withdraw(id, 1);
    }

    @Override
    @WithLock(key = "{'account/' + #from, 'account/' + #to}", waitAtMost = "${shop.wait}")
    @Transactional
    public void transfer(long from, long to) {
      withdraw(from, 1);
    }

    @Override
    @WithLock(key = "'account/' + #id")
    @Transactional(rollbackFor = IOException.class)
    public void importFile(long id) throws IOException {
      withdraw(id, 1);
      throw new IOException("planted");
    }
  }

  private FakeCluster fake;
  private Service accounts;
  private JdbcTemplate jdbc;
  private Bank.Manager manager;
  private TransactionTemplate transactions;
  private DlmLockRegistry registry;

  private void run(Executable test) {
    run(Usual.class, test);
  }

  private void run(Class<?> configuration, Executable test) {
    Bank.application()
        .withBean(FakeCluster.class)
        .withPropertyValues("shop.wait=1ms")
        .withUserConfiguration(configuration, Accounts.class)
        .run(context -> {
          fake = context.getBean(FakeCluster.class);
          accounts = context.getBean(Service.class);
          jdbc = context.getBean(JdbcTemplate.class);
          manager = context.getBean(Bank.Manager.class);
          transactions = context.getBean(TransactionTemplate.class);
          registry = context.getBean(DlmLockRegistry.class);
          test.execute();
          assertThat(isTaken()).isFalse();
          assertThat(registry.obtain("account/1").getHoldCount()).isZero();
          accounts.during(() -> {});
          manager.atBegin = () -> {};
          manager.atCommit = () -> {};
          accounts.withdraw(1, 1);
        });
  }

  private boolean isTaken() {
    return !fake.holders(LOCK).isEmpty();
  }

  private void assertBalance(long balance) {
    assertThat(Bank.balance(jdbc)).isEqualTo(balance);
  }

  private void assertCommittedWithoutLock(Runnable call) {
    assertThatThrownBy(call::run)
        .isInstanceOf(LockLostAfterCommitException.class)
        .isNotInstanceOf(LockLostException.class)
        .hasMessageContainingAll("Accounts.withdraw", "was committed", LOCK);
    assertBalance(99);
  }

  @ParameterizedTest
  @ValueSource(classes = {Usual.class, TransactionFirst.class, JdkProxies.class})
  void theLockSurroundsTheTransaction(Class<?> configuration) {
    run(
        configuration,
        () -> {
          assertThat(AopUtils.isJdkDynamicProxy(accounts))
              .isEqualTo(configuration == JdkProxies.class);
          List<Boolean> taken = new ArrayList<>();
          manager.atBegin = () -> taken.add(isTaken());
          manager.atCommit = () -> taken.add(isTaken());
          accounts.withdraw(1, 1);
          accounts.charge(1L);
          assertThat(taken).containsExactly(true, true, true, true);
          assertBalance(98);
        });
  }

  @ParameterizedTest
  @ValueSource(classes = {Usual.class, TransactionFirst.class, JdkProxies.class})
  void aLossBeforeTheCommitRollsBack(Class<?> configuration) {
    run(
        configuration,
        () -> {
          accounts.during(() -> fake.lose(LOCK));
          assertThatThrownBy(() -> accounts.withdraw(1, 1)).isInstanceOf(LockLostException.class);
          accounts.during(() -> fake.revoke(LOCK));
          assertThatThrownBy(() -> accounts.charge(1L)).isInstanceOf(LockLostException.class);
          assertBalance(100);
        });
  }

  @Test
  void aLossWhileTheTransactionBeginsKeepsTheMethodFromRunning() {
    run(() -> {
      manager.atBegin = () -> fake.lose(LOCK);
      accounts.during(() -> assertThat("the method").isNull());
      assertThatThrownBy(() -> accounts.withdraw(1, 1))
          .isInstanceOf(LockLostException.class)
          .satisfies(e ->
              assertThat(e.getSuppressed())
                  .noneMatch(LockLostAfterCommitException.class::isInstance));
    });
  }

  @Test
  void aLossDuringTheCommitSaysThatTheWorkWasCommitted() {
    run(() -> {
      manager.atCommit = () -> fake.lose(LOCK);
      assertCommittedWithoutLock(() -> accounts.withdraw(1, 1));
    });
  }

  @Test
  void soDoesALossWithoutATransaction() {
    run(() -> {
      accounts.during(() -> fake.revoke(LOCK));
      assertCommittedWithoutLock(() -> accounts.withdrawWithoutTransaction(1));
    });
  }

  @Test
  void aCallersTransactionKeepsTheLockUntilItHasCompleted() {
    run(() -> {
      List<Boolean> taken = new ArrayList<>();
      transactions.executeWithoutResult(status -> {
        accounts.withdraw(1, 1);
        accounts.withdrawWithoutTransaction(1);
        taken.add(isTaken());
        afterCommit(() -> taken.add(isTaken()));
      });
      assertThat(taken).containsExactly(true, true);
      assertThat(isTaken()).isFalse();
      transactions.executeWithoutResult(status -> {
        accounts.withdraw(1, 1);
        status.setRollbackOnly();
      });
      assertBalance(98);
    });
  }

  private static void afterCommit(Runnable action) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCommit() {
            action.run();
          }
        });
  }

  @Test
  void aLossRollsBackACallersTransactionEvenIfItIsCaught() {
    run(() -> {
      Runnable lostLater =
          () -> {
            accounts.withdraw(1, 1);
            fake.lose(LOCK);
          };
      Runnable caught =
          () -> {
            accounts.during(() -> fake.lose(LOCK));
            assertThatThrownBy(() -> accounts.withdraw(1, 1)).isInstanceOf(LockLostException.class);
          };
      for (Runnable work : List.of(lostLater, caught)) {
        assertThatThrownBy(() -> transactions.executeWithoutResult(status -> work.run()))
            .isInstanceOf(LockLostException.class);
      }
      assertBalance(100);
    });
  }

  @Test
  void aLossDuringACallersCommitIsLogged() {
    run(() -> {
      manager.atCommit = () -> fake.revoke(LOCK);
      try (Warnings warnings = new Warnings()) {
        transactions.executeWithoutResult(status -> accounts.withdraw(1, 1));
        assertThat(warnings.text()).contains("a transaction has completed without its lock", LOCK);
      }
      assertBalance(99);
    });
  }

  @Test
  void aRetryInsideALockedMethodDoesNotReleaseItsLock() {
    run(() -> {
      FencedLock inner = registry.obtain("account/1");
      accounts.during(() -> {
        inner.lock();
        fake.revoke(LOCK);
        assertThatThrownBy(inner::unlock).isInstanceOf(LockLostException.class);
        assertThatThrownBy(inner::tryLock).isInstanceOf(LockLostException.class);
        assertThatThrownBy(inner::tryLock).isInstanceOf(LockLostException.class);
        assertThat(fake.client().lock(LOCK).tryAcquire()).isEmpty();
      });
      assertThatThrownBy(() -> accounts.transfer(1, 2)).isInstanceOf(LockLostException.class);
    });
  }

  @Test
  void aNewTransactionInsideACallersReleasesAtItsOwnEnd() {
    run(() ->
        transactions.executeWithoutResult(status -> {
          manager.atCommit = () -> fake.lose(LOCK);
          assertCommittedWithoutLock(() -> accounts.withdrawApart(1));
          manager.atCommit = () -> {};
          accounts.withdrawApart(1);
          assertThat(isTaken()).isFalse();
        }));
  }

  @Test
  void itIsTheRegistrysLock() {
    run(() -> {
      List<Long> tokens = new ArrayList<>();
      Runnable record = () -> tokens.add(registry.obtain("account/1").hold().token());
      accounts.during(() -> registry.obtain("account/1").hold().check());
      accounts.withdraw(1, 1);
      accounts.during(record);
      registry.executeLocked(
          "account/1",
          () -> {
            record.run();
            accounts.charge(1L);
            assertThat(isTaken()).isTrue();
          });
      assertThat(tokens).hasSize(2).containsOnly(tokens.get(0));
    });
  }

  @Test
  void aBusyLockThrowsAndNamesItsHolder() {
    run(() -> {
      manager.atBegin = () -> assertThat("a transaction").isNull();
      try (Hold rival = fake.client("rival").lock(LOCK).acquire()) {
        assertThatThrownBy(() -> accounts.charge(1L))
            .isInstanceOf(NotAcquiredException.class)
            .hasMessageContainingAll(LOCK, "held by \"rival\"");
        assertThatThrownBy(() -> accounts.transfer(2, 1))
            .isInstanceOf(NotAcquiredException.class)
            .hasMessageContainingAll("1 ms", LOCK, "held by \"rival\"");
        assertThatThrownBy(() -> registry.executeLocked("account/1", Duration.ZERO, () -> {}))
            .isInstanceOf(TimeoutException.class)
            .hasMessageContaining("held by \"rival\"");
      }
    });
  }

  @Test
  void severalKeysAreTakenTogetherAndEachOnlyOnce() {
    run(() -> {
      List<Integer> holders = new ArrayList<>();
      accounts.during(() -> holders.add(fake.holders("shop/locks/account%2F2").size()));
      accounts.transfer(1, 2);
      accounts.transfer(1, 1);
      assertThat(holders).containsExactly(1, 0);
      accounts.during(() -> fake.revoke("shop/locks/account%2F2"));
      assertThatThrownBy(() -> accounts.transfer(1, 2)).isInstanceOf(LockLostException.class);
      assertBalance(98);
    });
  }

  @Test
  void theMethodsOwnExceptionWinsOverALoss() {
    run(() -> {
      accounts.during(() -> fake.lose(LOCK));
      assertThatThrownBy(() -> accounts.importFile(1))
          .isInstanceOf(IOException.class)
          .satisfies(
              e -> assertThat(e.getSuppressed()).hasOnlyElementsOfType(LockLostException.class))
          .satisfies(e -> assertThat(e.getSuppressed()).hasSize(1));
      assertBalance(100);
    });
  }

  @Test
  void aFailedCallbackDoesNotHideTheCommit() {
    run(() -> {
      Runnable failing =
          () -> {
            throw new IllegalStateException("planted");
          };
      accounts.during(() -> afterCommit(failing));
      manager.atCommit = () -> fake.lose(LOCK);
      assertThatThrownBy(() -> accounts.withdraw(1, 1))
          .hasMessage("planted")
          .satisfies(e ->
              assertThat(e.getSuppressed())
                  .singleElement()
                  .isInstanceOf(LockLostAfterCommitException.class));
      assertBalance(99);
    });
  }

  @Test
  void aCommitWithAnUnknownOutcomeIsCalledNeitherCommittedNorRolledBack() {
    run(() -> {
      manager.atCommit =
          () -> {
            fake.lose(LOCK);
            throw new TransactionSystemException("planted");
          };
      assertThatThrownBy(() -> accounts.withdraw(1, 1))
          .hasMessage("planted")
          .satisfies(e ->
              assertThat(e.getSuppressed())
                  .singleElement()
                  .isExactlyInstanceOf(DlmException.class));
    });
  }

  @Test
  void anInnerTransactionThatRolledBackIsNotCalledCommitted() {
    run(() -> {
      Runnable inner =
          () -> {
            accounts.during(() -> fake.lose(LOCK));
            accounts.withdraw(1, 1);
          };
      accounts.during(inner);
      assertThatThrownBy(() -> accounts.withdrawWithoutTransaction(1))
          .isInstanceOf(LockLostException.class)
          .satisfies(e ->
              assertThat(e.getSuppressed())
                  .noneMatch(LockLostAfterCommitException.class::isInstance));
      assertBalance(100);
    });
  }

  @Test
  void anInterruptEndsTheWaitAndIsNotLost() {
    run(() -> {
      Thread.currentThread().interrupt();
      assertThatThrownBy(() -> accounts.withdraw(1, 1))
          .isExactlyInstanceOf(DlmException.class)
          .hasCauseInstanceOf(InterruptedException.class);
      assertThat(Thread.interrupted()).isTrue();
      assertBalance(100);
    });
  }

  static class Waiter {
    @WithLock(key = "'a'")
    public void await() throws InterruptedException {}
  }

  @Test
  void aDeclaredInterruptedExceptionIsThrownAsItIs() {
    Bank.application()
        .withBean(FakeCluster.class)
        .withBean(Waiter.class)
        .run(context -> {
          Thread.currentThread().interrupt();
          assertThatThrownBy(context.getBean(Waiter.class)::await)
              .isInstanceOf(InterruptedException.class);
        });
  }

  static class Sweeper {
    @WithLock(key = "'a'", skipIfBusy = true)
    public void sweep(Runnable work) {
      work.run();
    }
  }

  @Test
  void skipIfBusyHidesOnlyItsOwnBusyLock() {
    Bank.application()
        .withBean(FakeCluster.class)
        .withBean(Sweeper.class)
        .run(context -> {
          FakeCluster cluster = context.getBean(FakeCluster.class);
          Sweeper sweeper = context.getBean(Sweeper.class);
          Runnable busyInside =
              () -> {
                throw new NotAcquiredException("planted");
              };
          try (Hold rival = cluster.client().lock("shop/locks/a").acquire()) {
            sweeper.sweep(() -> assertThat("the method").isNull());
          }
          assertThatThrownBy(() -> sweeper.sweep(busyInside)).hasMessage("planted");
          cluster.beginOutage();
          assertThatThrownBy(() -> sweeper.sweep(() -> {}))
              .isInstanceOf(UnavailableException.class);
        });
  }

  @Test
  void onlySkipIfBusyDoesNotWaitByDefault() {
    LockedMethods methods = new LockedMethods(text -> text);
    assertThat(methods.of(Sweeper.class))
        .extracting(LockedMethod::waitAtMost)
        .containsExactly(Duration.ZERO);
    assertThat(methods.of(Waiter.class))
        .extracting(LockedMethod::waitAtMost)
        .containsExactly(Duration.ofSeconds(10));
  }
}
