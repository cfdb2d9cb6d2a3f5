package bank;

import bank.Teller.Access;
import dlm.spring.DlmLockRegistry;
import java.util.Map;
import java.util.concurrent.Exchanger;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import org.springframework.http.HttpStatus;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.PutMapping;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;

@RestController
@RequestMapping("/accounts/{id}")
class Api {
  enum Guard {
    ANNOTATION,
    REGISTRY,
    NOTHING
  }

  /** The caller's transaction. */
  enum Caller {
    NONE,
    DEFAULT,
    READ_COMMITTED
  }

  record Deposit(Access access, Guard guard, Caller caller, boolean readsFirst) {}

  private final Accounts accounts;
  private final Teller teller;
  private final DlmLockRegistry registry;
  private final PlatformTransactionManager transactions;

  /** The deposits that have begun since the latest account was opened. */
  private final AtomicInteger begun = new AtomicInteger();

  /** Makes unguarded deposits overlap in pairs. */
  private final Exchanger<Boolean> pairs = new Exchanger<>();

  Api(
      Accounts accounts,
      Teller teller,
      DlmLockRegistry registry,
      PlatformTransactionManager transactions) {
    this.accounts = accounts;
    this.teller = teller;
    this.registry = registry;
    this.transactions = transactions;
  }

  @PutMapping
  void open(@PathVariable long id) {
    Account account = new Account();
    account.id = id;
    accounts.save(account);
    begun.set(0);
  }

  @GetMapping
  Map<String, Integer> show(@PathVariable long id) {
    return Map.of("balance", teller.balance(id, Access.JDBC), "begun", begun.get());
  }

  @PostMapping
  void deposit(@PathVariable long id, Deposit how) {
    if (how.caller == Caller.NONE) {
      readAndDeposit(id, how);
      return;
    }
    TransactionTemplate transaction = new TransactionTemplate(transactions);
    if (how.caller == Caller.READ_COMMITTED) {
      transaction.setIsolationLevel(TransactionDefinition.ISOLATION_READ_COMMITTED);
    }
    transaction.executeWithoutResult(_ -> readAndDeposit(id, how));
  }

  private void readAndDeposit(long id, Deposit how) {
    if (how.readsFirst) {
      teller.balance(id, how.access);
    }
    switch (how.guard) {
      case ANNOTATION -> teller.depositWithLock(id, how.access, this::work);
      case REGISTRY -> depositUnder(registry.obtain(Long.toString(id)), id, how.access);
      case NOTHING -> teller.deposit(id, how.access, this::meetAnother);
    }
  }

  private void depositUnder(Lock lock, long id, Access access) {
    lock.lock();
    try {
      teller.deposit(id, access, this::work);
    } finally {
      lock.unlock();
    }
  }

  /** Takes long enough for other requests to read meanwhile. */
  private void work() {
    begun.incrementAndGet();
    LockSupport.parkNanos(5_000_000);
  }

  private void meetAnother() {
    try {
      pairs.exchange(true);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  @ExceptionHandler
  @ResponseStatus(HttpStatus.CONFLICT)
  String explain(RuntimeException failure) {
    return failure.toString();
  }
}
