package dlm.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Server;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Throws errors at drawn points of the client's threads. {@code -DerrorSeeds=7-7} repeats the draws
 * of a seed, but not the order of the threads.
 */
@Tag("servers")
class DrawnErrorsTest {
  /** Seeds spend most of their time in backoffs. */
  private static final int CONCURRENT_SEEDS = 32;

  private record Run(Faults faults, Thread thread, FutureTask<?> outcome) {}

  private final FaultyLoader loader = new FaultyLoader();
  private int thrown;

  @Test
  void errorsHideNoLossAndEndNoClient(@TempDir Path directory) throws Exception {
    String[] range = System.getProperty("errorSeeds", "1-200").split("-");
    Logger logger = Logger.getLogger("dlm");
    logger.setLevel(Level.OFF);
    try (Server server = new Server(directory, "")) {
      Queue<Run> runs = new ArrayDeque<>();
      for (long seed = Long.parseLong(range[0]); seed <= Long.parseLong(range[1]); seed++) {
        runs.add(start(server, seed));
        if (runs.size() == CONCURRENT_SEEDS) {
          check(runs.remove());
        }
      }
      runs.forEach(this::check);
    } finally {
      logger.setLevel(null);
    }
    assertTrue(thrown > 0, "no error was thrown");
  }

  private Run start(Server server, long seed) throws Exception {
    Faults faults = new Faults(seed);
    var program = loader.loadClass(FaultyProgram.class.getName()).getConstructors()[0];
    FutureTask<?> outcome =
        new FutureTask<>(
            () -> ((Callable<?>) program.newInstance(server.address, faults, seed)).call());
    Thread thread = new Thread(faults, outcome);
    thread.setDaemon(true);
    thread.start();
    return new Run(faults, thread, outcome);
  }

  private void check(Run run) {
    try {
      run.outcome.get();
    } catch (ExecutionException e) {
      throw new AssertionError(describe(run), e.getCause());
    } catch (InterruptedException timeout) { // JUnit reports only its own exception
      System.err.println(describe(run) + " hangs: " + Arrays.toString(run.thread.getStackTrace()));
      throw new AssertionError(timeout);
    }
    assertEquals(List.of(), run.faults.initialized, "classes that Preload has missed");
    thrown += run.faults.thrown.size();
  }

  private static String describe(Run run) {
    return run.faults.getName() + ", with errors at " + run.faults.thrown;
  }
}
