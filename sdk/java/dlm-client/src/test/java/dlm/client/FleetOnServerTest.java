package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("servers")
class FleetOnServerTest extends FleetRules {
  @TempDir static Path directory;
  static Server server;

  @BeforeAll
  static void startServer() throws Exception {
    server = new Server(directory, "");
  }

  @AfterAll
  static void stopServer() {
    server.close();
  }

  @Override
  protected Dlm client(String label) {
    return server.client().label(label).build();
  }

  @Override
  protected void revoke(String lock) throws Exception {
    try (Dlm operator = client("operator")) {
      for (LockState.Holder holder : operator.lookup(lock).holders()) {
        server.dlm("revoke " + lock + " --token " + holder.token());
      }
    }
  }

  @Override
  protected void definePool(String... slots) throws Exception {
    String entries =
        Arrays.stream(slots)
            .map(slot -> "{name: %s, db: %s}".formatted(slot, slot))
            .collect(Collectors.joining(", "));
    Path file =
        Files.writeString(
            directory.resolve(name + ".yaml"),
            "{pool: %s, slots: [%s]}".formatted(partitions, entries));
    server.dlm("pools apply --prune " + file);
  }

  @Override
  protected void setInService(String slot, boolean enabled) throws Exception {
    server.dlm("pools " + (enabled ? "enable " : "disable ") + partitions + " " + slot);
  }

  @Test
  void anOutageStopsTheWorkAndItsEndStartsItAgain(@TempDir Path own) throws Exception {
    BlockingQueue<Partition> started = new LinkedBlockingQueue<>();
    BlockingQueue<Partition> stopped = new LinkedBlockingQueue<>();
    Partition.Work work =
        partition -> {
          started.add(partition);
          sleepUntilStopped();
          stopped.add(partition);
        };
    try (Server failing = new Server(own, "");
        Dlm dlm = failing.client().retryFor(Duration.ofSeconds(1)).build()) {
      Thread worker =
          new Thread(() ->
              assertThrows(
                  InterruptedException.class,
                  () -> dlm.divide(name, 1, Duration.ofSeconds(3), work)));
      worker.start();
      Partition first = started.take();
      failing.close();
      assertFalse(stopped.take().isHeld());
      until(() -> dlm.workerStatus(name).error().orElse("").contains(failing.address));
      assertEquals(WorkerStatus.State.CUT_OFF, dlm.workerStatus(name).state());
      failing.start();
      assertFalse(started.take().token() <= first.token());
      worker.interrupt();
      worker.join();
    }
  }
}
