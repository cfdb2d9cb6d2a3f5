package dlm.shedlock;

import dlm.client.Hold;
import dlm.client.LockRequest;
import java.time.Duration;
import java.util.List;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeSet;

/**
 * Chooses a job's TTL from its {@code lockAtMostFor}.
 *
 * <p>A client trusts 89% of a lease, and renews it after 33%. So a session survives an outage of
 * 56% of its TTL, including the time to reconnect: more than a third of {@code lockAtMostFor}, or
 * 33 minutes with the longest step.
 */
final class JobTtl {
  /** Few, because each TTL in use costs a session. */
  private static final NavigableSet<Duration> STEPS =
      new TreeSet<>(
          List.of(
              Duration.ofSeconds(30),
              Duration.ofMinutes(2),
              Duration.ofMinutes(10),
              Duration.ofMinutes(30),
              Duration.ofHours(1)));

  private JobTtl() {}

  static Optional<Hold> tryAcquire(LockRequest request, Duration lockAtMostFor) {
    Duration ttl = Objects.requireNonNullElse(STEPS.ceiling(lockAtMostFor), STEPS.last());
    return request.preferTtl(ttl).tryAcquire();
  }
}
