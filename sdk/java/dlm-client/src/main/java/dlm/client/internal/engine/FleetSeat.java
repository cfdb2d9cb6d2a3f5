package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.NamedSlot;
import dlm.client.PartitionStatus;
import org.jspecify.annotations.Nullable;

/**
 * The work under one granted partition.
 *
 * <pre>
 * WAITING --&gt; WORKING (runs and pauses) --stop--&gt; STOPPING --grace or loss--&gt; ABORTED
 * </pre>
 */
final class FleetSeat {
  private enum State {
    WAITING,
    WORKING,
    STOPPING,
    ABORTED
  }

  final long id;
  final int partition;
  final long token;
  final FailureSeries failures;

  /** The value that was last sent for its hold, or null if that has failed. */
  @Nullable String mark = "";

  private final String name;
  private final long grace;
  private final Timers timers;
  private final FleetActions actions;
  private final Timers.Timer pause;
  private final Timers.Timer graceEnd;
  private State state = State.WAITING;
  private long overdueFrom = FOREVER;
  private boolean lost;

  FleetSeat(
      long id,
      NamedSlot slot,
      long token,
      long ttl,
      long grace,
      Timers timers,
      FleetActions actions) {
    this.id = id;
    this.token = token;
    this.grace = grace;
    this.timers = timers;
    this.actions = actions;
    partition = slot.number();
    name = slot.name();
    failures = new FailureSeries(ttl);
    pause = timers.create(this::run);
    graceEnd = timers.create(this::abort);
  }

  void run() {
    state = State.WORKING;
    failures.onRun(timers.now());
    actions.run(id);
  }

  void onReturned(@Nullable Throwable failure) {
    if (state == State.WORKING) {
      pause.after(failures.onReturned(failure, timers.now()));
    }
  }

  void stop() {
    state = State.STOPPING;
    pause.cancel();
    graceEnd.after(grace);
    actions.stop(id);
  }

  /** Takes a loss, after the work was told to stop. */
  void onLost() {
    lost = true;
    abort();
  }

  private void abort() {
    if (state == State.STOPPING) {
      state = State.ABORTED;
      overdueFrom = timers.now() + Math.max(grace, SECOND);
      actions.abort(id);
    }
  }

  void drop() {
    pause.cancel();
    graceEnd.cancel();
    actions.drop(id);
  }

  boolean isLost() {
    return lost;
  }

  boolean isStopping() {
    return state == State.STOPPING || state == State.ABORTED;
  }

  boolean isOverdue(long now) {
    return now >= overdueFrom;
  }

  PartitionStatus status(long now) {
    return new PartitionStatus(partition, name, token, publicState(now), failures.lastError());
  }

  private PartitionStatus.State publicState(long now) {
    if (isStopping()) {
      return isOverdue(now) ? PartitionStatus.State.HUNG : PartitionStatus.State.STOPPING;
    }
    if (state == State.WAITING) {
      return PartitionStatus.State.WAITING;
    }
    return failures.count(now) > 0 ? PartitionStatus.State.FAILING : PartitionStatus.State.RUNNING;
  }
}
