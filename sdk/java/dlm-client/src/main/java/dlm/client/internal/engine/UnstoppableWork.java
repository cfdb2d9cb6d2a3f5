package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;

/**
 * How often a session retries for its holds with {@code keepWhenLost}. Their work goes on after a
 * loss, so a late extension means an overlap.
 */
final class UnstoppableWork {
  private static final long SHORTEST_PAUSE = 500 * MILLISECOND;

  // Since the session was last unused.
  private long shortestLimit = FOREVER;

  /** Takes an acquire or an extension, with its hold limit or 0. */
  void onRequest(LockOptions options, long limit) {
    if (options.keepWhenLost() && limit != 0) {
      shortestLimit = Math.min(shortestLimit, limit);
    }
  }

  void reset() {
    shortestLimit = FOREVER;
  }

  /**
   * Bounds the pause between dials, and between copies of an extension. One that is due at half of
   * the limit, and meets an outage of a third, has only a seventeenth left: three such pauses.
   */
  long longestPause() {
    return Math.max(SHORTEST_PAUSE, shortestLimit / 60);
  }
}
