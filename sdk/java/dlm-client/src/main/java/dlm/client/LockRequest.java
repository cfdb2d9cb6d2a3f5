package dlm.client;

import static java.util.Objects.requireNonNull;

import dlm.client.internal.LockedCall;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A lock and the options to acquire it with. It is immutable and reusable: each option returns a
 * new request.
 *
 * <p>Acquires are not reentrant, so a second one waits for the first, even in the same thread. One
 * that fails, is interrupted or is cancelled leaves nothing behind.
 */
public interface LockRequest {
  /** Sets how long the lock outlives this process. Default: the cluster's, normally 30 seconds. */
  LockRequest ttl(Duration ttl);

  /**
   * Like {@link #ttl}, but raised to the cluster's {@code default-ttl} and lowered to its {@code
   * max-ttl}. Opening the session takes up to two more round trips.
   */
  LockRequest preferTtl(Duration ttl);

  /**
   * Limits the time in the queue. Zero or less only tries, and more than 365 days means no limit,
   * which is the default. If no server answers, the call fails 5 seconds after this time.
   */
  LockRequest waitAtMost(Duration wait);

  /** Asks for a shared hold, which excludes only exclusive ones. */
  LockRequest shared();

  /** Sets how many slots of a semaphore or pool to take. Default: one. */
  LockRequest weight(int weight);

  /**
   * Takes only named slots that meet all terms of a selector, such as {@code
   * "os=android,name!=pixel-a"}. A missing attribute counts as empty. A further call adds its
   * terms.
   *
   * <p>The operators {@code >=} and {@code <} compare numbers separated by dots, part by part, as
   * in {@code "version>=17.5"}. Any other value matches neither.
   *
   * <p>The acquire waits while the matching slots are disabled. It fails with {@link
   * InvalidArgumentException} if too few match, and with {@link ServerTooOldException} if the
   * cluster does not support these two operators.
   *
   * @throws InvalidArgumentException if the selector is empty or malformed, or this is no pool
   */
  LockRequest select(String selector);

  /**
   * Ends the hold this long after its grant, even if the process lives. It counts as lost after
   * about 90% of that, so a hold with a very short limit may be lost when it is returned.
   */
  LockRequest holdLimit(Duration limit);

  /**
   * Keeps others out until this long after the grant, even after a release or a crash. The release
   * of a lost hold ends that time, except with {@link #keepWhenLost}.
   */
  LockRequest holdAtLeast(Duration minimum);

  /**
   * Lets the time of {@link #holdAtLeast} outlast a loss, for work that cannot be stopped. The
   * client then never reports a loss to the cluster. A revocation still frees the lock. Such a hold
   * can also be extended after {@link Dlm#close}.
   */
  LockRequest keepWhenLost();

  /** Keeps the lock from being granted for this long after a loss. */
  LockRequest lockDelay(Duration delay);

  /** Publishes a value, which lookups and observers show. */
  LockRequest value(String value);

  /**
   * Reports a loss a quarter of the TTL, at most 10 seconds, before the lease expires, so that the
   * work has time to stop.
   */
  LockRequest stopEarly();

  /**
   * Waits for the lock.
   *
   * @throws NotAcquiredException if the time of {@link #waitAtMost} passes
   * @throws UnavailableException if no server answers
   */
  Hold acquire() throws InterruptedException;

  /** Takes the lock if it is free now. An interrupt does not end this call, and stays set. */
  Optional<Hold> tryAcquire();

  /** Waits for the lock as with {@link #waitAtMost}, and returns nothing if that time passes. */
  Optional<Hold> tryAcquire(Duration wait) throws InterruptedException;

  /**
   * Like {@link #acquire}, without blocking. Cancelling this future, or completing it as {@code
   * orTimeout} does, withdraws the acquire and releases a late grant.
   *
   * <p>Cancelling a dependent stage cancels this future too, unless it has just completed. That
   * stage would then never see the hold, so prefer to cancel this future itself.
   *
   * <p>A {@code get} that times out, here or on a dependent stage, cancels this future too, so it
   * cannot be repeated. If the lock was granted, the stages keep it and go on. The {@code get} then
   * waits up to 100 ms longer, for a grant that has only just arrived.
   *
   * <p>A timeout on {@code allOf}, or on another future's {@code thenCompose}, does not end the
   * wait, and cancelling Kotlin's {@code await()} can drop a grant that has just arrived. So limit
   * the wait with {@link #waitAtMost}, and close the hold if {@code cancel} comes too late.
   */
  CompletableFuture<Hold> acquireAsync();

  /** Like {@link #tryAcquire()}, with a future as that of {@link #acquireAsync}. */
  CompletableFuture<Optional<Hold>> tryAcquireAsync();

  /**
   * Waits as {@link #acquire} does, runs the work in this thread, and releases the lock. An
   * exception of the work is passed on, with that of the release as a suppressed one.
   *
   * @throws LockLostException if the hold was lost. The work does not start after a known loss.
   */
  default <T extends @Nullable Object, E extends Exception> T callLocked(LockedFunction<T, E> work)
      throws E, InterruptedException {
    requireNonNull(work, "work");
    try (Hold hold = acquire()) {
      hold.check();
      return work.call(hold);
    }
  }

  /** Like {@link #callLocked}, for work without a result. */
  default <E extends Exception> void runLocked(LockedConsumer<E> work)
      throws E, InterruptedException {
    requireNonNull(work, "work");
    callLocked(hold -> {
      work.run(hold);
      return true;
    });
  }

  /**
   * Like {@link #callLocked}, without blocking. The work starts on a helper thread, and the lock is
   * released when the stage that it returns completes. The future completes after the release.
   *
   * <p>Cancelling the future or a dependent stage, or completing either as {@code orTimeout} does,
   * withdraws the acquire. Work that has started keeps the lock until its stage completes. That
   * stage is never cancelled, because this would complete it without stopping the work. Once the
   * work has started, ending one dependent stage affects neither the future nor its other stages.
   *
   * <p>If the hold was lost, the future fails with {@link LockLostException}, unless the work has
   * failed too. A loss does not cancel the work.
   */
  default <T extends @Nullable Object> CompletableFuture<T> callLockedAsync(
      Function<? super Hold, ? extends CompletionStage<T>> work) {
    return LockedCall.start(this, Runnable::run, work);
  }

  /** Returns a reentrant lock with these options. Its methods decide how long to wait. */
  FencedLock asLock();

  /**
   * Returns the shared and the exclusive form of {@link #asLock}.
   *
   * @throws InvalidArgumentException if this request is shared, or is for a semaphore or a pool
   */
  default FencedReadWriteLock asReadWriteLock() {
    return new FencedReadWriteLock(shared().asLock(), asLock());
  }

  /** The work of {@link #callLocked}. */
  @FunctionalInterface
  interface LockedFunction<T extends @Nullable Object, E extends Exception> {
    /** Computes a result while the lock is held. */
    T call(Hold hold) throws E, InterruptedException;
  }

  /** The work of {@link #runLocked}. */
  @FunctionalInterface
  interface LockedConsumer<E extends Exception> {
    /** Runs while the lock is held. */
    void run(Hold hold) throws E, InterruptedException;
  }
}
