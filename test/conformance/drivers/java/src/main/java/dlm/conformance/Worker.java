package dlm.conformance;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import dlm.client.Dlm;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * One call of {@code divide}. It uses reflection, because the driver must also compile against the
 * last release's library.
 */
final class Worker {
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final Command command;
  private final Thread thread;

  private Worker(Dlm client, Command command) {
    this.command = command;
    thread = new Thread(() -> run(client));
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

  private void run(Dlm client) {
    try {
      divide(client);
    } catch (InvocationTargetException e) {
      if (e.getCause() instanceof InterruptedException) {
        ended.complete(null);
      } else {
        ended.completeExceptionally(requireNonNull(e.getCause()));
      }
    } catch (ReflectiveOperationException | RuntimeException e) {
      ended.completeExceptionally(e);
    }
  }

  private void divide(Dlm client) throws ReflectiveOperationException {
    Class<?> type = Class.forName("dlm.client.Partition$Work");
    InvocationHandler handler =
        (self, method, arguments) -> {
          work(arguments[0]);
          return null;
        };
    Dlm.class
        .getMethod("divide", String.class, int.class, Duration.class, type)
        .invoke(
            client,
            command.text("lock"),
            Math.toIntExact(command.number("permits")),
            command.duration("ttl"),
            Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  private void work(Object partition)
      throws ReflectiveOperationException, IOException, InterruptedException {
    record("start", partition);
    try {
      Thread.sleep(Long.MAX_VALUE);
    } catch (InterruptedException stop) {
      Thread.sleep(command.has("wait") ? command.duration("wait").toMillis() : 0);
      record("end", partition);
    }
  }

  private void record(String event, Object partition)
      throws ReflectiveOperationException, IOException {
    Class<?> type = Class.forName("dlm.client.Partition");
    Object number = type.getMethod("number").invoke(partition);
    Object token = type.getMethod("token").invoke(partition);
    String line = event + " " + command.text("text") + " " + number + " " + token + "\n";
    // An interrupt would close a channel, but spares this stream.
    try (OutputStream file = new FileOutputStream(command.text("file"), /* append= */ true)) {
      file.write(line.getBytes(UTF_8));
    }
  }
}
