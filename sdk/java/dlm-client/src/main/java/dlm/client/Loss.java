package dlm.client;

import java.io.Serializable;

/**
 * Why the work under a hold must stop.
 *
 * @param cause the kind of loss
 * @param message a description for people, whose wording may change
 */
public record Loss(Cause cause, String message) implements Serializable {
  /** The kinds of loss. */
  public enum Cause {
    /** No renewal was answered in time. */
    LEASE_EXPIRED,
    /** The cluster has let the session expire. */
    SESSION_EXPIRED,
    /** The cluster no longer has the session, for example after a restore. */
    SESSION_ENDED,
    /** An operator has revoked the session. */
    SESSION_REVOKED,
    /** An operator has revoked the hold. */
    LOCK_REVOKED,
    /** The hold limit has passed, or is about to. */
    HOLD_LIMIT,
    /** The cluster has rejected the fencing token. */
    STALE_TOKEN,
    /** The client was closed. The lock stays taken until it is released. */
    CLIENT_CLOSED
  }
}
