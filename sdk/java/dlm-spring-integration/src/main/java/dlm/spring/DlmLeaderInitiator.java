package dlm.spring;

import static java.util.Objects.requireNonNull;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.ApplicationEventPublisherAware;
import org.springframework.context.SmartLifecycle;
import org.springframework.integration.leader.Candidate;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.leader.event.DefaultLeaderEventPublisher;
import org.springframework.integration.leader.event.LeaderEventPublisher;

/**
 * Elects one leader among the copies of an application, and keeps its lock until the leader has
 * stopped working. It replaces Spring Integration's {@code LockRegistryLeaderInitiator}, which
 * unlocks first. Both take {@code registry.obtain(role)}, so they exclude each other.
 *
 * <p>One thread runs each term:
 *
 * <ol>
 *   <li>It waits for the lock, calls {@link Candidate#onGranted}, and publishes {@code
 *       OnGrantedEvent}. There, {@code registry.obtain(role).hold()} has the fencing token.
 *   <li>The term ends at a loss, a {@link Context#yield}, a stop, or an exception from {@code
 *       onGranted}. {@link Context#isLeader} is then false, and the thread is interrupted if it is
 *       still in the first step.
 *   <li>It calls {@link Candidate#onRevoked}, which <b>must wait for the leader's work</b>, and
 *       publishes {@code OnRevokedEvent}. It is never interrupted there.
 *   <li>It unlocks, even after an exception, and waits for the lock again unless it was stopped.
 * </ol>
 *
 * <p>A loss is reported a quarter of the TTL, at most 10 seconds, before the lease expires. Work
 * that needs longer to stop can overlap with the successor's.
 *
 * <p>A shutdown waits for {@code onRevoked} for {@code
 * spring.lifecycle.timeout-per-shutdown-phase}. After that the client closes, and the lock expires
 * with its TTL.
 */
public final class DlmLeaderInitiator
    implements SmartLifecycle, DisposableBean, ApplicationEventPublisherAware {
  private final DlmLockRegistry registry;
  private final Candidate candidate;
  private final DefaultLeaderEventPublisher contextEvents = new DefaultLeaderEventPublisher();
  private final Context context = new CurrentTerm();

  private volatile LeaderEventPublisher events = contextEvents;
  private volatile boolean publishFailedEvents;
  private volatile boolean autoStartup = true;
  private volatile int phase = Integer.MAX_VALUE - 1000;

  /** Null unless this bean is running. */
  private volatile @Nullable Campaign campaign;

  /** Completes when the latest campaign has unlocked. */
  private CompletableFuture<Void> ended = CompletableFuture.completedFuture(null);

  /** Creates an initiator for the role {@code leader}, which only publishes events. */
  public DlmLeaderInitiator(DlmLockRegistry registry) {
    this(registry, new DefaultCandidate());
  }

  /** Creates an initiator that takes the registry's lock for the candidate's role. */
  public DlmLeaderInitiator(DlmLockRegistry registry, Candidate candidate) {
    this.registry = requireNonNull(registry, "registry");
    this.candidate = requireNonNull(candidate, "candidate");
  }

  /** Returns a context that follows all terms. The candidate's context covers only its own. */
  public Context getContext() {
    return context;
  }

  @Override
  public void setApplicationEventPublisher(ApplicationEventPublisher publisher) {
    contextEvents.setApplicationEventPublisher(publisher);
  }

  /** Sends the events there, instead of to the application context, from the next start on. */
  public void setLeaderEventPublisher(LeaderEventPublisher publisher) {
    events = requireNonNull(publisher, "publisher");
  }

  /**
   * Sets whether to publish {@code OnFailedToAcquireMutexEvent}, once before each wait for a busy
   * lock. Default: false.
   */
  public void setPublishFailedEvents(boolean publishFailedEvents) {
    this.publishFailedEvents = publishFailedEvents;
  }

  /** Sets whether the application context starts this bean. Default: true. */
  public void setAutoStartup(boolean autoStartup) {
    this.autoStartup = autoStartup;
  }

  @Override
  public boolean isAutoStartup() {
    return autoStartup;
  }

  /** Sets the lifecycle phase. By default it is late, so that the leader stops early. */
  public void setPhase(int phase) {
    this.phase = phase;
  }

  @Override
  public int getPhase() {
    return phase;
  }

  @Override
  public synchronized void start() {
    if (campaign != null) {
      return;
    }
    Campaign next =
        new Campaign(
            registry.obtain(candidate.getRole()),
            candidate,
            new LeaderEvents(this, events, publishFailedEvents));
    campaign = next;
    ended = next.startAfter(ended);
  }

  /** Ends the term, and returns at once, so that the leader's own work can call it. */
  @Override
  public synchronized void stop() {
    Campaign current = campaign;
    campaign = null;
    if (current != null) {
      current.stop();
    }
  }

  /** Ends the term, and runs the callback after {@code onRevoked} and the unlock. */
  @Override
  public synchronized void stop(Runnable callback) {
    stop();
    var _ = ended.thenRun(callback);
  }

  @Override
  public boolean isRunning() {
    return campaign != null;
  }

  @Override
  public void destroy() {
    stop();
  }

  private final class CurrentTerm implements Context {
    private @Nullable Context term() {
      Campaign current = campaign;
      return current == null ? null : current.latestTerm();
    }

    @Override
    public boolean isLeader() {
      Context term = term();
      return term != null && term.isLeader();
    }

    @Override
    public void yield() {
      Context term = term();
      if (term != null) {
        term.yield();
      }
    }

    @Override
    public String getRole() {
      return candidate.getRole();
    }
  }
}
