package dlm.client.internal.engine;

import dlm.v1.Dlm.Acquire;

/**
 * What an acquire asks for.
 *
 * @param acquire the message, without a wait
 * @param ttl 0 for the cluster's default
 */
public record LockOptions(Acquire acquire, long ttl, boolean stopEarly, boolean keepWhenLost) {
  public String name() {
    return acquire.getLock();
  }
}
