package dlm.client;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;

/**
 * The options of {@link Dlm#divide} and {@link Dlm#dividePool}. Start from {@link #DEFAULTS}.
 *
 * @param ttl the {@link LockRequest#ttl} of the worker's holds, or empty for the cluster's
 * @param grace how long work may go on after a planned stop, before it is aborted. It may be zero
 */
public record WorkerOptions(Optional<Duration> ttl, Duration grace) {
  /** The cluster's TTL, and a grace of 5 seconds. */
  public static final WorkerOptions DEFAULTS =
      new WorkerOptions(Optional.empty(), Duration.ofSeconds(5));

  /** Rejects null. The call checks the ranges. */
  public WorkerOptions {
    requireNonNull(ttl, "ttl");
    requireNonNull(grace, "grace");
  }

  /** Returns a copy with this TTL. */
  public WorkerOptions withTtl(Duration ttl) {
    return new WorkerOptions(Optional.of(ttl), grace);
  }

  /** Returns a copy with this grace. */
  public WorkerOptions withGrace(Duration grace) {
    return new WorkerOptions(ttl, grace);
  }
}
