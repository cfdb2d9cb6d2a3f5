package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;

import dlm.client.DlmException;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Renew;
import dlm.v1.Dlm.Request;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The hold limit of a grant. Extensions run one at a time, because requests have no order (R6). */
final class HoldLimit {
  private record Extension(long nanos, CompletableFuture<Void> result, Timers.Timer deadline) {}

  private final Engine engine;
  private final Grant grant;
  private final Timers.Timer expiry;

  /** The first one is in flight. Their deadlines pass in this order. */
  private final Deque<Extension> extensions = new ArrayDeque<>(0);

  /** One Renew for each lock of the grant. */
  private final List<Window.Operation> unanswered = new ArrayList<>();

  private long longest;
  private long endBefore;
  private long endAfter;
  private @Nullable DlmException failure;

  /** Application threads read it, through {@link Grant#lossAt}. */
  private volatile long end;

  HoldLimit(Engine engine, Grant grant, long end) {
    this.engine = engine;
    this.grant = grant;
    longest = grant.options.acquire().getHoldLimitNanos();
    expiry = engine.timers.create(grant::checkClock);
    setEnd(end);
  }

  long end() {
    return end;
  }

  /** Returns a time within which the limit passes on the server, after it has passed here. */
  long margin() {
    return longest / 4;
  }

  private void setEnd(long time) {
    end = time;
    expiry.at(time);
  }

  void extend(long nanos, CompletableFuture<Void> result) {
    Timers.Timer deadline = engine.timers.create(this::giveUp);
    deadline.after(engine.retryFor);
    extensions.add(new Extension(nanos, result, deadline));
    if (extensions.size() == 1) {
      send(nanos);
    }
  }

  private void send(long nanos) {
    endBefore = end;
    endAfter = FOREVER;
    failure = null;
    setEnd(Math.min(endBefore, engine.now() + engine.localDuration(nanos)));
    grant.tokens.forEach(
        (lock, token) -> {
          Renew.Builder renew =
              Renew.newBuilder().setLock(lock).setToken(token).setHoldLimitNanos(nanos);
          unanswered.add(
              grant.session.window.submit(Request.newBuilder().setRenew(renew), this::onAnswer));
        });
  }

  private void onAnswer(Window.Operation sent, Answer answer) {
    unanswered.remove(sent);
    if (grant.isLostBy(answer)) {
      return;
    }
    if (Reasons.isOk(answer)) {
      endAfter = Math.min(endAfter, sent.localTime(answer, answer.getHoldDeadline()));
    } else {
      // A denial does not show that an earlier copy, with other credentials, had no effect.
      endAfter = Math.min(endAfter, answer.getReason() == Reason.REASON_INVALID ? endBefore : end);
      failure = Reasons.exception(answer);
    }
    if (unanswered.isEmpty()) {
      finish(extensions.remove());
    }
  }

  /** The extension may still take effect, so the shorter limit stays until another succeeds. */
  private void giveUp() {
    dropUnanswered();
    endAfter = end;
    failure = engine.unavailable();
    finish(extensions.remove());
  }

  private void dropUnanswered() {
    unanswered.forEach(Window.Operation::drop);
    unanswered.clear();
  }

  private void finish(Extension extension) {
    setEnd(endAfter);
    extension.deadline.cancel();
    if (failure == null) {
      longest = Math.max(longest, extension.nanos);
      extension.result.complete(null);
    } else {
      extension.result.completeExceptionally(failure);
    }
    if (!extensions.isEmpty()) {
      send(extensions.element().nanos);
    }
  }

  void stop(Supplier<RuntimeException> why) {
    expiry.cancel();
    dropUnanswered();
    for (Extension extension : extensions) {
      extension.deadline.cancel();
      extension.result.completeExceptionally(why.get());
    }
    extensions.clear();
  }
}
