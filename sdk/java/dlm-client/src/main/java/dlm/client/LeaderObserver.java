package dlm.client;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Follows an election, for one consumer. It uses no resources between calls. A slow consumer may
 * skip leaders, but always gets the latest.
 */
public interface LeaderObserver {
  /**
   * Returns the current leader at first, and afterwards waits for a change. The result is empty
   * while nobody leads.
   *
   * @throws UnavailableException if the leader could not be confirmed in time. Treat it as unknown;
   *     the next call returns the current one.
   */
  Optional<Leader> next() throws InterruptedException;

  /** Like {@link #next}, without blocking. Cancelling the future ends the wait. */
  CompletableFuture<Optional<Leader>> nextAsync();
}
