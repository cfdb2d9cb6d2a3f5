package bank;

import dlm.boot.WithLock;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Reads a balance and writes it back increased, so two deposits that overlap lose one. */
@Service
class Teller {
  enum Access {
    JDBC,
    JPA
  }

  private final Accounts accounts;
  private final JdbcTemplate jdbc;

  Teller(Accounts accounts, JdbcTemplate jdbc) {
    this.accounts = accounts;
    this.jdbc = jdbc;
  }

  public int balance(long id, Access access) {
    return switch (access) {
      case JDBC -> jdbc.queryForObject("select balance from account where id = ?", int.class, id);
      case JPA -> accounts.findById(id).orElseThrow().balance;
    };
  }

  @WithLock(key = "#id", waitAtMost = "4m")
  @Transactional
  public void depositWithLock(long id, Access access, Runnable afterRead) {
    deposit(id, access, afterRead);
  }

  @Transactional
  public void deposit(long id, Access access, Runnable afterRead) {
    int balance = balance(id, access) + 1;
    afterRead.run();
    switch (access) {
      case JDBC -> jdbc.update("update account set balance = ? where id = ?", balance, id);
      case JPA -> accounts.findById(id).orElseThrow().balance = balance;
    }
  }
}
