package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;

import dlm.client.NamedSlot;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a worker's partitions at its share. A seat is one acquire, and gets whichever partition is
 * free. No input about one seat visits the others.
 */
public final class FleetSeats {
  /** Leaves room in the session's window for the application's other calls. */
  static final int MAX_ASKED = 64;

  private final Timers timers;
  private final FleetActions actions;
  private final long grace;
  private final Runnable onTrouble;

  // Both count towards the share, and have the newest last.
  private final SequencedSet<Long> asked = new LinkedHashSet<>();
  private final SequencedSet<FleetSeat> held = new LinkedHashSet<>();

  /** By seat, from the grant until the release. */
  private final Map<Long, FleetSeat> granted = new LinkedHashMap<>();

  // By partition: the seat whose work runs or is stopping, and the one that waits for that.
  private final Map<Integer, FleetSeat> working = new HashMap<>();
  private final Map<Integer, FleetSeat> waiting = new HashMap<>();

  private int share;
  private long lastId;
  private long newestToken;
  private long askFrom = -FOREVER;

  /** Runs onTrouble whenever work fails or is told to stop. */
  FleetSeats(Timers timers, FleetActions actions, long grace, Runnable onTrouble) {
    this.timers = timers;
    this.actions = actions;
    this.grace = grace;
    this.onTrouble = onTrouble;
  }

  int share() {
    return share;
  }

  long newestToken() {
    return newestToken;
  }

  /** Returns the seats that count towards the share, and have a partition. */
  Collection<FleetSeat> held() {
    return held;
  }

  /** Also includes the seats whose work is stopping. */
  Collection<FleetSeat> granted() {
    return granted.values();
  }

  boolean isGranted(FleetSeat seat) {
    return granted.containsKey(seat.id);
  }

  /** Returns whether a seat's work is overdue, or the earlier work for which it waits. */
  boolean hangs(FleetSeat seat) {
    return working.getOrDefault(seat.partition, seat).isOverdue(timers.now());
  }

  void setShare(int due) {
    share = due;
    while (surplus() > 0 && !asked.isEmpty()) {
      actions.drop(asked.removeLast());
    }
    while (surplus() > 0) {
      giveUp(held.getLast());
    }
  }

  private int surplus() {
    return asked.size() + held.size() - share;
  }

  /** Spares the grants after a token, whose slots may have been enabled since the lookup. */
  void stopOutOfService(BitSet inService, long upToToken) {
    for (FleetSeat seat : List.copyOf(held)) {
      if (seat.token <= upToToken && !inService.get(seat.partition)) {
        giveUp(seat);
      }
    }
  }

  /** Takes the grant of a seat that was not dropped. */
  public void onGranted(long id, NamedSlot slot, long token, long ttl) {
    FleetSeat seat = new FleetSeat(id, slot, token, ttl, grace, timers, actions);
    asked.remove(id);
    held.add(seat);
    granted.put(id, seat);
    newestToken = Math.max(newestToken, token);
    if (working.putIfAbsent(seat.partition, seat) == null) {
      seat.run();
    } else {
      delay(seat);
    }
  }

  /** Earlier work on the partition has outlived its lease. */
  private void delay(FleetSeat seat) {
    FleetSeat superseded = waiting.get(seat.partition);
    if (superseded != null) { // this grant has overtaken the news of its loss
      onLost(superseded.id);
    }
    waiting.put(seat.partition, seat);
    actions.reportDelay(seat.partition);
  }

  /** Takes the end of one run of the work, which was not told to stop. */
  public void onReturned(long id, @Nullable Throwable failure) {
    FleetSeat seat = granted.get(id);
    if (seat != null) {
      seat.onReturned(failure);
    }
    if (failure != null) {
      onTrouble.run();
    }
  }

  /** Takes a loss or a failed acquire. It ignores a seat that was dropped. */
  public void onLost(long id) {
    FleetSeat seat = granted.get(id);
    if (asked.remove(id)) {
      actions.drop(id);
      askFrom = timers.now() + FleetPlan.PAUSE;
    } else if (seat != null) {
      if (held.contains(seat)) {
        giveUp(seat);
        askFrom = timers.now() + FleetPlan.PAUSE;
      }
      seat.onLost();
    }
  }

  private void giveUp(FleetSeat seat) {
    held.remove(seat);
    if (waiting.remove(seat.partition, seat)) {
      release(seat);
    } else {
      seat.stop();
      onTrouble.run();
    }
  }

  private void release(FleetSeat seat) {
    granted.remove(seat.id);
    seat.drop();
  }

  /** Takes the final end of a seat's work, which may have seen a loss before this class does. */
  public void onEnded(long id) {
    FleetSeat seat = granted.get(id);
    if (seat == null) { // a lack of memory can repeat the input
      return;
    }
    if (held.remove(seat)) {
      askFrom = timers.now() + FleetPlan.PAUSE;
    }
    working.remove(seat.partition);
    release(seat);
    FleetSeat successor = waiting.remove(seat.partition);
    if (successor != null) {
      working.put(successor.partition, successor);
      successor.run();
    }
  }

  long act() {
    while (surplus() < 0 && asked.size() < MAX_ASKED) {
      if (timers.now() < askFrom) {
        return askFrom;
      }
      asked.add(++lastId);
      actions.ask(lastId);
    }
    return FOREVER;
  }
}
