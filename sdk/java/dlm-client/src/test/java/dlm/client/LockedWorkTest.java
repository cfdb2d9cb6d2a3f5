package dlm.client;

import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

/** Work under a lock, on a real server. LockedCallTest has the orders of a cancellation. */
class LockedWorkTest extends ServerTestBase {
  @Test
  void blockingWorkPassesOnItsResultOrException() throws Exception {
    boolean held = request.callLocked(hold -> rival.check(name, hold.token()));
    assertTrue(held);
    assertThrows(
        IOException.class,
        () ->
            request.runLocked(hold -> {
              throw new IOException();
            }));
  }

  @Test
  void lossFailsWorkThatHasSucceeded() {
    LockRequest brief = request.holdLimit(Duration.ofMillis(50));
    assertThrows(LockLostException.class, () -> brief.callLocked(hold -> hold.whenLost().get()));
    assertInstanceOf(LockLostException.class, failureOf(brief.callLockedAsync(Hold::whenLost)));
  }

  @Test
  void waitsThatEndLeaveTheQueue() throws Exception {
    try (Hold blocker = rival.lock(name).acquire()) {
      var refused = request.waitAtMost(Duration.ZERO).callLockedAsync(Hold::whenLost);
      assertInstanceOf(NotAcquiredException.class, failureOf(refused));
      var call = request.callLockedAsync(Hold::whenLost);
      untilWaiters(1);
      assertInstanceOf(TimeoutException.class, failureOf(call.orTimeout(1, TimeUnit.MILLISECONDS)));
      untilWaiters(0);
    }
  }

  @Test
  void workOutlastsACancellationWithItsLock() throws Exception {
    CompletableFuture<Thread> started = new CompletableFuture<>();
    CompletableFuture<String> stage = new CompletableFuture<>();
    var call =
        request.callLockedAsync(hold -> {
          started.complete(Thread.currentThread());
          return stage;
        });
    assertNotSame(Thread.currentThread(), started.get());
    assertTrue(call.cancel(true));
    assertTaken();
    assertTrue(stage.complete("done"));
  }

  @Test
  void workRunsAndReleasesAfterATimedOutGet() throws Exception {
    Hold blocker = rival.lock(name).acquire();
    var call = request.callLockedAsync(hold -> rival.checkAsync(name, hold.token()));
    assertThrows(TimeoutException.class, () -> call.get(1, TimeUnit.MILLISECONDS));
    blocker.close();
    assertTrue(call.get());
  }

  private static Throwable failureOf(CompletableFuture<?> call) {
    return assertThrows(ExecutionException.class, call::get).getCause();
  }
}
