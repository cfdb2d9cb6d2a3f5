package dlm.conformance;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.LockRequest;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;

/** One acquire, which either blocks and is interrupted, or has a future that is cancelled. */
final class Acquire {
  private final CompletableFuture<Void> cancelled = new CompletableFuture<>();

  /**
   * Must be the last use of the calling thread, because an interrupt may come at any later time.
   */
  Hold run(LockRequest request, boolean blocking) throws InterruptedException, ExecutionException {
    if (blocking) {
      var _ = cancelled.thenRun(Thread.currentThread()::interrupt);
      return request.acquire();
    }
    CompletableFuture<Hold> future = request.acquireAsync();
    var _ = cancelled.thenRun(() -> future.cancel(false));
    return future.get();
  }

  void cancel() {
    cancelled.complete(null);
  }

  static LockRequest request(Dlm client, Command command) {
    LockRequest request = withoutOptions(client, command);
    for (String field : command.fields().keySet()) {
      request =
          switch (field) {
            case "ttl" -> request.ttl(command.duration(field));
            case "wait" -> request.waitAtMost(command.duration(field));
            case "shared" -> request.shared();
            case "weight" -> request.weight(Math.toIntExact(command.number(field)));
            case "select" -> request.select(command.text(field));
            case "at_least" -> request.holdAtLeast(command.duration(field));
            case "hold_limit" -> request.holdLimit(command.duration(field));
            case "lock_delay" -> request.lockDelay(command.duration(field));
            case "options", "release_in_background" ->
                throw new UnsupportedOperationException(field);
            default -> request;
          };
    }
    return request;
  }

  private static LockRequest withoutOptions(Dlm client, Command command) {
    String name = command.text("lock");
    if (command.has("also")) {
      return client.lockAll(
          Stream.concat(Stream.of(name), command.texts("also").stream()).toList());
    }
    if (command.has("pool")) {
      return client.pool(name);
    }
    if (command.has("permits")) {
      return client.semaphore(name, Math.toIntExact(command.number("permits")));
    }
    return command.has("lead") ? client.lead(name, command.text("lead")) : client.lock(name);
  }
}
