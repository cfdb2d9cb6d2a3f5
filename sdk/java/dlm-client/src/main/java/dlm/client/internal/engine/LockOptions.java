package dlm.client.internal.engine;

import dlm.v1.Dlm.Acquire;

/**
 * What an acquire asks for.
 *
 * @param acquire the message, without a wait
 */
public record LockOptions(Acquire acquire, Ttl ttl, boolean stopEarly, boolean keepWhenLost) {
  /** Asks for exactly this TTL, or with 0 for the cluster's default. */
  public LockOptions(Acquire acquire, long ttl, boolean stopEarly, boolean keepWhenLost) {
    this(acquire, new Ttl(ttl, false), stopEarly, keepWhenLost);
  }

  public String name() {
    return acquire.getLock();
  }

  public String selector() {
    return acquire.getSelector();
  }

  Demand demand() {
    return new Demand(selector(), Math.max(1, acquire.getWeight()));
  }

  /** Callers with different demands must not wait behind each other in the client (R18). */
  record Demand(String selector, long weight) {}
}
