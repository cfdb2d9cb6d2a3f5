package dlm.client.internal.engine;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.SequencedMap;

/** Sets the values of a worker's partitions. Each hold has one request in flight, to keep order. */
public final class FleetMarks {
  static final String FAILING = "failing";
  static final String HUNG = "hung";

  /** Leaves room in the session's window. */
  private static final int MAX_IN_FLIGHT = 64;

  private final FleetSeats seats;
  private final FleetActions actions;
  private final SequencedMap<FleetSeat, String> unsent = new LinkedHashMap<>();
  private final Map<Long, FleetSeat> inFlight = new HashMap<>();

  FleetMarks(FleetSeats seats, FleetActions actions) {
    this.seats = seats;
    this.actions = actions;
  }

  /** Returns whether the hold certainly has that value. Otherwise call it again later. */
  boolean want(FleetSeat seat, String value) {
    unsent.remove(seat);
    if (inFlight.containsKey(seat.id)) {
      return false;
    }
    if (value.equals(seat.mark)) {
      return true;
    }
    unsent.put(seat, value);
    return false;
  }

  public void onOutcome(long id, boolean succeeded) {
    FleetSeat seat = inFlight.remove(id);
    if (seat != null && !succeeded) {
      seat.mark = null;
    }
  }

  void act() {
    while (!unsent.isEmpty() && inFlight.size() < MAX_IN_FLIGHT) {
      Map.Entry<FleetSeat, String> next = unsent.pollFirstEntry();
      FleetSeat seat = next.getKey();
      if (seats.isGranted(seat) && !seat.isLost()) {
        seat.mark = next.getValue();
        inFlight.put(seat.id, seat);
        actions.mark(seat.id, next.getValue());
      }
    }
  }
}
