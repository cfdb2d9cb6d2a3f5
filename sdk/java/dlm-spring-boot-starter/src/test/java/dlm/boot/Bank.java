package dlm.boot;

import java.util.Map;
import java.util.UUID;
import javax.sql.DataSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionTemplate;

/** A database with one account, for the tests of {@link WithLock}. */
@Configuration(proxyBeanMethods = false)
class Bank {
  static final String LOCK = "shop/locks/account%2F1";

  static ApplicationContextRunner application() {
    return Contexts.application(Map.of())
        .withInitializer(new WithLockAudit())
        .withUserConfiguration(Bank.class);
  }

  /** Lets a test act at the moments of a transaction. */
  @SuppressWarnings("serial")
  static class Manager extends DataSourceTransactionManager {
    volatile Runnable atBegin = () -> {};
    volatile Runnable atCommit = () -> {};

    Manager(DataSource database) {
      super(database);
    }

    @Override
    protected void doBegin(Object transaction, TransactionDefinition definition) {
      atBegin.run();
      super.doBegin(transaction, definition);
    }

    @Override
    protected void doCommit(DefaultTransactionStatus status) {
      atCommit.run();
      super.doCommit(status);
    }
  }

  private final DataSource database =
      new DriverManagerDataSource(
          "jdbc:h2:mem:" + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1;LOCK_TIMEOUT=100000");

  @Bean
  JdbcTemplate jdbc() {
    JdbcTemplate jdbc = new JdbcTemplate(database);
    jdbc.execute("create table account (id bigint primary key, balance bigint)");
    jdbc.execute("insert into account values (1, 100)");
    return jdbc;
  }

  @Bean
  Manager transactionManager() {
    return new Manager(database);
  }

  @Bean
  TransactionTemplate transactions(Manager manager) {
    return new TransactionTemplate(manager);
  }

  static long balance(JdbcTemplate jdbc) {
    return jdbc.queryForObject("select balance from account where id = 1", Long.class);
  }
}
