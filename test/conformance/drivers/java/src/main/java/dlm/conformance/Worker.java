package dlm.conformance;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import dlm.client.Dlm;
import dlm.client.NamedSlot;
import dlm.client.Partition;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.reflect.InvocationTargetException;
import java.time.Duration;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * One call of {@code divide} or {@code dividePool}. It uses reflection for pools and the status,
 * because the driver must also compile against the last release's library.
 */
final class Worker {
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final Dlm client;
  private final Command command;
  private final Thread thread;

  private Worker(Dlm client, Command command) {
    this.client = client;
    this.command = command;
    thread = new Thread(this::run);
    thread.setDaemon(true);
  }

  static Worker start(Dlm client, Command command) {
    Worker worker = new Worker(client, command);
    worker.thread.start();
    return worker;
  }

  void leave() throws InterruptedException, ExecutionException {
    thread.interrupt();
    await();
  }

  void await() throws InterruptedException, ExecutionException {
    ended.get();
  }

  String state() {
    try {
      Object status =
          Dlm.class.getMethod("workerStatus", String.class).invoke(client, command.text("lock"));
      Object state = status.getClass().getMethod("state").invoke(status);
      return state.toString().toLowerCase(Locale.ROOT);
    } catch (ReflectiveOperationException e) {
      throw new UnsupportedOperationException(e);
    }
  }

  private void run() {
    try {
      if (command.has("permits")) {
        int n = Math.toIntExact(command.number("permits"));
        client.divide(command.text("lock"), n, command.duration("ttl"), this::work);
      } else {
        dividePool(this::work);
      }
    } catch (InvocationTargetException e) {
      endWith(requireNonNull(e.getCause()));
    } catch (InterruptedException | ReflectiveOperationException | RuntimeException e) {
      endWith(e);
    }
  }

  private void endWith(Throwable cause) {
    if (cause instanceof InterruptedException) {
      ended.complete(null);
    } else {
      ended.completeExceptionally(cause);
    }
  }

  private void dividePool(Partition.Work work) throws ReflectiveOperationException {
    Class<?> type = Class.forName("dlm.client.WorkerOptions");
    Object defaults = type.getField("DEFAULTS").get(null);
    Object options =
        type.getMethod("withTtl", Duration.class).invoke(defaults, command.duration("ttl"));
    Dlm.class
        .getMethod("dividePool", String.class, type, Partition.Work.class)
        .invoke(client, command.text("lock"), options, work);
  }

  private void work(Partition partition) throws ReflectiveOperationException, IOException {
    if (isSwitchedOn("fails")) {
      throw new IOException("the scenario makes this work fail");
    }
    record("start", partition);
    CompletableFuture<Boolean> stopped = new CompletableFuture<>();
    partition.onStop(() -> stopped.complete(true));
    stopped.join();
    sleepUninterruptibly(command.has("wait") ? command.duration("wait") : Duration.ZERO);
    while (isSwitchedOn("hangs")) {
      sleepUninterruptibly(Duration.ofMillis(20));
    }
    record("end", partition);
  }

  private boolean isSwitchedOn(String behavior) {
    return new File(command.text("file") + "." + command.text("text") + "." + behavior).exists();
  }

  private static void sleepUninterruptibly(Duration time) {
    new CompletableFuture<Boolean>().completeOnTimeout(true, time.toNanos(), NANOSECONDS).join();
  }

  private void record(String event, Partition partition)
      throws ReflectiveOperationException, IOException {
    String line =
        "%s %s %s %s\n"
            .formatted(event, command.text("text"), numberOf(partition), partition.token());
    // An interrupt would close a channel, but spares this stream.
    try (OutputStream file = new FileOutputStream(command.text("file"), /* append= */ true)) {
      file.write(line.getBytes(UTF_8));
    }
  }

  private String numberOf(Partition partition) throws ReflectiveOperationException {
    if (command.has("permits")) {
      return Integer.toString(partition.number());
    }
    String name = ((NamedSlot) Partition.class.getMethod("slot").invoke(partition)).name();
    return name.substring(name.lastIndexOf('-') + 1);
  }
}
