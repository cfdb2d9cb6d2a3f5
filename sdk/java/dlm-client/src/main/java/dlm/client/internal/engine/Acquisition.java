package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.DlmException;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One call that acquires. It makes a new {@link Attempt} if it loses its session or its place. */
final class Acquisition {
  /** How long after the end of its wait a call still expects the server's verdict. */
  private static final long GRACE = 5 * SECOND;

  final LockOptions options;
  private final Engine engine;
  private final Consumer<String> refusal;
  private final CompletableFuture<Optional<Grant>> result;
  private final long waitEnd;
  private final Timers.Timer deadline;
  private final Timers.Timer pause;
  private @Nullable Attempt attempt;
  private int pauses;

  /** When the cluster first denied the call to an expired token. */
  private long deniedAt = FOREVER;

  Acquisition(
      Engine engine,
      LockOptions options,
      long wait,
      Consumer<String> refusal,
      CompletableFuture<Optional<Grant>> result) {
    this.refusal = refusal;
    this.engine = engine;
    this.options = options;
    this.result = result;
    waitEnd = engine.now() + wait;
    deadline = engine.timers.createTimeout(this::onDeadline);
    pause = engine.timers.create(this::start);
  }

  void start() {
    leave();
    engine.sessions.enqueue(this);
    setDeadline();
  }

  private void setDeadline() {
    long end = engine.now() < waitEnd ? waitEnd : waitEnd + GRACE;
    deadline.at(Math.min(end, engine.now() + engine.retryFor));
  }

  void sendIn(Session session) {
    Acquire acquire = options.acquire();
    if (waitEnd < FOREVER) {
      acquire = acquire.toBuilder().setWaitNanos(Math.max(0, waitEnd - engine.now())).build();
    }
    attempt = new Attempt(engine, session, this, acquire);
  }

  boolean isTry() {
    return engine.now() >= waitEnd;
  }

  boolean isQueued() {
    return attempt != null && attempt.isQueued();
  }

  boolean isRenewalOverdue() {
    return attempt != null && attempt.isRenewalOverdue();
  }

  private void onDeadline() {
    boolean waitsForRoom =
        attempt == null && engine.router.isHealthy() && engine.sessions.hasLive(options.ttl());
    long overdue = engine.now() - waitEnd;
    if (overdue >= 0 && overdue < GRACE) {
      if (attempt == null && !pause.isSet()) {
        engine.sessions.enqueue(this); // now as a try: only the cluster can say that a lock is busy
      }
      deadline.at(waitEnd + GRACE);
    } else if (overdue < 0 && (waitsForRoom || isQueued())) {
      setDeadline();
    } else {
      fail(attempt != null ? attempt.timeout() : engine.sessions.openTimeout(options.ttl()));
    }
  }

  /** Hands a grant to the caller, and returns false if that has just given up. */
  boolean deliver(Grant grant) {
    end();
    return result.complete(Optional.of(grant));
  }

  void onFailure(Answer answer) {
    switch (answer.getReason()) {
      case REASON_NOT_ACQUIRED, REASON_WAIT_TIMEOUT -> onBusy(answer);
      case REASON_ALREADY_HELD, REASON_ALREADY_WAITING -> waitForOwnRelease(answer);
      default -> {
        deniedAt = Math.min(deniedAt, engine.now());
        if (engine.awaitsNewToken(answer.getReason(), answer.getLimit(), deniedAt)) {
          leave();
          pause.after(Engine.TOKEN_WAIT);
        } else {
          fail(engine.failure(answer.getReason(), answer.getLimit(), answer.getDetail()));
        }
      }
    }
  }

  private void waitForOwnRelease(Answer answer) {
    if (isTry()) {
      onBusy(answer);
      return;
    }
    leave();
    engine.sessions.park(this);
    pause.at(Math.min(waitEnd, engine.now() + engine.backoff(SECOND, pauses++, 10 * SECOND)));
  }

  private void onBusy(Answer answer) {
    end();
    refusal.accept(answer.getDetail());
    result.complete(Optional.empty());
  }

  void fail(DlmException failure) {
    end();
    result.completeExceptionally(failure);
  }

  @SuppressWarnings("CollectionUndefinedEquality") // identity is meant
  void end() {
    leave();
    engine.acquisitions.remove(result);
  }

  private void leave() {
    deadline.cancel();
    pause.cancel();
    engine.sessions.remove(this);
    if (attempt != null) {
      attempt.withdraw();
    }
    attempt = null;
  }
}
