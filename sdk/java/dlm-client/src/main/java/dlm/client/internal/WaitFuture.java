package dlm.client.internal;

import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/**
 * The future of a wait. Ending it from outside withdraws the wait before any dependent stage runs.
 * Ending a dependent stage cancels it too, because that stage would drop the result. A wait that is
 * followed by work can switch that off when the work starts.
 */
final class WaitFuture<T> extends CompletableFuture<T> {
  private final Runnable before;
  private final Runnable after;
  private final BooleanSupplier isWaiting;
  private final BooleanSupplier yieldsToDependent;

  WaitFuture(Runnable withdraw) {
    this(withdraw, () -> true, () -> true);
  }

  /**
   * Creates a future that dependent stages cancel only until its work starts.
   *
   * @param preventStart keeps the work from starting, or returns false if it is too late
   */
  WaitFuture(Runnable withdraw, BooleanSupplier isWaiting, BooleanSupplier preventStart) {
    this(withdraw, () -> {}, isWaiting, preventStart);
  }

  private WaitFuture(
      Runnable before,
      Runnable after,
      BooleanSupplier isWaiting,
      BooleanSupplier yieldsToDependent) {
    this.before = before;
    this.after = after;
    this.isWaiting = isWaiting;
    this.yieldsToDependent = yieldsToDependent;
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    return new WaitFuture<>(() -> {}, this::onDependentEnded, isWaiting, isWaiting);
  }

  private void onDependentEnded() {
    if (yieldsToDependent.getAsBoolean()) {
      cancel(false);
    }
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
