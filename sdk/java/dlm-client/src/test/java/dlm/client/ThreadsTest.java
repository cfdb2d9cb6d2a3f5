package dlm.client;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/**
 * What an application's threads can do to a lock. The comments name bug reports of other libraries.
 */
class ThreadsTest extends ServerTestBase {
  record Task<T>(Thread thread, FutureTask<T> result) {}

  ThreadFactory threads() {
    return Thread::new;
  }

  private <T> Task<T> start(Callable<T> body) throws Exception {
    FutureTask<T> result = new FutureTask<>(body);
    Thread thread = threads().newThread(result);
    thread.start();
    return new Task<>(thread, result);
  }

  private <T> T inThread(Callable<T> body) throws Exception {
    return start(body).result.get();
  }

  /** Redisson 1593, Hazelcast 873, ShedLock 1932. */
  @Test
  void lockAndUnlockOutlastAnInterruptAndKeepIt() throws Exception {
    Hold blocker = rival.lock(name).acquire();
    FencedLock lock = request.asLock();
    Task<Boolean> task =
        start(() -> {
          lock.lock();
          assertTrue(lock.isHeldByCurrentThread());
          lock.unlock();
          assertTrue(lock.tryLock());
          lock.unlock();
          return Thread.interrupted();
        });
    untilWaiters(1);
    task.thread.interrupt();
    blocker.close();
    assertTrue(task.result.get());
  }

  /** Redisson 2714, Curator 600. The interrupts hit before, during and after the grant. */
  @Test
  void interruptedAcquiresLeaveNoOrphan() throws Exception {
    try (Hold anchor = dlm.lock("anchor").ttl(HOUR).acquire()) {
      for (int i = 0; i < 60; i++) {
        Task<Boolean> task =
            start(() -> {
              try (Hold hold = request.acquire()) {
                return hold.isHeld();
              } catch (InterruptedException e) {
                return !Thread.interrupted();
              }
            });
        Thread.sleep(i % 6);
        task.thread.interrupt();
        assertTrue(task.result.get());
      }
      rival.lock(name).acquire().close();
      anchor.check();
    }
  }

  /** Hazelcast 7343. */
  @Test
  void waitsThatEndLeaveTheQueue() throws Exception {
    try (Hold blocker = rival.lock(name).acquire()) {
      assertFalse(inThread(() -> request.asLock().tryLock(10, TimeUnit.MILLISECONDS)));
      assertFalse(request.asLock().tryLock(-1, TimeUnit.DAYS));
      var futures = List.of(request.acquireAsync(), request.acquireAsync(), request.acquireAsync());
      untilWaiters(3);
      futures.get(0).cancel(false);
      futures.get(1).orTimeout(1, TimeUnit.MILLISECONDS);
      futures.get(2).thenApply(Hold::token).thenRun(() -> {}).cancel(false);
      untilWaiters(0);
      assertInstanceOf(
          TimeoutException.class,
          assertThrows(ExecutionException.class, futures.get(1)::get).getCause());
    }
  }

  @Test
  void getThatTimesOutWithdrawsTheAcquire() throws Exception {
    try (Hold blocker = rival.lock(name).acquire()) {
      var futures =
          List.of(request.acquireAsync(), request.acquireAsync().thenApply(Optional::of).copy());
      untilWaiters(2);
      for (var future : futures) {
        assertThrows(TimeoutException.class, () -> future.get(1, TimeUnit.MILLISECONDS));
        assertTrue(future.isCompletedExceptionally());
      }
      untilWaiters(0);
    }
  }

  @Test
  void grantThatCrossesTheTimeoutOfAGetIsReturnedOrReleased() throws Exception {
    for (int i = 0; i < 60; i++) {
      try {
        request.tryAcquireAsync().get(i * 50L, TimeUnit.MICROSECONDS).ifPresent(Hold::close);
      } catch (TimeoutException withdrawn) {
        // The check after the test finds a hold that is left behind.
      }
    }
  }

  @Test
  void getThatTimesOutAfterTheGrantLeavesTheStagesAlone() throws Exception {
    CompletableFuture<String> work = new CompletableFuture<>();
    CompletableFuture<Hold> acquire = request.acquireAsync();
    var done = acquire.thenCompose(_ -> work).whenComplete((_, _) -> acquire.join().close());
    acquire.get();
    assertThrows(TimeoutException.class, () -> done.get(1, TimeUnit.MILLISECONDS));
    assertTaken();
    work.complete("done");
    assertEquals("done", done.get());
  }

  @Test
  void grantThatCrossesACancellationIsReleased() throws Exception {
    for (int i = 0; i < 60; i++) {
      CompletableFuture<Hold> future = request.acquireAsync();
      Thread.sleep(i % 6);
      if (!future.cancel(false)) {
        future.get().close();
      }
    }
  }

  /** Redisson 3521, 4956 and 4467. A hold limit is the remedy for a hold that is forgotten. */
  @Test
  void holdBelongsToNoThread() throws Exception {
    Task<Hold> task =
        start(() -> {
          Hold hold = request.acquire();
          assertEquals(Optional.empty(), request.tryAcquire());
          return hold;
        });
    task.thread.join();
    assertTaken();
    task.result.get().close();
    inThread(request.holdLimit(Duration.ofMillis(50))::acquire);
  }

  /** ShedLock 74, Spring Integration 2098 and 2421. */
  @Test
  void lostLockIsNotReenteredAndItsUnlockSparesTheSuccessor() throws Exception {
    FencedLock lock = request.asLock();
    lock.lock();
    server.dlm("revoke --all --now " + name);
    lock.hold().whenLost().get();
    try (Hold successor = request.acquire()) {
      assertThrows(LockLostException.class, lock::tryLock);
      assertThrows(LockLostException.class, lock::unlock);
      assertEquals(0, lock.getHoldCount());
      assertTrue(rival.check(name, successor.token()));
    }
  }

  @Test
  void lockKeepsItsInterfacesContract() throws Exception {
    FencedLock lock = request.asLock();
    assertTrue(lock.tryLock(Long.MAX_VALUE, TimeUnit.DAYS));
    dlm.lock(name).asLock().lockInterruptibly();
    Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, lock::lockInterruptibly);
    assertEquals(2, lock.getHoldCount());
    inThread(() -> assertThrows(IllegalMonitorStateException.class, lock::unlock));
    lock.unlock();
    assertFalse(inThread(() -> lock.tryLock()));
    lock.unlock();
  }

  @Test
  void contendingThreadsLoseNoUpdate() throws Exception {
    int[] counter = {0};
    List<Task<Boolean>> tasks = new ArrayList<>();
    for (int i = 0; i < 64; i++) {
      Lock lock = (i % 2 == 0 ? request : rival.lock(name)).asLock();
      tasks.add(
          start(() -> {
            lock.lock();
            int before = counter[0];
            Thread.sleep(1);
            counter[0] = before + 1;
            lock.unlock();
            return true;
          }));
    }
    for (Task<Boolean> task : tasks) {
      task.result.get();
    }
    assertEquals(64, counter[0]);
  }

  /** Spring Integration 3655, 11041 and 11157. */
  @Test
  void releasedNamesAreForgottenAndHeldOnesAreNot() throws Exception {
    dlm.lock("Aa").ttl(HOUR).asLock().lock();
    assertEquals(0, dlm.lock("BB").asLock().getHoldCount()); // the same hash code
    var names = IntStream.range(0, 50).mapToObj(i -> useOnce(name + i)).toList();
    until(() -> {
      System.gc();
      return names.stream().allMatch(used -> used.get() == null);
    });
    dlm.lock("Aa").asLock().unlock();
  }

  private WeakReference<String> useOnce(String unique) {
    LockRequest once = dlm.lock(unique).ttl(HOUR).holdLimit(HOUR);
    once.asLock().lock();
    once.acquireAsync().cancel(false);
    dlm.observe(unique).nextAsync().cancel(false);
    once.asLock().unlock();
    return new WeakReference<>(unique);
  }

  @Test
  void blockedCallbacksLoggersAndPoolsCostNoLock() throws Exception {
    CountDownLatch end = new CountDownLatch(1);
    int poolSize = ForkJoinPool.getCommonPoolParallelism();
    CountDownLatch blocked = new CountDownLatch(poolSize + 3);
    BooleanSupplier block =
        () -> {
          blocked.countDown();
          try {
            return end.await(1, TimeUnit.HOURS);
          } catch (InterruptedException e) {
            throw new AssertionError(e);
          }
        };
    Logger logger = Logger.getLogger("dlm");
    logger.setFilter(message -> block.getAsBoolean());
    try {
      IntStream.range(0, poolSize)
          .forEach(i -> ForkJoinPool.commonPool().execute(block::getAsBoolean));
      Hold revoked = dlm.lock("revoked").acquire();
      revoked.onLost(loss -> block.getAsBoolean());
      dlm.lock("revoked").acquireAsync().thenAccept(Hold::close).thenRun(block::getAsBoolean);
      server.dlm("revoke revoked");
      revoked.whenLost().get();
      assertThrows(LockLostException.class, revoked::close);
      blocked.await();
      try (Hold hold = request.ttl(Duration.ofSeconds(9)).acquireAsync().get()) {
        untilRenewed(hold);
      }
    } finally {
      end.countDown();
      logger.setFilter(null);
    }
  }

  void untilRenewed(Hold hold) throws Exception {
    Duration before;
    do {
      hold.check();
      before = hold.remaining();
      Thread.sleep(100);
    } while (hold.remaining().compareTo(before) <= 0);
  }
}
