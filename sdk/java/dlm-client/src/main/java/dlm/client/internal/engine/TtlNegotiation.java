package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.MILLISECOND;

import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;
import java.lang.System.Logger.Level;
import java.util.HashMap;
import java.util.Map;

/**
 * Fits a negotiable TTL to the cluster's limits. It learns them from the answers to Open, which
 * needs no permission: it asks for the default, then for the preferred TTL if that is longer, and
 * then for the maximum that a refusal names. Each new session starts over, as limits can change.
 */
final class TtlNegotiation {
  private final Effects effects;
  private final Map<Ttl, Long> nextOffers = new HashMap<>();
  private boolean warned;

  TtlNegotiation(Effects effects) {
    this.effects = effects;
  }

  /** Returns what the next Open asks for. */
  long takeOffer(Ttl ttl) {
    if (!ttl.negotiable()) {
      return ttl.nanos();
    }
    Long offer = nextOffers.remove(ttl);
    return offer == null ? 0 : offer;
  }

  /** Takes the answer to an Open, and returns whether another Open must replace it. */
  boolean continuesAfter(Ttl ttl, long offered, Answer answer) {
    if (!ttl.negotiable()) {
      return false;
    }
    if (Reasons.isOk(answer) && offered == 0 && answer.getTtlNanos() < ttl.nanos()) {
      nextOffers.put(ttl, ttl.nanos());
      return true;
    }
    long maximum = answer.getLimit();
    if (answer.getReason() == Reason.REASON_INVALID && maximum > 0 && maximum < offered) {
      nextOffers.put(ttl, maximum);
      warnOnce(ttl.nanos(), maximum);
      return true;
    }
    return false;
  }

  private void warnOnce(long preferred, long maximum) {
    if (!warned) {
      warned = true;
      effects.log(
          Level.WARNING,
          "the cluster's max-ttl lowers a TTL of %d ms to %d ms, so a shorter outage loses its locks"
              .formatted(preferred / MILLISECOND, maximum / MILLISECOND));
    }
  }
}
