package dlm.client.internal;

import static java.util.Objects.requireNonNull;

import dlm.client.Hold;
import dlm.client.LockRequest;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@link LockRequest#callLockedAsync}. The caller's future is no link in the chain from
 * the grant to the release, so ending it early cannot skip the release. Nor can a lack of memory:
 * each step records its progress, and is repeated.
 */
public final class LockedCall<T extends @Nullable Object> {
  private final Function<? super Hold, ? extends CompletionStage<T>> work;
  private final CompletableFuture<T> result =
      new WaitFuture<>(this::withdraw, this::isWaiting, this::preventStart);
  private final CompletableFuture<Hold> acquire;
  private final Runnable releaseStep = this::release;
  private volatile boolean withdrawn;
  private volatile boolean started;

  // The steps run one after the other.
  private @Nullable CompletionStage<T> running;
  private @Nullable T value;
  private @Nullable Throwable workFailure;
  private @Nullable CompletableFuture<Void> releasing;

  private LockedCall(
      LockRequest request, Function<? super Hold, ? extends CompletionStage<T>> work) {
    this.work = requireNonNull(work, "work");
    acquire = request.acquireAsync();
  }

  /** Acquires the lock, and then starts the work on the executor. */
  public static <T extends @Nullable Object> CompletableFuture<T> start(
      LockRequest request,
      Executor executor,
      Function<? super Hold, ? extends CompletionStage<T>> work) {
    LockedCall<T> call = new LockedCall<>(request, work);
    Futures.whenDone(call.acquire, () -> executor.execute(call::onAcquireEnded));
    return call.result;
  }

  private void withdraw() {
    withdrawn = true;
    acquire.cancel(false);
  }

  private boolean isWaiting() {
    return !started;
  }

  private synchronized boolean preventStart() {
    if (!started) {
      withdrawn = true;
    }
    return !started;
  }

  private synchronized boolean claimStart() {
    if (started || withdrawn) {
      return false;
    }
    started = true;
    return true;
  }

  private void onAcquireEnded() {
    Throwable failure = failureOf(acquire);
    if (failure == null) {
      onGrant(acquire.join());
    } else if (!withdrawn) { // the acquire's cancellation must not replace the caller's outcome
      result.completeExceptionally(failure);
    }
  }

  private void onGrant(Hold hold) {
    if (claimStart()) {
      startWork(hold);
    } else if (!started) { // no work has run, so no minimum hold time applies
      var _ = hold.releaseAsync(Duration.ZERO);
      return;
    }
    if (running == null) {
      release();
    } else {
      var _ = running.handle(this::onWorkEnded);
    }
  }

  private void startWork(Hold hold) {
    try {
      hold.check();
      running = work.apply(hold);
      if (running == null) {
        throw new NullPointerException("the work returned null instead of a stage");
      }
    } catch (Throwable failure) {
      workFailure = failure;
    }
  }

  private boolean onWorkEnded(T outcome, @Nullable Throwable failure) {
    value = outcome;
    workFailure = failure;
    Retry.run(releaseStep);
    return true;
  }

  private void release() {
    if (releasing == null) {
      try {
        releasing = acquire.join().releaseAsync();
      } catch (RuntimeException e) {
        releasing = CompletableFuture.failedFuture(e);
      }
    }
    CompletableFuture<Void> released = releasing;
    Futures.whenDone(released, () -> finish(failureOf(released)));
  }

  /** Chooses the outcome as a try-with-resources statement does. */
  private void finish(@Nullable Throwable releaseFailure) {
    if (workFailure != null) {
      Throwable failure = unwrap(workFailure);
      if (releaseFailure != null && !releaseFailure.equals(failure)) {
        failure.addSuppressed(releaseFailure);
      }
      result.completeExceptionally(failure);
    } else if (releaseFailure != null) {
      result.completeExceptionally(releaseFailure);
    } else {
      result.complete(value);
    }
  }

  private static @Nullable Throwable failureOf(CompletableFuture<?> ended) {
    try {
      ended.join();
      return null;
    } catch (CompletionException | CancellationException e) {
      return unwrap(e);
    }
  }

  private static Throwable unwrap(Throwable failure) {
    Throwable cause = failure.getCause();
    return failure instanceof CompletionException && cause != null ? cause : failure;
  }
}
