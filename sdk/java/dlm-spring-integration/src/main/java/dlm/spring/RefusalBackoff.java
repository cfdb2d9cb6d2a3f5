package dlm.spring;

import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import dlm.client.AccessDeniedException;
import dlm.client.ClusterMismatchException;
import dlm.client.DlmException;
import dlm.client.InvalidArgumentException;
import dlm.client.ServerTooOldException;
import dlm.client.TlsException;
import java.lang.System.Logger.Level;
import java.util.concurrent.locks.Lock;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Slows down a loop of tries that fail until an operator acts, and logs the reason once. A leader
 * initiator hides such errors, and tries the same lock object again every 50 ms.
 */
final class RefusalBackoff {
  private static final System.Logger LOG = System.getLogger("dlm.spring");
  private static final long FIRST_PAUSE = SECONDS.toNanos(1);
  private static final long LONGEST_PAUSE = SECONDS.toNanos(10);

  private record Refusal(DlmException error, long time, long pause) {}

  private final Lock lock;
  private final LongSupplier clock;
  private volatile @Nullable Refusal latest;

  RefusalBackoff(Lock lock, LongSupplier clock) {
    this.lock = lock;
    this.clock = clock;
  }

  /** Tries the lock after the pause. If the wait ends first, it repeats the latest error. */
  boolean tryLock(long waitNanos) throws InterruptedException {
    long left = awaitPause(Math.max(0, waitNanos));
    try {
      boolean acquired = lock.tryLock(left, NANOSECONDS);
      latest = null;
      return acquired;
    } catch (AccessDeniedException
        | ClusterMismatchException
        | InvalidArgumentException
        | ServerTooOldException
        | TlsException e) {
      onRefused(e);
      throw e;
    }
  }

  /** Returns what is left of the wait. */
  private long awaitPause(long wait) throws InterruptedException {
    Refusal refusal = latest;
    if (refusal == null) {
      return wait;
    }
    long rest = Math.max(0, refusal.pause - (clock.getAsLong() - refusal.time));
    NANOSECONDS.sleep(Math.min(rest, wait));
    if (rest > wait) {
      throw refusal.error;
    }
    return wait - rest;
  }

  private synchronized void onRefused(DlmException error) {
    Refusal previous = latest;
    long pause;
    if (previous == null) {
      pause = 0; // one error is no loop yet, and its caller may report it
    } else if (previous.pause == 0) {
      pause = FIRST_PAUSE;
      LOG.log(Level.WARNING, "cannot acquire " + lock + ", and will retry less often: " + error);
    } else {
      pause = Math.min(2 * previous.pause, LONGEST_PAUSE);
    }
    latest = new Refusal(error, clock.getAsLong(), pause);
  }
}
