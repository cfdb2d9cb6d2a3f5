package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.v1.Dlm.ClientFrame;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Set;

/** Gathers whatever is ready into frames, and estimates how long an answer takes. */
final class Outbox {
  /** Well below the size from which a server charges a frame to its memory budgets. */
  private static final int FRAME_BYTES = 8 << 10;

  private final Engine engine;
  private final Set<Exchange> urgent = new LinkedHashSet<>();
  private final Set<Exchange> ordinary = new LinkedHashSet<>();
  private long latency;

  Outbox(Engine engine) {
    this.engine = engine;
  }

  void add(Exchange exchange) {
    (exchange.isUrgent() ? urgent : ordinary).add(exchange);
  }

  void remove(Exchange exchange) {
    (exchange.isUrgent() ? urgent : ordinary).remove(exchange);
  }

  void measure(long elapsed) {
    latency = Math.max(elapsed, latency - latency / 4);
  }

  /**
   * Returns how long to wait for an answer: longer on a slow cluster, but a fraction of each lease.
   */
  long patience() {
    long ttl = engine.sessions.shortestTtl();
    long least = Math.min(SECOND, ttl / 8);
    long most = Math.min(5 * SECOND, ttl / 5);
    return Math.max(least, Math.min(2 * latency, most));
  }

  void flush(Dial link) {
    flush(link, urgent);
    flush(link, ordinary);
  }

  private void flush(Dial link, Set<Exchange> ready) {
    if (ready.isEmpty()) {
      return;
    }
    engine.router.onSent();
    Iterator<Exchange> next = ready.iterator();
    while (next.hasNext() && engine.effects.hasRoom(link)) {
      ClientFrame.Builder frame = ClientFrame.newBuilder();
      int bytes = 0;
      while (next.hasNext() && bytes < FRAME_BYTES) {
        Exchange exchange = next.next();
        next.remove();
        bytes += exchange.addTo(frame);
        exchange.onSent();
      }
      engine.effects.send(link, frame.build());
    }
  }
}
