package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.DlmException;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.Reason;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** A request or read that is sent again until it is finished (R8). */
abstract class Exchange {
  private static final long NEVER = -1;

  private final Engine engine;
  private final Timers.Timer retry;
  private long firstSent = NEVER;
  private long stampBefore;
  private int attempts;
  private boolean queued;
  private @Nullable Supplier<DlmException> refusal;

  Exchange(Engine engine) {
    this.engine = engine;
    retry = engine.timers.create(() -> engine.outbox.add(this));
  }

  /** Adds the message to a frame, and returns its size. */
  abstract int addTo(ClientFrame.Builder frame);

  /**
   * Returns whether a lease depends on it. It then goes first, and its retries do not slow down.
   */
  abstract boolean isUrgent();

  /** Returns how far its retries may slow down. */
  long longestPause() {
    return FOREVER;
  }

  final boolean wasSent() {
    return firstSent != NEVER;
  }

  final long firstSent() {
    return firstSent;
  }

  /** Returns the latest logged stamp that the client had seen when it first sent this. */
  final long stampBefore() {
    return stampBefore;
  }

  final boolean isQueued() {
    return queued;
  }

  final void onSent() {
    if (!wasSent()) {
      firstSent = engine.now();
      stampBefore = engine.sessions.latestStamp();
    }
    int doublings = isUrgent() ? 0 : Math.min(attempts, 3);
    long patience = engine.outbox.patience();
    long pause = Math.min(patience << doublings, longestPause());
    retry.after(Math.max(patience, pause));
    attempts++;
  }

  /**
   * The server answers when it has news. Rare repetitions find a lost answer or a frozen server.
   */
  final void onQueued() {
    measure();
    queued = true;
    retry.after(engine.backoff(2 * SECOND, attempts, 30 * SECOND));
  }

  final void onRefused(Reason reason, long limit, String detail) {
    refusal = () -> engine.failure(reason, limit, detail);
    long longest = isUrgent() ? engine.outbox.patience() : Math.min(2 * SECOND, longestPause());
    retry.after(engine.backoff(20 * MILLISECOND, attempts, longest));
  }

  final void onAnswered() {
    measure();
    finish();
  }

  private void measure() {
    if (!queued && refusal == null) {
      engine.outbox.measure(engine.now() - firstSent);
    }
  }

  final void finish() {
    retry.cancel();
    engine.outbox.remove(this);
  }

  /** Returns the error for a caller that waits no longer. */
  final DlmException timeout() {
    return refusal != null ? refusal.get() : engine.unavailable();
  }

  /** Returns the clock sample of a successful answer to this request, which has just arrived. */
  final Sample sample(Answer answer) {
    return new Sample(firstSent, engine.now(), answer.getStamp());
  }
}
