package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;

/**
 * Keeps a worker's partitions at its share. A seat is one acquire, and gets whichever partition is
 * free.
 *
 * <pre>
 * asked --&gt; held --no earlier work on the partition--&gt; working --&gt; stopping --&gt; ended
 * </pre>
 */
public final class FleetSeats {
  /** Leaves room in the session's window for the application's other calls. */
  static final int MAX_ASKED = 64;

  private record Seat(long id, int partition) {}

  private final FleetPlan.Actions actions;

  // Both count towards the share, and have the newest last.
  private final Deque<Long> asked = new ArrayDeque<>();
  private final Deque<Seat> held = new ArrayDeque<>();

  /** The seat whose work runs or is stopping, by partition. */
  private final Map<Integer, Long> working = new HashMap<>();

  private int share;
  private long lastId;
  private long askFrom;

  FleetSeats(FleetPlan.Actions actions, long now) {
    this.actions = actions;
    askFrom = now;
  }

  void setShare(int due) {
    share = due;
    while (surplus() > 0 && !asked.isEmpty()) {
      actions.drop(asked.removeLast());
    }
    while (surplus() > 0) {
      giveUp(held.removeLast());
    }
  }

  private int surplus() {
    return asked.size() + held.size() - share;
  }

  /** Takes the grant of a seat that was not dropped. */
  public void onGranted(long id, int partition) {
    asked.remove(id);
    Seat seat = new Seat(id, partition);
    held.add(seat);
    startIfFree(seat);
  }

  /** Earlier work on the partition may have outlived its lease. */
  private void startIfFree(Seat seat) {
    if (working.putIfAbsent(seat.partition, seat.id) == null) {
      actions.start(seat.id);
    } else {
      actions.reportDelay(seat.partition);
    }
  }

  /** Takes a loss or a failed acquire. It ignores a seat that no longer counts. */
  public void onLost(long id, long now) {
    if (asked.remove(id)) {
      actions.drop(id);
      askFrom = now + FleetPlan.PAUSE;
    }
    for (Seat seat : held) {
      if (seat.id == id) {
        held.remove(seat);
        giveUp(seat);
        askFrom = now + FleetPlan.PAUSE;
        return;
      }
    }
  }

  private void giveUp(Seat seat) {
    if (Long.valueOf(seat.id).equals(working.get(seat.partition))) {
      actions.stop(seat.id);
    } else {
      actions.drop(seat.id);
    }
  }

  /** Takes the end of a seat's work, which may have seen a loss before this class does. */
  public void onEnded(long id, int partition, long now) {
    onLost(id, now);
    working.remove(partition);
    held.stream().filter(seat -> seat.partition == partition).forEach(this::startIfFree);
  }

  long act(long now) {
    while (surplus() < 0 && asked.size() < MAX_ASKED) {
      if (now < askFrom) {
        return askFrom;
      }
      asked.add(++lastId);
      actions.ask(lastId);
    }
    return FOREVER;
  }
}
