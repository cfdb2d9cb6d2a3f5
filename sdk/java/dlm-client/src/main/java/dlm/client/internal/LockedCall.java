package dlm.client.internal;

import static java.util.Objects.requireNonNull;

import dlm.client.Hold;
import dlm.client.LockRequest;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@link LockRequest#callLockedAsync}. The caller's future is no link in the chain from
 * the grant to the release, so ending it early cannot skip the release.
 */
public final class LockedCall<T extends @Nullable Object> {
  private final Function<? super Hold, ? extends CompletionStage<T>> work;
  private final CompletableFuture<T> result = new WaitFuture<>(this::withdraw);
  private final CompletableFuture<Hold> acquire;
  private volatile boolean withdrawn;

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
    call.reportFailureOf(call.acquire.thenAcceptAsync(call::onGrant, executor));
    return call.result;
  }

  private void withdraw() {
    withdrawn = true;
    acquire.cancel(false);
  }

  private void onGrant(Hold hold) {
    if (withdrawn) { // no work has run, so no minimum hold time applies
      var unused = hold.releaseAsync(Duration.ZERO);
      return;
    }
    reportFailureOf(startWork(hold).handle((value, failure) -> release(hold, value, failure)));
  }

  private CompletionStage<T> startWork(Hold hold) {
    try {
      hold.check();
      return requireNonNull(work.apply(hold), "the work returned null instead of a stage");
    } catch (Throwable failure) {
      return CompletableFuture.failedFuture(failure);
    }
  }

  private CompletableFuture<Void> release(Hold hold, T value, @Nullable Throwable workFailure) {
    return hold.releaseAsync()
        .whenComplete((nothing, releaseFailure) -> finish(value, workFailure, releaseFailure));
  }

  /** Chooses the outcome as a try-with-resources statement does. */
  private void finish(
      T value, @Nullable Throwable workFailure, @Nullable Throwable releaseFailure) {
    if (workFailure != null) {
      Throwable failure = unwrap(workFailure);
      if (releaseFailure != null && !unwrap(releaseFailure).equals(failure)) {
        failure.addSuppressed(unwrap(releaseFailure));
      }
      result.completeExceptionally(failure);
    } else if (releaseFailure != null) {
      result.completeExceptionally(unwrap(releaseFailure));
    } else {
      result.complete(value);
    }
  }

  private void reportFailureOf(CompletionStage<?> step) {
    var unused =
        step.whenComplete(
            (value, failure) -> {
              // The cancellation of the acquire must not replace the caller's own outcome.
              if (failure != null && !withdrawn) {
                result.completeExceptionally(unwrap(failure));
              }
            });
  }

  private static Throwable unwrap(Throwable failure) {
    Throwable cause = failure.getCause();
    return failure instanceof CompletionException && cause != null ? cause : failure;
  }
}
