package dlm.client;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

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
   * Limits the time in the queue. Zero or less only tries, and more than 365 days means no limit,
   * which is the default. If no server answers, the call fails 5 seconds after this time.
   */
  LockRequest waitAtMost(Duration wait);

  /** Asks for a shared hold, which excludes only exclusive ones. */
  LockRequest shared();

  /** Sets how many slots of a semaphore or pool to take. Default: one. */
  LockRequest weight(int weight);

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
   * client then never reports a loss to the cluster. A revocation still frees the lock.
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
   */
  CompletableFuture<Hold> acquireAsync();

  /** Like {@link #tryAcquire()}, with a future as that of {@link #acquireAsync}. */
  CompletableFuture<Optional<Hold>> tryAcquireAsync();

  /** Returns a reentrant lock with these options. Its methods decide how long to wait. */
  FencedLock asLock();
}
