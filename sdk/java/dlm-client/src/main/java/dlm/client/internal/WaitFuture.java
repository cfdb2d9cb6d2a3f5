package dlm.client.internal;

import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/**
 * The future of a wait. Ending it from outside withdraws the wait before any dependent stage runs.
 * Ending a dependent stage cancels it too, because that stage would drop the result.
 */
final class WaitFuture<T> extends CompletableFuture<T> {
  private final Runnable before;
  private final Runnable after;

  WaitFuture(Runnable withdraw) {
    this(withdraw, () -> {});
  }

  private WaitFuture(Runnable before, Runnable after) {
    this.before = before;
    this.after = after;
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    return new WaitFuture<>(() -> {}, () -> cancel(false));
  }

  @Override
  public boolean cancel(boolean mayInterrupt) {
    return end(() -> super.cancel(mayInterrupt));
  }

  @Override
  public boolean complete(T value) {
    return end(() -> super.complete(value));
  }

  @Override
  public boolean completeExceptionally(Throwable failure) {
    return end(() -> super.completeExceptionally(failure));
  }

  private boolean end(BooleanSupplier completion) {
    before.run();
    boolean ended = completion.getAsBoolean();
    if (ended) {
      after.run();
    }
    return ended;
  }
}
