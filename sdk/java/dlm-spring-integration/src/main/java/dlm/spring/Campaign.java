package dlm.spring;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import dlm.client.FencedLock;
import dlm.client.LockLostException;
import dlm.client.Loss;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.springframework.integration.leader.Candidate;

/** The thread of a {@link DlmLeaderInitiator}, from one start to the next stop. */
final class Campaign {
  private static final System.Logger LOG = System.getLogger("dlm.spring");

  /** Keeps a candidate that always yields from locking in a tight loop. */
  private static final Duration PAUSE_AFTER_TERM = Duration.ofMillis(50);

  private static final Duration PAUSE_AFTER_FAILURE = Duration.ofSeconds(1);

  private final FencedLock lock;
  private final Candidate candidate;
  private final String role;
  private final LeaderEvents events;

  private volatile boolean stopped;
  private volatile @Nullable Term latestTerm;

  /** The campaign's thread, while it runs no term. A stop may then interrupt it. */
  private @Nullable Thread waiter;

  /** Whether the latest acquire has failed, so that an outage is logged only once. */
  private boolean failing;

  Campaign(FencedLock lock, Candidate candidate, LeaderEvents events) {
    this.lock = lock;
    this.candidate = candidate;
    this.events = events;
    role = candidate.getRole();
  }

  /**
   * Starts the thread, and returns its end. It first waits for the previous campaign, because a
   * lost lock would not keep {@code onGranted} from running beside that one's {@code onRevoked}.
   */
  CompletableFuture<Void> startAfter(CompletableFuture<Void> previous) {
    CompletableFuture<Void> ended = new CompletableFuture<>();
    Runnable task =
        () -> {
          try {
            previous.join();
            run();
          } finally {
            ended.complete(null);
          }
        };
    // No daemon, so that the JVM does not exit under a leader.
    Thread.ofPlatform().name("dlm-leader-" + role).daemon(false).start(task);
    return ended;
  }

  @Nullable Term latestTerm() {
    return latestTerm;
  }

  synchronized void stop() {
    stopped = true;
    if (waiter != null) {
      waiter.interrupt();
    } else if (latestTerm != null) {
      latestTerm.yield();
    }
  }

  private void run() {
    Duration pause = Duration.ZERO;
    while (beginWait()) {
      boolean succeeded = acquireAfter(pause) && lead();
      pause = succeeded ? PAUSE_AFTER_TERM : PAUSE_AFTER_FAILURE;
    }
  }

  private synchronized boolean beginWait() {
    waiter = Thread.currentThread();
    return !stopped;
  }

  private boolean acquireAfter(Duration pause) {
    try {
      Thread.sleep(pause);
      boolean acquired = acquire();
      failing = false;
      return acquired;
    } catch (InterruptedException e) {
      return false;
    } catch (RuntimeException | Error e) {
      if (e instanceof LockLostException lost && lost.loss().cause() == Loss.Cause.CLIENT_CLOSED) {
        stopped = true;
      } else if (!failing) {
        LOG.log(Level.WARNING, "cannot campaign for \"" + role + "\", and will retry: " + e);
      }
      failing = true;
      return false;
    }
  }

  /** Uses the timed {@code tryLock}, which backs off after refusals that only an operator cures. */
  private boolean acquire() throws InterruptedException {
    if (events.includesFailures()) {
      if (lock.tryLock(0, NANOSECONDS)) {
        return true;
      }
      events.failedToAcquire(role);
    }
    return !stopped
        && lock.tryLock(Long.MAX_VALUE, NANOSECONDS); // a listener may eat the interrupt
  }

  /** Runs a term under the lock, and unlocks. Returns false if {@code onGranted} has failed. */
  private boolean lead() {
    try {
      Term term = new Term(role, lock.hold());
      if (!beginTerm(term)) {
        return true;
      }
      boolean granted = grant(term);
      term.awaitEnd();
      revoke(term);
      return granted;
    } finally {
      unlock();
    }
  }

  private synchronized boolean beginTerm(Term term) {
    waiter = null;
    latestTerm = term;
    return !stopped && term.isLeader();
  }

  private boolean grant(Term term) {
    try {
      lock.hold().onLost(_ -> term.yield());
      candidate.onGranted(term);
      if (term.isLeader()) { // a listener would start work that nothing protects
        events.granted(term, role);
      }
      return true;
    } catch (Throwable e) { // Kotlin can throw any checked exception
      boolean expected = e instanceof InterruptedException && !term.isLeader();
      if (!expected) {
        LOG.log(Level.WARNING, "onGranted has failed, so this copy yields \"" + role + "\"", e);
      }
      term.yield();
      return expected;
    }
  }

  private void revoke(Term term) {
    try {
      candidate.onRevoked(term);
    } catch (Throwable e) {
      LOG.log(Level.WARNING, "onRevoked has failed for \"" + role + "\"", e);
    }
    events.revoked(term, role);
  }

  private void unlock() {
    try {
      lock.unlock();
    } catch (RuntimeException | Error e) {
      LOG.log(Level.WARNING, "the term of \"" + role + "\" has ended: " + e.getMessage());
    }
  }
}
