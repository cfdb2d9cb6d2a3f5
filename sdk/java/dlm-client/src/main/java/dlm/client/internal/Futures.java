package dlm.client.internal;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.function.Consumer;

/** Passes the engine's results to application threads. */
final class Futures {
  private Futures() {}

  static <T> T await(CompletableFuture<T> call) throws InterruptedException {
    latchOf(call).await();
    return outcome(call);
  }

  static <T> T awaitUninterruptibly(CompletableFuture<T> call) {
    CountDownLatch done = latchOf(call);
    boolean interrupted = false;
    while (!call.isDone()) {
      try {
        done.await();
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    return outcome(call);
  }

  /**
   * In a fork-join pool, a future's own wait runs other tasks, which would reenter this thread's
   * locks.
   */
  private static CountDownLatch latchOf(CompletableFuture<?> call) {
    CountDownLatch done = new CountDownLatch(1);
    whenDone(call, done::countDown);
    return done;
  }

  /** Runs a short action that cannot fail, in the thread that completes a future. */
  static void whenDone(CompletableFuture<?> future, Runnable action) {
    var unused =
        future.handle(
            (value, failure) -> {
              action.run();
              return true;
            });
  }

  private static <T> T outcome(CompletableFuture<T> call) {
    try {
      return call.join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof RuntimeException cause) {
        cause.fillInStackTrace(); // the caller's stack says more than the event loop's
        throw cause;
      }
      throw e;
    }
  }

  /** Returns a future for the application, which completes on a helper thread. */
  static <T> CompletableFuture<T> publish(CompletableFuture<T> call, Executor helpers) {
    CompletableFuture<T> published = new CompletableFuture<>();
    forward(call, helpers, published, published::complete);
    return published;
  }

  /**
   * Passes a call's value to a consumer, on a helper thread. A failure of either goes to the
   * published future.
   */
  static <T> void forward(
      CompletableFuture<T> call,
      Executor helpers,
      CompletableFuture<?> published,
      Consumer<T> onValue) {
    Runnable deliver =
        () -> {
          try {
            onValue.accept(outcome(call));
          } catch (RuntimeException e) {
            published.completeExceptionally(e);
          }
        };
    whenDone(
        call,
        () -> {
          if (!call.isCancelled()) { // otherwise the application is completing the published future
            helpers.execute(deliver);
          }
        });
  }
}
