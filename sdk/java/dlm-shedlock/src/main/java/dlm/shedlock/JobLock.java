package dlm.shedlock;

import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.Loss;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;

/**
 * ShedLock's handle of a hold. Any thread may use it, once. Unlike with {@code AbstractSimpleLock},
 * a failed extension does not count, because ShedLock unlocks the same handle afterwards.
 */
final class JobLock implements SimpleLock {
  private static final System.Logger LOG = System.getLogger("dlm.shedlock");
  private static final Duration SHORTEST_LIMIT = Duration.ofMillis(1);

  private final Hold hold;
  private final Extender extender;

  /** No later than the grant, so the hold's age is never underestimated. */
  private final long requestedAt;

  private final Duration minimum;
  private final Runnable onUnlock;
  private final AtomicBoolean used = new AtomicBoolean();

  JobLock(Hold hold, Extender extender, long requestedAt, Duration minimum, Runnable onUnlock) {
    this.hold = hold;
    this.extender = extender;
    this.requestedAt = requestedAt;
    this.minimum = minimum;
    this.onUnlock = onUnlock;
  }

  static Duration holdLimit(LockConfiguration job) {
    Duration limit = job.getLockAtMostFor();
    return limit.compareTo(SHORTEST_LIMIT) < 0 ? SHORTEST_LIMIT : limit;
  }

  /** Converts {@code lockAtLeastFor}, which counts from now, to a time from the grant. */
  static Duration minimum(LockConfiguration job, long ageNanos) {
    Duration time = job.getLockAtLeastFor();
    return time.compareTo(Duration.ZERO) > 0 ? time.plusNanos(ageNanos) : Duration.ZERO;
  }

  @Override
  public void unlock() {
    use();
    onUnlock.run();
    try {
      hold.release(minimum);
    } catch (LockLostException e) {
      // An exception would replace the job's own result.
      warnOf(e.loss());
    }
  }

  @Override
  public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
    LockConfiguration job =
        new LockConfiguration(Instant.now(), hold.name(), lockAtMostFor, lockAtLeastFor);
    Duration newMinimum = minimum(job, System.nanoTime() - requestedAt);
    use();
    boolean extended = false;
    try {
      extended = extender.extend(holdLimit(job));
    } finally {
      used.set(extended);
    }
    return extended
        ? Optional.of(new JobLock(hold, extender, requestedAt, newMinimum, onUnlock))
        : Optional.empty();
  }

  private void warnOf(Loss loss) {
    if (loss.cause() == Loss.Cause.CLIENT_CLOSED) {
      return; // the job has kept its lock, and the client logs any later loss itself
    }
    String message = "a job has ended after it " + loss.message();
    if (loss.cause() == Loss.Cause.LEASE_EXPIRED || loss.cause() == Loss.Cause.SESSION_EXPIRED) {
      message += "; the lock stays taken for its lockAtMostFor, unless you run: " + revocation();
    }
    LOG.log(Level.WARNING, message);
  }

  /** Has the token, so that it cannot stop a later run of the job. */
  private String revocation() {
    String quotedName = "'" + hold.name().replace("'", "'\\''") + "'";
    return "dlm revoke --now --token " + hold.token() + " -- " + quotedName;
  }

  private void use() {
    if (used.getAndSet(true)) {
      throw new IllegalStateException(
          "the lock \"" + hold.name() + "\" was already unlocked or extended");
    }
  }
}
