package dlm.spring;

import static java.util.concurrent.ForkJoinPool.defaultForkJoinWorkerThreadFactory;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.UnavailableException;
import dlm.testing.FakeCluster;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

class RegistryOnFakeTest {
  @Test
  void aTestCanBeTheRivalAndCauseALoss() throws Exception {
    try (FakeCluster fake = new FakeCluster()) {
      FencedLock lock = new DlmLockRegistry(fake.client("app"), "app").obtain("key");
      Hold rival = fake.client("rival").lock("app/key").acquire();
      assertFalse(lock.tryLock(10, TimeUnit.MILLISECONDS));
      rival.close();
      assertTrue(lock.tryLock());
      assertEquals(List.of("app"), fake.holders("app/key"));
      Hold hold = lock.hold();
      fake.lose("app/key");
      assertFalse(hold.isHeld());
    }
  }

  @Test
  void unlockRunsNoOtherTaskOfItsPool() throws Exception {
    try (FakeCluster fake = new FakeCluster();
        ForkJoinPool pool =
            new ForkJoinPool(
                1,
                defaultForkJoinWorkerThreadFactory,
                null,
                false,
                1,
                1,
                1,
                _ -> true,
                1,
                TimeUnit.HOURS)) {
      FencedLock lock = new DlmLockRegistry(fake.client("app"), "app").obtain("key");
      Callable<Boolean> runsAnotherTask =
          () -> {
            var other = CompletableFuture.runAsync(() -> {}, pool);
            for (int i = 0; i < 20; i++) { // a release may be done before the unlock waits
              lock.lock();
              lock.unlock();
            }
            return other.isDone();
          };
      assertFalse(pool.submit(runsAnotherTask).get());
    }
  }

  /** Returns a lock that notes when an outage has failed one of its calls. */
  private static FencedLock noting(FencedLock lock, BlockingQueue<Long> failures) {
    return (FencedLock)
        Proxy.newProxyInstance(
            FencedLock.class.getClassLoader(),
            new Class<?>[] {FencedLock.class},
            (self, method, arguments) -> {
              try {
                return method.invoke(lock, arguments);
              } catch (InvocationTargetException e) {
                if (e.getCause() instanceof UnavailableException) {
                  failures.add(System.nanoTime());
                }
                throw e.getCause();
              }
            });
  }

  @Test
  void anInitiatorPausesInAnOutageAndLeadsAgain() throws Exception {
    BlockingQueue<Long> failures = new LinkedBlockingQueue<>();
    BlockingQueue<Context> terms = new LinkedBlockingQueue<>();
    var candidate =
        new DefaultCandidate() {
          @Override
          public void onGranted(Context context) {
            terms.add(context);
          }
        };
    try (FakeCluster fake = new FakeCluster()) {
      var registry = new DlmLockRegistry(fake.client("app"), "app");
      var initiator =
          new LockRegistryLeaderInitiator(key -> noting(registry.obtain(key), failures), candidate);
      initiator.start();
      try {
        terms.take();
        fake.beginOutage();
        fake.lose("app/leader");
        long first = failures.take();
        long pause = TimeUnit.NANOSECONDS.toMillis(failures.take() - first);
        assertTrue(pause >= 45, "the pause took " + pause + " ms");
        fake.endOutage();
        terms.take();
        assertEquals(List.of("app"), fake.holders("app/leader"));
      } finally {
        initiator.destroy();
      }
    }
  }
}
