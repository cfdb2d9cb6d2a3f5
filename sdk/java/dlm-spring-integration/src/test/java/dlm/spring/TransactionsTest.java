package dlm.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NOT_SUPPORTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRES_NEW;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_SUPPORTS;

import dlm.client.Dlm;
import dlm.client.FencedLock;
import dlm.client.LockLostException;
import dlm.testing.FakeCluster;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** The registry inside Spring's transactions. Each test must leave its lock free. */
class TransactionsTest {
  private static final String NAME = "app/key";

  private final FakeCluster fake = new FakeCluster();
  private final Dlm client = fake.client("app");
  private final DlmLockRegistry registry = new DlmLockRegistry(client, "app");
  private final FencedLock lock = registry.obtain("key");
  private final Manager manager = new Manager();

  /** How each transaction has ended, and whether the lock was taken at that moment. */
  private final List<String> ends = new ArrayList<>();

  private Runnable duringCommit = () -> {};

  /** Has Spring's propagation and callbacks, and no database. */
  @SuppressWarnings("serial")
  private final class Manager extends AbstractPlatformTransactionManager {
    private boolean open;

    @Override
    protected Object doGetTransaction() {
      return open;
    }

    @Override
    protected boolean isExistingTransaction(Object transaction) {
      return (Boolean) transaction;
    }

    @Override
    protected void doBegin(Object transaction, TransactionDefinition definition) {
      open = true;
    }

    @Override
    protected Object doSuspend(Object transaction) {
      open = false;
      return true;
    }

    @Override
    protected void doResume(Object transaction, Object suspended) {
      open = true;
    }

    @Override
    protected void doCommit(DefaultTransactionStatus status) {
      ends.add(isTaken() ? "commit, taken" : "commit, free");
      duringCommit.run();
    }

    @Override
    protected void doRollback(DefaultTransactionStatus status) {
      ends.add(isTaken() ? "rollback, taken" : "rollback, free");
    }

    @Override
    protected void doCleanupAfterCompletion(Object transaction) {
      open = false;
    }
  }

  @AfterEach
  void lockIsFreeAndUsable() {
    try (fake) {
      assertFalse(isTaken());
      assertEquals(0, lock.getHoldCount());
      lockAndUnlock();
      assertFalse(isTaken());
    }
  }

  private boolean isTaken() {
    return !fake.holders(NAME).isEmpty();
  }

  private void lockAndUnlock() {
    assertTrue(lock.tryLock());
    lock.unlock();
  }

  private void transaction(Executable work) {
    transaction(PROPAGATION_REQUIRED, work);
  }

  private void transaction(int propagation, Executable work) {
    TransactionTemplate template = new TransactionTemplate(manager);
    template.setPropagationBehavior(propagation);
    template.executeWithoutResult(status -> {
      try {
        work.execute();
      } catch (RuntimeException | Error e) {
        throw e;
      } catch (Throwable e) {
        throw new AssertionError(e);
      }
    });
  }

  private void assertEnds(String... expected) {
    assertEquals(List.of(expected), ends);
  }

  @Test
  void executeLockedKeepsTheLockUntilTheCommit() {
    transaction(() -> registry.executeLocked("key", () -> assertTrue(isTaken())));
    assertEnds("commit, taken");
  }

  @Test
  void lockThatIsOlderThanTheTransactionIsKeptToo() {
    lock.lock();
    transaction(lock::unlock);
    assertEnds("commit, taken");
  }

  @Test
  void lockThatIsNotUnlockedOutlastsTheTransaction() {
    transaction(lock::lock);
    assertTrue(lock.isHeldByCurrentThread());
    lock.unlock();
  }

  @Test
  void rollbackReleasesAfterwards() {
    assertThrows(
        ArithmeticException.class,
        () ->
            transaction(() -> {
              lockAndUnlock();
              throw new ArithmeticException();
            }));
    assertEnds("rollback, taken");
  }

  @Test
  void unlockedLockCountsNoEntryAndExcludesOtherThreads() {
    transaction(() -> {
      lockAndUnlock();
      assertEquals(0, lock.getHoldCount());
      assertFalse(lock.isHeldByCurrentThread());
      assertThrows(IllegalMonitorStateException.class, lock::unlock);
      assertFalse(CompletableFuture.supplyAsync(lock::tryLock).get());
      assertTrue(fake.client().lock(NAME).shared().tryAcquire().isEmpty());
    });
  }

  @Test
  void lockingAgainIsAReentry() {
    transaction(() -> {
      lock.lock();
      long token = lock.hold().token();
      lock.unlock();
      var rival = fake.client("rival").lock(NAME).acquireAsync();
      assertEquals(List.of("rival"), fake.waiters(NAME));

      FencedLock again = new DlmLockRegistry(client, "app").obtain("key");
      assertTrue(again.tryLock(0, TimeUnit.SECONDS));
      assertEquals(token, again.hold().token());
      again.unlock();
      rival.cancel(false);
    });
    assertEnds("commit, taken");
  }

  @Test
  void newTransactionReleasesItsOwnLock() {
    transaction(() -> transaction(PROPAGATION_REQUIRES_NEW, this::lockAndUnlock));
    assertEnds("commit, taken", "commit, free");
  }

  @Test
  void newTransactionReentersTheLockOfASuspendedOne() {
    transaction(() -> {
      lockAndUnlock();
      transaction(PROPAGATION_REQUIRES_NEW, this::lockAndUnlock);
    });
    assertEnds("commit, taken", "commit, taken");
  }

  @Test
  void suspendedTransactionKeepsALockThatIsUnlockedMeanwhile() {
    for (int propagation : List.of(PROPAGATION_REQUIRES_NEW, PROPAGATION_NOT_SUPPORTED)) {
      transaction(() -> {
        lock.lock();
        transaction(propagation, lock::unlock);
      });
    }
    assertEnds("commit, taken", "commit, taken", "commit, taken");
  }

  @Test
  void emptyTransactionUnlocksAtOnce() {
    transaction(
        PROPAGATION_SUPPORTS,
        () -> {
          lockAndUnlock();
          assertFalse(isTaken());
        });
  }

  @Test
  void readOnlyTransactionIsGuardedToo() {
    TransactionTemplate reading = new TransactionTemplate(manager);
    reading.setReadOnly(true);
    assertThrows(
        LockLostException.class,
        () ->
            reading.executeWithoutResult(status -> {
              lockAndUnlock();
              fake.revoke(NAME);
            }));
    assertEnds("rollback, taken");
  }

  @Test
  void callbacksCanUnlock() {
    var afterCommit =
        new TransactionSynchronization() {
          @Override
          public void afterCommit() {
            lock.unlock();
          }
        };
    var afterCompletion =
        new TransactionSynchronization() {
          @Override
          public void afterCompletion(int status) {
            lock.unlock();
          }
        };
    for (TransactionSynchronization callback : List.of(afterCommit, afterCompletion)) {
      lock.lock();
      transaction(() -> TransactionSynchronizationManager.registerSynchronization(callback));
      assertFalse(isTaken());
      transaction(() -> {
        TransactionSynchronizationManager.registerSynchronization(callback);
        lock.lock();
      });
      assertFalse(isTaken());
    }
  }

  private void assertRollsBack(Executable work) {
    assertThrows(LockLostException.class, () -> transaction(work));
    assertTrue(ends.get(ends.size() - 1).startsWith("rollback"), ends::toString);
  }

  @Test
  void lossAfterTheUnlockRollsBack() {
    assertRollsBack(() -> {
      lockAndUnlock();
      fake.lose(NAME);
    });
  }

  @Test
  void lossRollsBackEvenIfItsExceptionIsCaught() {
    lock.lock();
    assertRollsBack(() -> {
      fake.revoke(NAME);
      assertThrows(LockLostException.class, lock::unlock);
    });
  }

  @Test
  void lossRollsBackEvenIfTheUnlockIsSkipped() {
    assertRollsBack(() -> {
      lock.lock();
      fake.revoke(NAME);
      assertFalse(lock.isHeldByCurrentThread());
    });
    lockAndUnlock();
  }

  @Test
  void retryAfterALossLeavesTheTransactionsLockAlone() {
    assertRollsBack(() -> {
      lock.lock();
      fake.revoke(NAME);
      assertThrows(LockLostException.class, lock::unlock);
      assertThrows(LockLostException.class, lock::tryLock);
      assertThrows(LockLostException.class, lock::tryLock);
    });
    assertEnds("rollback, taken");
  }

  @Test
  void newHoldDoesNotSaveATransactionThatHasLostOne() {
    assertRollsBack(() -> {
      lock.lock();
      fake.revoke(NAME);
      assertFalse(lock.isHeldByCurrentThread());
      transaction(PROPAGATION_REQUIRES_NEW, this::lockAndUnlock);
      lockAndUnlock();
    });
    assertEnds("commit, taken", "rollback, taken");
  }

  @Test
  void lossDuringTheCommitDoesNotHideTheCommit() {
    duringCommit = () -> fake.revoke(NAME);
    transaction(this::lockAndUnlock);
    assertEnds("commit, taken");
  }

  /** A JTA manager does that after a timeout. */
  @Test
  void anotherThreadCanCompleteTheTransaction() {
    transaction(() -> {
      lockAndUnlock();
      var callbacks = TransactionSynchronizationManager.getSynchronizations();
      TransactionSynchronizationManager.clearSynchronization();
      TransactionSynchronizationManager.initSynchronization();
      int status = TransactionSynchronization.STATUS_ROLLED_BACK;
      CompletableFuture.runAsync(() -> callbacks.forEach(each -> each.afterCompletion(status)))
          .get();
    });
    transaction(this::lockAndUnlock);
    assertEnds("commit, free", "commit, taken");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "org.springframework.transaction.",
        "org.springframework.jdbc.",
        "org.springframework.orm.",
        "org.springframework.test.",
        "org.hibernate."
      })
  void applicationNeedsNoOptionalLibrary(String missing) throws Exception {
    URL[] module = {DlmLockRegistry.class.getProtectionDomain().getCodeSource().getLocation()};
    var loader =
        new URLClassLoader(module, getClass().getClassLoader()) {
          @Override
          protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (name.startsWith(missing)) {
              throw new ClassNotFoundException(name);
            }
            return name.startsWith("dlm.spring.")
                ? findClass(name)
                : super.loadClass(name, resolve);
          }
        };
    try (loader) {
      var isolated =
          (LockRegistry)
              loader
                  .loadClass(DlmLockRegistry.class.getName())
                  .getConstructor(Dlm.class, String.class)
                  .newInstance(client, "app");
      Lock plain = isolated.obtain("key");
      TransactionSynchronizationManager.bindResource(this, new ResourceHolderSupport() {});
      try {
        plain.lock();
      } finally {
        TransactionSynchronizationManager.unbindResource(this);
      }
      assertTrue(isTaken());
      plain.unlock();
    }
  }
}
