package dlm.boot;

import static dlm.boot.Contexts.job;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dlm.client.Dlm;
import dlm.client.UnavailableException;
import dlm.shedlock.DlmLockProvider;
import dlm.spring.DlmLockRegistry;
import dlm.testing.FakeCluster;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import org.h2.jdbcx.JdbcDataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.integration.support.locks.DefaultLockRegistry;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.integration.util.CheckedRunnable;

/** Runs the recipes of docs/spring.md for moving from another lock. */
class MigrationTest {
  static class FirstDeploy {
    @Bean
    LockProvider lockProvider(DataSource database, Dlm dlm) {
      LockProvider old = new JdbcTemplateLockProvider(database); // the provider that you have today
      return new BothProviders(old, DlmLockProvider.create(dlm, "shop/jobs"));
    }
  }

  private final FakeCluster cluster = new FakeCluster();
  private final JdbcDataSource database = new JdbcDataSource();
  private Connection connection; // the database lives as long as it is open

  @BeforeEach
  void createTable() throws SQLException {
    database.setURL("jdbc:h2:mem:shop");
    connection = database.getConnection();
    connection
        .createStatement()
        .execute(
            """
            CREATE TABLE shedlock (
              name VARCHAR PRIMARY KEY, lock_until TIMESTAMP, locked_at TIMESTAMP, locked_by VARCHAR)
            """);
  }

  @AfterEach
  void close() throws SQLException {
    cluster.close();
    connection.close();
  }

  private ApplicationContextRunner secondDeploy() {
    return Contexts.application(Map.of()).withBean(Dlm.class, () -> cluster.client());
  }

  private ApplicationContextRunner firstDeploy() {
    return secondDeploy()
        .withBean(DataSource.class, () -> database)
        .withUserConfiguration(FirstDeploy.class);
  }

  @Test
  void consecutiveVersionsExcludeEachOther() {
    firstDeploy()
        .run(first -> {
          LockProvider both = first.getBean(LockProvider.class);
          assertTakeTurns(new JdbcTemplateLockProvider(database), both);
          secondDeploy().run(second -> assertTakeTurns(both, second.getBean(LockProvider.class)));
        });
  }

  private static void assertTakeTurns(LockProvider a, LockProvider b) {
    for (LockProvider holder : List.of(a, b, a, b)) {
      LockProvider other = holder == a ? b : a;
      SimpleLock lock = holder.lock(job("report")).orElseThrow();
      assertThat(other.lock(job("report"))).isEmpty();
      lock = lock.extend(Duration.ofHours(2), Duration.ZERO).orElseThrow();
      assertThat(other.lock(job("report"))).isEmpty();
      lock.unlock();
    }
  }

  @Test
  void failureOfDlmFreesTheOldLock() {
    LockProvider old = new JdbcTemplateLockProvider(database);
    LockProvider failing =
        job -> {
          throw new UnavailableException("no server answers");
        };
    assertThatThrownBy(() -> new BothProviders(old, failing).lock(job("report")))
        .isInstanceOf(UnavailableException.class);
    assertThat(old.lock(job("report"))).isPresent();
  }

  @Test
  void workByKeyHoldsBothLocks() throws InterruptedException {
    LockRegistry oldRegistry = new DefaultLockRegistry();
    DlmLockRegistry dlmRegistry = new DlmLockRegistry(cluster.client(), "shop/locks");
    String key = "accounts";
    List<Boolean> free = new ArrayList<>();
    CheckedRunnable<RuntimeException> work =
        () -> {
          for (LockRegistry registry : List.of(oldRegistry, dlmRegistry)) {
            free.add(CompletableFuture.supplyAsync(() -> registry.obtain(key).tryLock()).join());
          }
        };
    oldRegistry.executeLocked(key, () -> dlmRegistry.executeLocked(key, work));
    assertThat(free).containsExactly(false, false);
  }
}
