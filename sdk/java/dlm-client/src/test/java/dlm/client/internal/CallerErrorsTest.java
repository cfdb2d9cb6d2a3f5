package dlm.client.internal;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.FencedLock;
import dlm.client.LockRequest;
import dlm.client.Server;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Lets the application's own thread run out of memory at each point of the blocking calls. */
@Tag("servers")
class CallerErrorsTest {
  @Test
  void blockingCallsLeaveNoHoldBehind(@TempDir Path directory) throws Exception {
    try (Server server = new Server(directory, "")) {
      var program = new FaultyLoader().loadClass(Program.class.getName()).getConstructors()[0];
      ((Callable<?>) program.newInstance(server.address)).call();
    }
  }

  /** Runs on the copy of the library that throws. */
  public record Program(String server) implements Callable<Void> {
    @Override
    public Void call() throws Exception {
      try (Dlm dlm = Dlm.builder().environment(Map.of()).servers(server).build()) {
        int points = 0;
        while (runsOutOfMemory(dlm, points)) {
          points++;
        }
        assertTrue(points > 0, "no error was thrown");
      }
      return null;
    }

    private static boolean runsOutOfMemory(Dlm dlm, int points) throws Exception {
      Duration ttl = Duration.ofHours(1); // no expiry may stand in for a release
      LockRequest both = dlm.lockAll(List.of("a", "b")).ttl(ttl);
      FencedLock outer = dlm.lock("a").ttl(ttl).shared().asLock();
      FencedLock inner = both.shared().asLock();
      boolean failed = false;
      Faults.CALLER_BUDGET.set(new AtomicInteger(points));
      try {
        both.runLocked(hold -> {});
        inside(outer, () -> inside(inner, () -> {}));
      } catch (OutOfMemoryError e) {
        failed = true;
      } finally {
        Faults.CALLER_BUDGET.remove();
      }
      assertEquals(0, outer.getHoldCount() + inner.getHoldCount(), "after point " + points);
      FencedLock next = both.asLock();
      until(next::tryLock);
      next.unlock();
      return failed;
    }

    private static void inside(FencedLock lock, Runnable work) {
      lock.lock();
      try {
        work.run();
      } finally {
        lock.unlock();
      }
    }
  }
}
