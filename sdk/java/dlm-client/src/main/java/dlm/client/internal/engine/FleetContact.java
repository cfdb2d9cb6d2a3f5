package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.DlmException;
import org.jspecify.annotations.Nullable;

/** Decides whether a worker is cut off from the cluster, and when to log that. */
final class FleetContact {
  /** How long an answer may take, and then how long an outage lasts before it is logged. */
  static final long PATIENCE = 5 * SECOND;

  private static final long WARNING_GAP = 60 * SECOND;

  private final Timers timers;
  private final FleetActions actions;
  private final Timers.Timer warning;

  /** It lies in the future while a call may still be answered in time. */
  private long cutOffFrom = FOREVER;

  private @Nullable DlmException cause;
  private boolean warned;

  FleetContact(Timers timers, FleetActions actions) {
    this.timers = timers;
    this.actions = actions;
    warning = timers.create(this::warn);
  }

  boolean isCutOff(long now) {
    return now >= cutOffFrom;
  }

  String describe() {
    return cause == null ? "no server has answered" : String.valueOf(cause.getMessage());
  }

  void expectAnswer() {
    cutOffBy(timers.now() + PATIENCE);
  }

  void onCutOff() {
    cutOffBy(timers.now());
  }

  void onFailure(DlmException failure) {
    cause = failure;
    onCutOff();
  }

  private void cutOffBy(long time) {
    if (time < cutOffFrom) {
      cutOffFrom = time;
      warning.at(time + PATIENCE);
    }
  }

  void onAnswer() {
    if (warned) {
      actions.reportContact();
    }
    reset();
  }

  void reset() {
    cutOffFrom = FOREVER;
    cause = null;
    warned = false;
    warning.cancel();
  }

  private void warn() {
    warned = true;
    warning.after(WARNING_GAP);
    actions.reportCutOff(cause);
  }
}
