package dlm.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.springframework.transaction.TransactionDefinition.ISOLATION_READ_COMMITTED;
import static org.springframework.transaction.TransactionDefinition.ISOLATION_SERIALIZABLE;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NOT_SUPPORTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRES_NEW;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_SUPPORTS;
import static org.springframework.transaction.support.AbstractPlatformTransactionManager.SYNCHRONIZATION_NEVER;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.spring.DlmLockRegistry;
import dlm.testing.FakeCluster;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.Id;
import jakarta.persistence.PersistenceContext;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.support.OpenEntityManagerInViewInterceptor;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** When a first acquire is refused. test/frameworks counts the updates on database servers. */
@SpringBootTest(properties = {"dlm.keys.namespace=shop/locks", "dlm.jobs.enabled=false"})
@AutoConfigureFakeCluster
class StaleReadsTest {
  private static final String ENTITIES = "persistence context has entities";
  private static final String SNAPSHOT = "above READ COMMITTED";

  @Entity(name = "Account")
  static class Account {
    @Id long id = 1;
  }

  static class Teller {
    @WithLock(key = "'account/1'", waitAtMost = "1h")
    @Transactional
    public void locked(Runnable work) {
      work.run();
    }

    @WithLock(key = "{'account/1', 'account/2'}")
    @Transactional
    public void lockedWithAnother(Runnable work) {
      work.run();
    }

    @WithLock(key = "'account/1'", allowStaleReads = true)
    public void knowsBetter() {}
  }

  @Configuration(proxyBeanMethods = false)
  @ImportAutoConfiguration(DlmAutoConfiguration.class)
  @EnableTransactionManagement
  @Import(Teller.class)
  static class Application {
    /** Like MySQL, it has a default level that only its connections know. */
    @Bean
    DataSource database() {
      return new DriverManagerDataSource(
          "jdbc:h2:mem:stale;DB_CLOSE_DELAY=-1;"
              + "INIT=SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    }

    @Bean
    LocalContainerEntityManagerFactoryBean entityManagerFactory(DataSource database) {
      new JdbcTemplate(database)
          .execute("create table account (id bigint primary key) as select 1");
      var factory = new LocalContainerEntityManagerFactoryBean();
      factory.setDataSource(database);
      factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
      factory.setManagedTypes(PersistenceManagedTypes.of(Account.class.getName()));
      return factory;
    }

    @Bean
    JpaTransactionManager transactionManager(EntityManagerFactory factory) {
      return new JpaTransactionManager(factory);
    }
  }

  @Autowired FakeCluster fake;
  @Autowired DlmLockRegistry registry;
  @Autowired Teller teller;
  @Autowired DataSource database;
  @Autowired EntityManagerFactory factory;
  @Autowired JpaTransactionManager jpa;
  @PersistenceContext EntityManager entities;

  @AfterEach
  void closeTheView() {
    if (!TransactionSynchronizationManager.isActualTransactionActive()
        && TransactionSynchronizationManager.unbindResourceIfPossible(factory)
            instanceof EntityManagerHolder view) {
      view.getEntityManager().close();
    }
  }

  /** Does what open-in-view does at the start of a request. */
  private void openView() {
    TransactionSynchronizationManager.bindResource(
        factory, new EntityManagerHolder(factory.createEntityManager()));
  }

  private void load() {
    assertThat(entities.find(Account.class, 1L)).isNotNull();
  }

  private void query() {
    new JdbcTemplate(database).queryForList("select id from account");
  }

  private static void run(TransactionTemplate template, Executable work) {
    template.executeWithoutResult(_ -> assertDoesNotThrow(work));
  }

  private static TransactionTemplate byDefault(PlatformTransactionManager manager) {
    return new TransactionTemplate(manager);
  }

  private static TransactionTemplate at(int isolation, PlatformTransactionManager manager) {
    TransactionTemplate template = new TransactionTemplate(manager);
    template.setIsolationLevel(isolation);
    return template;
  }

  private TransactionTemplate with(int propagation) {
    TransactionTemplate template = new TransactionTemplate(jpa);
    template.setPropagationBehavior(propagation);
    return template;
  }

  private void assertAllowed() {
    teller.locked(() -> {});
    assertDoesNotThrow(() -> registry.executeLocked("account/1", () -> {}));
  }

  /** The lock is busy, so a check after the wait would hang. */
  private void assertRefused(String cause) {
    FencedLock lock = registry.obtain("account/1");
    List<ThrowingCallable> ways =
        List.of(
            lock::lock,
            lock::lockInterruptibly,
            lock::tryLock,
            () -> lock.tryLock(1, TimeUnit.HOURS),
            () -> lock.lockWithin(Duration.ofHours(1)));
    try (Hold rival = fake.client().lock(Bank.LOCK).tryAcquire().orElseThrow()) {
      assertThatThrownBy(() -> teller.locked(() -> {}))
          .isInstanceOf(IllegalStateException.class)
          .hasMessageContainingAll("Teller.locked", cause, "allowStaleReads = true");
      for (ThrowingCallable way : ways) {
        assertThatThrownBy(way)
            .isInstanceOf(IllegalStateException.class)
            .hasMessageContainingAll(Bank.LOCK, cause, "allowingStaleReads()");
      }
    }
    teller.knowsBetter();
    assertDoesNotThrow(() -> registry.allowingStaleReads().executeLocked("account/1", () -> {}));
  }

  @Test
  void anOpenViewIsRefusedOnlyWhileItHasEntities() {
    openView();
    entities.createQuery("select count(*) from Account").getSingleResult();
    assertAllowed();
    teller.locked(this::load);
    assertRefused(ENTITIES);
    entities.clear();
    assertAllowed();
  }

  @Test
  void readCommittedIsRefusedOnlyWithEntities() {
    var jdbc = new DataSourceTransactionManager(database);
    for (PlatformTransactionManager manager : List.of(jpa, jdbc)) {
      run(
          at(ISOLATION_READ_COMMITTED, manager),
          () -> {
            query();
            assertDoesNotThrow(() -> registry.executeLocked("account/1", () -> {}));
          });
    }
    run(at(ISOLATION_READ_COMMITTED, jpa), this::assertAllowed);
    run(
        at(ISOLATION_READ_COMMITTED, jpa),
        () -> {
          load();
          assertRefused(ENTITIES);
        });
  }

  @Test
  void aHigherLevelIsRefusedWhoeverHasSetIt() {
    var jdbc = new DataSourceTransactionManager(database);
    var unsynchronized = new DataSourceTransactionManager(database);
    unsynchronized.setTransactionSynchronization(SYNCHRONIZATION_NEVER);
    var hidingItsConnection = new JpaTransactionManager(factory);
    hidingItsConnection.setDataSource(null);
    for (var manager : List.of(jpa, jdbc, unsynchronized, hidingItsConnection)) {
      run(byDefault(manager), () -> assertRefused(SNAPSHOT));
    }
    run(at(ISOLATION_SERIALIZABLE, jdbc), () -> assertRefused(SNAPSHOT));
  }

  @Test
  void theLevelDoesNotMatterWithoutATransaction() {
    Executable queryAndLock =
        () -> {
          query();
          registry.executeLocked("account/1", () -> {});
        };
    run(with(PROPAGATION_SUPPORTS), queryAndLock);
    run(
        byDefault(jpa),
        () -> {
          load();
          run(with(PROPAGATION_NOT_SUPPORTED), queryAndLock);
        });
  }

  @Test
  void aReentryIsExemptButAnotherKeyIsNot() {
    Runnable inside =
        () -> {
          load();
          assertAllowed();
          assertThatThrownBy(registry.obtain("account/3")::lock).hasMessageContaining(ENTITIES);
        };
    teller.locked(inside);
    teller.lockedWithAnother(inside);
  }

  @Test
  void soIsALockThatOnlyTheTransactionStillKeeps() {
    run(
        at(ISOLATION_READ_COMMITTED, jpa),
        () -> {
          teller.locked(this::load);
          assertAllowed();
        });
  }

  @Test
  @Transactional
  void aTestsOwnTransactionIsExemptButNoOther() {
    Runnable inAnother = () -> run(with(PROPAGATION_REQUIRES_NEW), () -> assertRefused(SNAPSHOT));
    load();
    inAnother.run();
    CompletableFuture.runAsync(inAnother, Thread.ofPlatform()::start).join();
    assertAllowed();
  }

  @Test
  void theStartWarnsOnlyUnderOpenInViewWithARegistry() {
    var plain = Contexts.application(Map.of()).withBean(FakeCluster.class);
    var openInView =
        plain.withBean(
            OpenEntityManagerInViewInterceptor.class,
            () -> {
              var interceptor = new OpenEntityManagerInViewInterceptor();
              interceptor.setEntityManagerFactory(factory);
              return interceptor;
            });
    try (Warnings warnings = new Warnings()) {
      for (var quiet : List.of(plain, openInView.withPropertyValues("dlm.keys.enabled=false"))) {
        quiet.run(context -> assertThat(context).hasNotFailed());
      }
      assertThat(warnings.text()).isEmpty();
      openInView.run(_ -> assertThat(warnings.text()).contains("spring.jpa.open-in-view"));
    }
  }
}
