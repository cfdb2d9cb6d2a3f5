package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;

/**
 * A hold limit in cluster time. Each renewal converts it again, because the local clock may have
 * missed a pause (R17).
 */
final class LimitDeadline {
  private final Engine engine;
  private final long ttl;
  private Sample sample;
  private long deadline = FOREVER;
  private long end = FOREVER;

  LimitDeadline(Engine engine, long ttl, Sample first) {
    this.engine = engine;
    this.ttl = ttl;
    sample = first;
  }

  long end() {
    return end;
  }

  /** Takes the deadline of one of the grant's locks, or 0 if that has none. */
  void lowerTo(long other) {
    if (other != 0 && other < deadline) {
      deadline = other;
      tighten();
    }
  }

  /** Applies a lower deadline or a higher drift bound. */
  void tighten() {
    end = Math.min(end, from(sample.sent()));
  }

  void recount(Sample newer) {
    if (newer.sent() <= sample.sent()) {
      return;
    }
    // A slow renewal must not cost the hold, so the earlier count stands for as long as its lease.
    long earlier = Math.min(end, sample.sent() + engine.localDuration(ttl));
    sample = newer;
    end = Math.min(Math.max(from(newer.sent()), earlier), from(newer.arrived()));
  }

  private long from(long time) {
    return deadline == FOREVER ? FOREVER : time + engine.localDuration(deadline - sample.stamp());
  }
}
