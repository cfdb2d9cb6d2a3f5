package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import dlm.client.Server;
import dlm.spring.DlmLockRegistry;
import java.nio.file.Path;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.context.annotation.Configuration;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** Transactions that read and then write one row, under the locks of a real server. */
@Tag("servers")
class WithLockOnServerTest {
  private static final int CALLS = 60;

  @Configuration
  @EnableTransactionManagement
  static class Transactions {}

  static class Accounts {
    private final JdbcTemplate jdbc;

    Accounts(JdbcTemplate jdbc) {
      this.jdbc = jdbc;
    }

    @WithLock(key = "'account/' + #id", waitAtMost = "2m")
    @Transactional
    public void withdraw(long id, Runnable afterRead) {
      withdrawWithoutLock(id, afterRead);
    }

    @Transactional
    public void withdrawWithoutLock(long id, Runnable afterRead) {
      long balance = Bank.balance(jdbc);
      afterRead.run();
      jdbc.update("update account set balance = ? where id = ?", balance - 1, id);
    }
  }

  @Test
  void noUpdateIsLostButWithoutTheAnnotation(@TempDir Path directory) throws Exception {
    try (Server server = new Server(directory, "")) {
      Bank.application()
          .withPropertyValues("dlm.client.servers=" + server.address)
          .withUserConfiguration(Transactions.class, Accounts.class)
          .run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            JdbcTemplate jdbc = context.getBean(JdbcTemplate.class);
            // A slow commit lets a release that comes too early lose updates.
            context.getBean(Bank.Manager.class).atCommit = () -> LockSupport.parkNanos(20_000_000);
            runAll(() -> accounts.withdraw(1, () -> {}));
            assertThat(Bank.balance(jdbc)).isEqualTo(100 - CALLS);

            CountDownLatch allRead = new CountDownLatch(CALLS);
            runAll(() -> accounts.withdrawWithoutLock(1, () -> meet(allRead)));
            assertThat(Bank.balance(jdbc)).isEqualTo(100 - CALLS - 1);
          });
    }
  }

  @Test
  void aLossThatOnlyTheReleaseShowsIsLoggedBesideTheRegistrysEntries(@TempDir Path directory)
      throws Exception {
    try (Server server = new Server(directory, "");
        Relay relay = new Relay(server.port)) {
      Bank.application()
          .withPropertyValues("dlm.client.servers=" + relay.address())
          .withUserConfiguration(Transactions.class, Accounts.class)
          .run(context -> {
            Runnable work =
                () -> {
                  context.getBean(Accounts.class).withdraw(1, () -> {});
                  Lock lock = context.getBean(DlmLockRegistry.class).obtain("account/1");
                  lock.lock();
                  lock.unlock();
                };
            context.getBean(Bank.Manager.class).atCommit =
                () -> {
                  relay.withholdUntilTheNextRequest();
                  assertDoesNotThrow(() -> server.dlm("revoke " + Bank.LOCK));
                };
            TransactionTemplate transactions = context.getBean(TransactionTemplate.class);
            try (Warnings warnings = new Warnings()) {
              transactions.executeWithoutResult(status -> work.run());
              assertThat(warnings.text()).contains("a transaction has completed without its lock");
            }
            assertThat(Bank.balance(context.getBean(JdbcTemplate.class))).isEqualTo(99);
          });
    }
  }

  private static void meet(CountDownLatch all) {
    all.countDown();
    try {
      all.await();
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  private static void runAll(Runnable call) throws Exception {
    CountDownLatch ready = new CountDownLatch(CALLS);
    Callable<Object> together =
        Executors.callable(() -> {
          meet(ready);
          call.run();
        });
    ExecutorService threads = Executors.newFixedThreadPool(CALLS);
    try {
      for (Future<Object> each : threads.invokeAll(Collections.nCopies(CALLS, together))) {
        each.get();
      }
    } finally {
      threads.shutdownNow();
    }
  }
}
