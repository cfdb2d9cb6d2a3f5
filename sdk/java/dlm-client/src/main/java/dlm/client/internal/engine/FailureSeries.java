package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The consecutive failures of one seat's work. A clean return ends them, or a run of a TTL. */
final class FailureSeries {
  /** More would overflow, and no TTL needs more. */
  private static final int MAX_DOUBLINGS = 30;

  private final long ttl;
  private long count;
  private long first;
  private long last;
  private @Nullable Throwable lastError;

  /** When the present run will have lasted a TTL. */
  private long endsAt = FOREVER;

  FailureSeries(long ttl) {
    this.ttl = ttl;
  }

  void onRun(long now) {
    endsAt = now + ttl;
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
    lastError = failure;
    return Math.min(FleetPlan.PAUSE << Math.min(count - 1, MAX_DOUBLINGS), ttl / 4);
  }

  long count(long now) {
    return now >= endsAt ? 0 : count;
  }

  boolean spansTtl(long now) {
    return count(now) > 0 && last - first >= ttl;
  }

  boolean hasFailedSince(long time) {
    return count > 0 && last >= time;
  }

  Optional<Throwable> lastError() {
    return Optional.ofNullable(lastError);
  }
}
