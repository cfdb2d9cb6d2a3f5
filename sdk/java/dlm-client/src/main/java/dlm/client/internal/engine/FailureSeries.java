package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The consecutive failures of one seat's work. A clean return ends them. So does a run that lasts a
 * TTL, and longer than the work can take to fail: a connection pool may need 30 s for that.
 */
final class FailureSeries {
  /** More would overflow, and no TTL needs more. */
  private static final int MAX_DOUBLINGS = 30;

  /** Covers the two minutes after which Linux gives up connecting. */
  private static final long SLOWEST_FAILURE = 150 * SECOND;

  private final long ttl;
  private long started;
  private long lasted;
  private long count;
  private long first;
  private long last;
  private @Nullable Throwable lastError;

  /** When the present run will have ended the series. */
  private long endsAt = FOREVER;

  FailureSeries(long ttl) {
    this.ttl = ttl;
  }

  void onRun(long now) {
    started = now;
    endsAt = now + Math.max(ttl, Math.min(2 * lasted, SLOWEST_FAILURE));
  }

  /** Returns the pause before the next run. */
  long onReturned(@Nullable Throwable failure, long now) {
    count = failure == null ? 0 : count(now) + 1;
    endsAt = FOREVER;
    if (failure == null) {
      return FleetPlan.PAUSE;
    }
    if (count == 1) {
      first = now;
    }
    last = now;
    lasted = now - started;
    lastError = failure;
    return Math.min(FleetPlan.PAUSE << Math.min(count - 1, MAX_DOUBLINGS), ttl / 4);
  }

  long count(long now) {
    return now >= endsAt ? 0 : count;
  }

  boolean spansTtl(long now) {
    return count(now) > 2 && last - first >= ttl;
  }

  boolean hasFailedSince(long time) {
    return count > 0 && last >= time;
  }

  Optional<Throwable> lastError() {
    return Optional.ofNullable(lastError);
  }
}
