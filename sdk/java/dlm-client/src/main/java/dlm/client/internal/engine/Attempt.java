package dlm.client.internal.engine;

import dlm.client.DlmException;
import dlm.client.Loss;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Cancel;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** One Acquire request. It outlives a caller that gives up, until nothing of it is left (R9). */
final class Attempt {
  private final Engine engine;
  private final Session session;
  private final Acquisition call;
  private final Acquire acquire;
  private final Window.Operation operation;

  /** The tokens whose loss may have overtaken this attempt's grant (R4). */
  private final Set<Long> lostTokens = new HashSet<>();

  /** Likewise for hold limits. Such a grant is delivered, because a retry might fare no better. */
  private final Set<Long> expiredTokens = new HashSet<>();

  /** A grant that waits for a better clock sample. */
  private @Nullable Answer undelivered;

  private boolean wanted = true;

  Attempt(Engine engine, Session session, Acquisition call, Acquire acquire) {
    this.engine = engine;
    this.session = session;
    this.call = call;
    this.acquire = acquire;
    operation = session.window.submit(Request.newBuilder().setAcquire(acquire), this::onAnswer);
    session.attempts.add(this);
    session.unstoppable.onRequest(call.options, acquire.getHoldLimitNanos());
  }

  boolean isQueued() {
    return operation.isQueued();
  }

  boolean isRenewalOverdue() {
    return session.isRenewalOverdue();
  }

  DlmException timeout() {
    return operation.timeout();
  }

  void onUnknownLoss(String lock, long token, Reason reason) {
    if (acquire.getLock().equals(lock) || acquire.getAlsoList().contains(lock)) {
      (reason == Reason.REASON_HOLD_LIMIT ? expiredTokens : lostTokens).add(token);
    }
  }

  void onSessionLost() {
    if (wanted) {
      call.start();
    }
  }

  private void onAnswer(Exchange sent, Answer answer) {
    if (!wanted) {
      cleanUp(Reasons.isOk(answer) ? answer : null);
    } else if (!Reasons.isOk(answer)) {
      end();
      call.onFailure(answer);
    } else if (hasWaitedLong()) {
      undelivered = answer;
      session.sampleClock(sample -> deliver(answer, sample));
    } else {
      deliver(answer, sent.sample(answer));
    }
  }

  /** Returns whether counting the hold limit from the first send would waste much of it (R6). */
  private boolean hasWaitedLong() {
    long limit = acquire.getHoldLimitNanos();
    return limit != 0 && engine.now() - operation.firstSent() > limit / 20;
  }

  private void deliver(Answer granted, Sample sample) {
    if (!wanted) {
      return;
    }
    Map<String, Long> tokens = tokensIn(granted);
    if (!Collections.disjoint(lostTokens, tokens.values())) {
      cleanUp(granted);
      call.start();
      return;
    }
    end();
    LimitDeadline limit = new LimitDeadline(engine, session.ttl(), sample);
    limit.lowerTo(granted.getHoldDeadline());
    Grant grant = new Grant(engine, session, call.options, tokens, granted.getSlotsList(), limit);
    if (expiredTokens.contains(grant.token)) {
      grant.onServerLoss(Loss.Cause.HOLD_LIMIT, "");
    }
    if (call.deliver(grant)) {
      grant.checkClock();
    } else {
      grant.discard();
    }
  }

  private Map<String, Long> tokensIn(Answer granted) {
    if (acquire.getAlsoCount() == 0) {
      return Map.of(acquire.getLock(), granted.getToken());
    }
    Map<String, Long> tokens = new LinkedHashMap<>();
    tokens.put(acquire.getLock(), granted.getToken());
    acquire.getAlsoList().forEach(name -> tokens.put(name, 0L)); // fixes the order
    granted.getHoldsList().forEach(hold -> tokens.put(hold.getLock(), hold.getToken()));
    return Collections.unmodifiableMap(tokens);
  }

  void withdraw() {
    if (!wanted) {
      return;
    }
    wanted = false;
    if (undelivered != null || !operation.wasSent()) {
      cleanUp(undelivered);
      return;
    }
    // The acquire stays awaited, so that the server still knows its outcome.
    session.window.submit(
        Request.newBuilder().setCancel(Cancel.newBuilder().setSequence(operation.sequence())),
        this::onCancelled);
  }

  private void onCancelled(Exchange unused, Answer answer) {
    if (Reasons.isOk(answer) && session.attempts.contains(this)) {
      cleanUp(answer.getCancelled() == Reason.REASON_OK ? answer : null);
    }
  }

  private void cleanUp(@Nullable Answer granted) {
    end();
    operation.drop();
    if (granted != null) {
      tokensIn(granted).forEach(session::releaseUnused);
    }
  }

  private void end() {
    wanted = false;
    session.attempts.remove(this);
  }
}
