package dlm.client.internal;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;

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

  /**
   * Runs a short action in the thread that completes a future. The action is repeated if it runs
   * out of memory, because the future would swallow that error.
   */
  static void whenDone(CompletableFuture<?> future, Runnable action) {
    var _ =
        future.handle((value, failure) -> {
          Retry.run(action);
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
    deliver(call, helpers, published, Function.identity(), unwanted -> {});
    return published;
  }

  /**
   * Completes a published future with a call's outcome, on a helper thread. No lack of memory loses
   * the value: it goes to {@code discard} if, and only if, the future has another outcome. Both
   * functions must be safe to repeat.
   */
  @SuppressWarnings("ReferenceEquality") // the application may complete it with an equal value
  static <T, U> void deliver(
      CompletableFuture<T> call,
      Executor helpers,
      CompletableFuture<U> published,
      Function<T, U> convert,
      Consumer<T> discard) {
    AtomicReference<U> converted = new AtomicReference<>();
    afterCall(
        call,
        helpers,
        () -> {
          try {
            converted.compareAndSet(null, convert.apply(outcome(call)));
          } catch (RuntimeException | LinkageError e) {
            published.completeExceptionally(e);
            return;
          }
          U value = converted.get();
          if (published.complete(value)) {
            return;
          }
          // An earlier attempt may have failed after it had set the result.
          if (published.isCompletedExceptionally() || published.join() != value) {
            discard.accept(call.join());
          }
        });
  }

  /**
   * Passes a call's value to a consumer, at most once. A failure of either goes to the published
   * future, even a lack of memory.
   */
  static <T> void forward(
      CompletableFuture<T> call,
      Executor helpers,
      CompletableFuture<?> published,
      Consumer<T> onValue) {
    Consumer<Throwable> fail = failure -> published.completeExceptionally(failure);
    afterCall(
        call,
        helpers,
        () -> {
          T value;
          try {
            value = outcome(call);
          } catch (RuntimeException e) {
            fail.accept(e);
            return;
          }
          try {
            onValue.accept(value);
          } catch (RuntimeException | Error e) {
            Retry.run(fail, e);
          }
        });
  }

  /** Like {@code thenApply}, whose result may never complete if the heap is full. */
  static <T, U> CompletableFuture<U> map(CompletableFuture<T> call, Function<T, U> convert) {
    CompletableFuture<U> result = new CompletableFuture<>();
    deliver(call, Runnable::run, result, convert, unwanted -> {});
    return result;
  }

  private static void afterCall(CompletableFuture<?> call, Executor helpers, Runnable task) {
    whenDone(
        call,
        () -> {
          if (!call.isCancelled()) { // otherwise the application is completing the published future
            helpers.execute(task);
          }
        });
  }
}
