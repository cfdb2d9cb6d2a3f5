package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.SECOND;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import dlm.client.DlmException;
import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Ending;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Release;
import dlm.v1.Dlm.Request;
import dlm.v1.Dlm.SetValue;
import dlm.v1.Dlm.SlotRange;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * One hold, of one or several locks, from its grant to the answer to its release.
 *
 * <p>Any thread may use the public fields, {@link #end} and {@link #lossAt}, so that a holder
 * learns of an expiry even if the engine does not run (R2).
 */
public final class Grant {
  private static final long RELEASE_WAIT = 5 * SECOND;

  public final LockOptions options;
  public final Map<String, Long> tokens;
  public final long token;
  public final long ttl;
  public final List<SlotRange> slots;
  public final SlotMarks marks = new SlotMarks();

  /** Completes with the first loss before the release. */
  public final CompletableFuture<Loss> lost = new CompletableFuture<>();

  final Session session;
  final HoldLimit limit;
  private final Engine engine;
  private final long stopTime;
  private final Writes writes;

  /** Ends a lost hold that is never released, or else the caller's wait for its release. */
  private final Timers.Timer timer;

  /** The first loss other than the client's close, even after the release. */
  private @Nullable Loss invalidated;

  /** A loss that became known after the work had ended, and that may have preceded its end. */
  private @Nullable Loss lateLoss;

  /** Decided when the work ends. */
  private @Nullable Ending ending;

  private @Nullable CompletableFuture<Void> releaseCall;
  private int unansweredReleases;
  private int acceptedReleases;

  Grant(
      Engine engine,
      Session session,
      LockOptions options,
      Map<String, Long> tokens,
      List<SlotRange> slots,
      LimitDeadline deadline) {
    this.engine = engine;
    this.session = session;
    this.options = options;
    this.tokens = tokens;
    this.slots = slots;
    token = requireNonNull(tokens.get(options.name()));
    ttl = session.ttl();
    stopTime = options.stopEarly() ? session.stopTime() : 0;
    limit = new HoldLimit(engine, this, deadline);
    writes = new Writes(engine, this);
    timer = engine.timers.create(this::onTimer);
    tokens.values().forEach(each -> session.grants.put(each, this));
    engine.unfinished.add(this);
  }

  /** Returns when the hold is lost unless it is renewed. */
  public long end() {
    return Math.min(session.leaseEnd() - stopTime, limit.end());
  }

  /** Returns why the hold cannot be relied on at a time, or null if it can. */
  public @Nullable Loss lossAt(long now) {
    // The engine records losses before it extends the lease, so read them in the opposite order.
    Loss expiry = expiryAt(now);
    return lost.isDone() ? lost.join() : expiry;
  }

  private @Nullable Loss expiryAt(long now) {
    if (now < end()) {
      return null;
    }
    return now >= limit.end()
        ? describe(Loss.Cause.HOLD_LIMIT, "")
        : describe(Loss.Cause.LEASE_EXPIRED, Session.NOT_RENEWED);
  }

  private Loss describe(Loss.Cause cause, String detail) {
    String kind = cause.name().toLowerCase(Locale.ROOT).replace('_', ' ');
    String message = "lost the lock \"" + options.name() + "\" (" + kind + ")";
    return new Loss(cause, detail.isEmpty() ? message : message + ": " + detail);
  }

  boolean isCurrent() {
    return invalidated == null;
  }

  void checkClock() {
    Loss expiry = expiryAt(engine.now());
    if (expiry != null) {
      lose(expiry);
    }
  }

  void onClientClosed() {
    if (ending == null) {
      lost.complete(describe(Loss.Cause.CLIENT_CLOSED, ""));
    }
  }

  /** Signals the loss, and makes every later call end at once, without a request. */
  void abort(String why) {
    Loss loss = describe(Loss.Cause.SESSION_ENDED, why);
    invalidated = loss;
    if (ending == null) {
      lost.complete(loss); // also finishes a completion that the error has interrupted
      ending = Ending.getDefaultInstance();
    }
    finishCall();
  }

  /** Takes the answer to a request with this hold's token, and returns whether it shows a loss. */
  boolean isLostBy(Answer answer) {
    Loss.Cause cause = Reasons.holdLoss(answer.getReason());
    if (cause != null) {
      onServerLoss(cause, answer.getDetail());
    }
    return cause != null;
  }

  void onServerLoss(Loss.Cause cause, String detail) {
    lose(cause, detail);
    if (cause == Loss.Cause.HOLD_LIMIT && tokens.size() == 1) {
      forfeit();
    }
  }

  void lose(Loss.Cause cause, String detail) {
    if (ending != null) {
      onLateLoss(cause, detail);
    }
    lose(describe(cause, detail));
  }

  /**
   * Takes a loss that the cluster reports after the work has ended. Only the cluster knows when it
   * happened, so it fails the release, unless the clock explains it as an expiry after the work.
   */
  void onLateLoss(Loss.Cause cause, String detail) {
    boolean mayOverlap =
        switch (cause) {
          case LOCK_REVOKED, SESSION_REVOKED -> true;
          case SESSION_EXPIRED, HOLD_LIMIT, STALE_TOKEN ->
              engine.now() < Math.min(session.leaseEnd(), limit.end());
          default -> false;
        };
    if (mayOverlap && lateLoss == null) {
      lateLoss = describe(cause, detail);
    }
  }

  /** Ends the hold here. The lock stays taken, so that the work has time to stop (R5). */
  public void lose(Loss loss) {
    if (invalidated != null) {
      return;
    }
    invalidated = loss;
    if (ending == null) {
      lost.complete(loss);
      engine.effects.log(Level.WARNING, loss.message());
      timer.after(session.ttl() + (loss.cause() == Loss.Cause.HOLD_LIMIT ? limit.margin() : 0));
    }
    limit.stop(() -> new LockLostException(loss));
    writes.failAll(() -> new LockLostException(loss));
  }

  public void extend(long nanos, CompletableFuture<Void> result) {
    boolean usable = outlivesClose() || admits(result);
    if (usable && !engine.failsInOutage(result)) {
      limit.extend(nanos, result);
    }
  }

  /** Work that cannot be stopped still needs its lock, and a closed client still renews it. */
  private boolean outlivesClose() {
    boolean closed = lost.isDone() && lost.join().cause() == Loss.Cause.CLIENT_CLOSED;
    return closed && options.keepWhenLost() && isCurrent() && ending == null;
  }

  /** Appends data to a file, or deletes the file if the data is null. The result is the offset. */
  public void write(
      String lock, String file, @Nullable ByteString data, CompletableFuture<Long> result) {
    if (admits(result) && !engine.failsInOutage(result)) {
      writes.add(lock, file, data, result);
    }
  }

  /**
   * Sets the value of the first lock. The result is false if the hold has ended. Concurrent calls
   * may take effect in any order.
   */
  public void setValue(String value, CompletableFuture<Boolean> result) {
    if (lost.isDone() || ending != null) {
      result.complete(false);
    } else if (!engine.failsInOutage(result)) {
      SetValue.Builder change =
          SetValue.newBuilder()
              .setLock(options.name())
              .setToken(token)
              .setValue(ByteString.copyFromUtf8(value));
      session.window.submit(
          Request.newBuilder().setSetValue(change), (sent, answer) -> onValueSet(answer, result));
    }
  }

  /** The request may have crossed the release, so a rejected token proves no loss. */
  private void onValueSet(Answer answer, CompletableFuture<Boolean> result) {
    if (Reasons.isOk(answer) || Reasons.holdLoss(answer.getReason()) != null) {
      result.complete(Reasons.isOk(answer));
    } else {
      result.completeExceptionally(engine.failure(answer));
    }
  }

  private boolean admits(CompletableFuture<?> call) {
    if (lost.isDone()) {
      call.completeExceptionally(new LockLostException(lost.join()));
    } else if (ending != null) {
      call.completeExceptionally(released());
    }
    return !call.isDone();
  }

  public IllegalStateException released() {
    return new IllegalStateException("the lock \"" + options.name() + "\" was released");
  }

  /** Ends the work under the hold. Call it at most once. */
  public void release(long keep, CompletableFuture<Void> result) {
    releaseCall = result;
    if (ending != null) {
      finishCall();
      return;
    }
    timer.after(RELEASE_WAIT);
    endWith(endingFor(keep));
    if (!session.isLive() && !engine.router.isHealthy()) {
      finishCall();
    }
  }

  /** Releases a hold that no caller has seen, so neither a loss nor a minimum hold time applies. */
  public void discard() {
    if (ending == null) {
      timer.cancel();
      endWith(Ending.getDefaultInstance());
    }
  }

  /** Releases a lost hold without waiting for its user any longer (R7). */
  void forfeit() {
    if (ending == null) {
      timer.cancel();
      endWith(endingFor(0));
    }
  }

  private void onTimer() {
    forfeit();
    finishCall();
  }

  private Ending endingFor(long keep) {
    Ending.Builder marked = marks.newEnding(invalidated != null);
    if (invalidated == null) {
      return marked.setKeepNanos(keep).build();
    }
    if (options.keepWhenLost()) {
      return marked.setKeepNanos(Math.max(keep, options.acquire().getMinHoldNanos())).build();
    }
    Ending.Kind kind =
        switch (invalidated.cause()) {
          case LEASE_EXPIRED, SESSION_EXPIRED -> Ending.Kind.KIND_LEASE;
          case HOLD_LIMIT -> Ending.Kind.KIND_HOLD_LIMIT;
          default -> Ending.Kind.KIND_ABORTED;
        };
    return marked.setKind(kind).build();
  }

  private void endWith(Ending decided) {
    ending = decided;
    releaseIfReady();
  }

  /** Sends the release once the work has ended and its writes are answered (R11). */
  void releaseIfReady() {
    Ending decided = ending;
    if (decided == null || !writes.isEmpty() || !session.grants.containsKey(token)) {
      return;
    }
    tokens.values().forEach(session.grants::remove);
    limit.stop(this::released);
    if (options.keepWhenLost()
        && invalidated != null
        && invalidated.cause() == Loss.Cause.LEASE_EXPIRED
        && !session.isLive()) {
      session.leaveToExpire();
      finishCall();
      return;
    }
    unansweredReleases = tokens.size();
    tokens.values().forEach(each -> session.releasing.put(each, this));
    tokens.forEach((lock, each) ->
        session.window.submit(
            releaseOf(lock, decided), (sent, answer) -> onReleased(lock, answer)));
  }

  private Request.Builder releaseOf(String lock, Ending how) {
    Release.Builder release =
        Release.newBuilder().setLock(lock).setToken(requireNonNull(tokens.get(lock)));
    if (how.getSerializedSize() != 0) {
      release.setEnding(how);
    }
    return Request.newBuilder().setRelease(release);
  }

  private void releaseWithoutMinimum(String lock) {
    Ending marked = marks.newEnding(!isCurrent()).build();
    session.window.submit(
        releaseOf(lock, marked), (sent, answer) -> engine.sessions.onReleased(lock));
  }

  private void onReleased(String lock, Answer answer) {
    session.releasing.remove(tokens.get(lock));
    Loss.Cause cause = Reasons.holdLoss(answer.getReason());
    if (Reasons.isOk(answer)) {
      acceptedReleases++;
    } else if (cause != null) {
      onLateLoss(cause, answer.getDetail());
    } else if (answer.getReason() == Reason.REASON_INVALID) {
      releaseWithoutMinimum(
          lock); // the minimum hold time is at fault, and must not cost the release
      failCall(engine.failure(answer));
    }
    engine.sessions.onReleased(lock);
    if (--unansweredReleases == 0) {
      finishCall();
    }
  }

  private void failCall(DlmException failure) {
    if (releaseCall != null) {
      releaseCall.completeExceptionally(failure);
    }
  }

  private void finishCall() {
    timer.cancel();
    if (lost.isDone()) {
      failCall(new LockLostException(lost.join()));
    } else if (lateLoss != null && acceptedReleases < tokens.size()) {
      failCall(new LockLostException(lateLoss));
    } else if (releaseCall != null) {
      releaseCall.complete(null);
    }
    engine.unfinished.remove(this);
  }
}
