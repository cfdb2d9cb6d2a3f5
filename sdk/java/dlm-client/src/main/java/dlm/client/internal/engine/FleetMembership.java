package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.internal.engine.FleetMember.Health;
import org.jspecify.annotations.Nullable;

/** One acquire of a fleet's membership: its wait in the queue, and then its value. */
public final class FleetMembership {
  private static final long FIRST_QUEUE_CHECK = 250 * MILLISECOND;

  private final FleetActions actions;
  private final FleetContact contact;
  private final Timers.Timer queueCheck;

  /** Runs after a failed answer. */
  private final Timers.Timer pause;

  private boolean queued;
  private boolean granted;
  private boolean answering;
  private String wanted;

  /** The value that was last sent, or null if that has failed. */
  private @Nullable String sent;

  FleetMembership(Timers timers, FleetActions actions, FleetContact contact, Health health) {
    this.actions = actions;
    this.contact = contact;
    queueCheck = timers.create(actions::checkQueue);
    pause = timers.create(() -> {});
    wanted = FleetMember.value(0, health);
    sent = wanted;
  }

  void join() {
    contact.expectAnswer();
    queueCheck.after(FIRST_QUEUE_CHECK);
    actions.join(wanted);
  }

  /** A worker in the queue sends no lookups, so only its session shows an outage. */
  public void onQueueChecked(boolean isQueued) {
    if (granted) {
      return;
    }
    if (isQueued) {
      contact.onAnswer();
    } else if (queued) {
      contact.onCutOff();
    }
    queued |= isQueued;
    queueCheck.after(queued ? SECOND : FIRST_QUEUE_CHECK);
  }

  void onGranted() {
    granted = true;
    queueCheck.cancel();
    contact.onAnswer();
  }

  void answer(long seen, Health health) {
    wanted = FleetMember.value(seen, health);
  }

  public void onAnswered(boolean succeeded) {
    answering = false;
    if (!succeeded) {
      sent = null;
      pause.after(FleetPlan.PAUSE);
    }
  }

  /** Has one answer in flight, so that an earlier one cannot replace a later one. */
  void act() {
    if (!answering && !pause.isSet() && !wanted.equals(sent)) {
      answering = true;
      sent = wanted;
      actions.answer(wanted);
    }
  }

  void resign() {
    queueCheck.cancel();
    pause.cancel();
    actions.resign();
  }
}
