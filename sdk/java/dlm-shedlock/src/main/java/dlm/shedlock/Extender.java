package dlm.shedlock;

import dlm.client.DlmException;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.UnavailableException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Semaphore;

/**
 * Extends a job's hold, one call at a time. It can outlast the client's {@code retryFor}, because
 * ShedLock takes a failed extension as final.
 */
final class Extender {
  /** Keeps a client that fails at once from being called in a busy loop. */
  private static final long PAUSE_MILLIS = 100;

  private final Hold hold;

  // The hold limit in force. The hold cannot tell, because a closed client counts it as lost.
  private Duration limit;
  private long confirmedAt = System.nanoTime();

  Extender(Hold hold, Duration limit) {
    this.hold = hold;
    this.limit = limit;
  }

  /** Returns false if the hold is lost, or if no server has answered in time. */
  boolean extend(Duration newLimit) {
    do {
      try {
        request(newLimit);
        limit = newLimit;
        confirmedAt = System.nanoTime();
        return true;
      } catch (LockLostException e) {
        return false;
      } catch (UnavailableException e) {
        // The client has stopped sending this request, so only a new one can succeed.
      }
    } while (!limitHasPassed() && pause());
    return false;
  }

  private void request(Duration newLimit) {
    CompletableFuture<Void> extension = hold.extendAsync(newLimit);
    // In a fork-join pool, the future's own wait would run other tasks under this job's lock.
    Semaphore done = new Semaphore(0);
    var _ = extension.whenComplete((_, _) -> done.release());
    done.acquireUninterruptibly();
    try {
      extension.join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof DlmException cause ? cause : e;
    }
  }

  private boolean limitHasPassed() {
    return Duration.ofNanos(System.nanoTime() - confirmedAt).compareTo(limit) >= 0;
  }

  /** Returns false if the thread is interrupted. */
  private static boolean pause() {
    try {
      Thread.sleep(PAUSE_MILLIS);
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
