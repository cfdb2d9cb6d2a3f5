package dlm.client.internal.engine;

/**
 * The TTL that an acquire asks for. Acquires share a session if theirs are equal.
 *
 * @param nanos 0 for the cluster's default
 * @param negotiable whether it is raised to the cluster's default, and lowered to its maximum
 */
public record Ttl(long nanos, boolean negotiable) {}
