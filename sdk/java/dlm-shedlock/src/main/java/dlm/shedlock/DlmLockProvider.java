package dlm.shedlock;

import static java.util.Objects.requireNonNull;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.LockRequest;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;

/**
 * Provides the locks of {@code @SchedulerLock}.
 *
 * <p>ShedLock cannot stop a job. So one that is killed or loses its session keeps others out for
 * its original {@code lockAtMostFor}, even if it finishes sooner. Time added by {@link
 * SimpleLock#extend} is protected only while the client's session lives.
 *
 * <p>{@code lockAtMostFor} may be up to 365 days, and {@code lockAtLeastFor} may equal it. The
 * servers do not count their own downtime, so it lengthens both. A {@code lockAtLeastFor} just
 * below the job's period can then skip a run.
 *
 * <p>An extension counts both times anew. In the last tenth of {@code lockAtMostFor} it fails, and
 * the lock then stays taken for the original time even if the job ends. Create a {@code
 * KeepAliveLockProvider} in your own bean, from the starter's client. Do not make its executor a
 * bean, because Spring might shut that down before the job ends.
 */
public final class DlmLockProvider implements ExtensibleLockProvider {
  /** Chooses the TTL for a job with this hold limit, and tries its lock. */
  private interface Acquirer {
    Optional<Hold> tryAcquire(LockRequest request, Duration limit);
  }

  private final Dlm dlm;
  private final String namespace;
  private final Acquirer acquirer;

  /** By thread, so that a job that overruns never sees its successor's token. */
  @SuppressWarnings("ThreadLocalUsage") // providers may have jobs of the same name
  private final ThreadLocal<Map<String, Hold>> running =
      ThreadLocal.withInitial(ConcurrentHashMap::new);

  private DlmLockProvider(Dlm dlm, String namespace, Acquirer acquirer) {
    if (namespace.isEmpty()) {
      throw new IllegalArgumentException("the namespace is empty");
    }
    this.dlm = requireNonNull(dlm);
    this.namespace = namespace;
    this.acquirer = acquirer;
  }

  /**
   * Creates a provider of locks named {@code NAMESPACE/JOB}. A job survives an outage of a third of
   * its {@code lockAtMostFor}, at most half an hour. An extension waits for the end of the outage.
   *
   * <p>The TTL is {@code lockAtMostFor}, rounded up to 30 seconds or to 2, 10, 30 or at most 60
   * minutes. The cluster's limits apply as in {@link LockRequest#preferTtl}, so a lower {@code
   * max-ttl} covers only a shorter outage.
   */
  public static DlmLockProvider create(Dlm dlm, String namespace) {
    return new DlmLockProvider(dlm, namespace, JobTtl::tryAcquire);
  }

  /**
   * Like {@link #create(Dlm, String)}, with exactly this TTL for all jobs. It covers an outage of
   * half its length.
   */
  public static DlmLockProvider create(Dlm dlm, String namespace, Duration ttl) {
    if (ttl.isZero() || ttl.isNegative()) {
      throw new IllegalArgumentException("the TTL must be positive, got " + ttl);
    }
    return new DlmLockProvider(dlm, namespace, (request, limit) -> request.ttl(ttl).tryAcquire());
  }

  /**
   * Takes a job's lock if it is free.
   *
   * @throws dlm.client.DlmException if no server answers within 5 seconds, or the cluster refuses
   *     the request
   */
  @Override
  public Optional<SimpleLock> lock(LockConfiguration job) {
    Duration limit = JobLock.holdLimit(job);
    long requestedAt = System.nanoTime();
    LockRequest request =
        dlm.lock(namespace + "/" + job.getName())
            .holdLimit(limit)
            .holdAtLeast(limit)
            .keepWhenLost();
    Optional<Hold> granted = acquirer.tryAcquire(request, limit);
    if (granted.isEmpty()) {
      return Optional.empty();
    }
    Hold hold = granted.get();
    Map<String, Hold> holds = running.get();
    holds.put(job.getName(), hold);
    Runnable onUnlock = () -> holds.remove(job.getName(), hold);
    Extender extender = new Extender(hold, limit);
    return Optional.of(new JobLock(hold, extender, requestedAt, JobLock.minimum(job, 0), onUnlock));
  }

  /**
   * Returns the hold of a job that runs in this thread, for its fencing token and its loss. Leave
   * its extension and release to ShedLock.
   *
   * @param job the name in {@code @SchedulerLock}
   * @throws IllegalStateException if this thread has not taken the job's lock
   */
  public Hold hold(String job) {
    Hold hold = running.get().get(job);
    if (hold == null) {
      throw new IllegalStateException(
          "this thread does not run under the @SchedulerLock \"" + job + "\"");
    }
    return hold;
  }
}
