package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import java.util.List;

/**
 * The decisions of one worker of a fleet, by the convention in docs/protocol.md. One thread passes
 * it any inputs, and then calls {@link #act}.
 */
public final class FleetPlan {
  /** What the plan asks for. No method may call the plan. A seat is one acquire of a partition. */
  public interface Actions {
    /** Acquires the membership. */
    void join();

    /** Releases the membership, and ends the watch. Neither causes a further input. */
    void resign();

    void lookUp();

    /** Waits for one change of the members since the previous watch. The first ends at once. */
    void watch();

    void ask(long seat);

    /** Cancels or releases a seat whose work has not started. */
    void drop(long seat);

    void start(long seat);

    /** Says that a partition's work starts only when that of an earlier seat has ended. */
    void reportDelay(int partition);

    /** Tells the work to stop. Its partition is released when it has returned. */
    void stop(long seat);
  }

  /** Follows each loss and each failure. */
  public static final long PAUSE = SECOND;

  private static final long LEAST_LOOKUP_GAP = 250 * MILLISECOND;
  private static final long LOOKUP_GAP_AT_REST = 5 * SECOND;

  public final FleetSeats seats;
  private final int partitions;
  private final Actions actions;

  /** FOREVER while the membership is asked for or held. */
  private long joinAt;

  /** The membership's token, or 0. */
  private long token;

  private boolean watching;
  private boolean watchFails;
  private boolean lookingUp;

  /** Whether the members may have changed since the latest lookup began. */
  private boolean outdated;

  private long lookupBegan = -FOREVER;

  /** The intervals count from here, so that a slow cluster gets fewer lookups. */
  private long lookupEnded = -FOREVER;

  public FleetPlan(int partitions, Actions actions, long now) {
    this.partitions = partitions;
    this.actions = actions;
    seats = new FleetSeats(actions, now);
    joinAt = now;
  }

  public void onJoined(long granted) {
    token = granted;
    outdated = true;
  }

  /** Takes a loss of the membership, or a failure to get it. */
  public void onMembershipEnded(long now) {
    actions.resign();
    token = 0;
    watching = false;
    joinAt = now + PAUSE;
    seats.setShare(0);
  }

  /** Takes the tokens of the members that are not revoked. */
  public void onMembers(List<Long> members, long now) {
    lookingUp = false;
    lookupEnded = now;
    if (members.contains(token)) { // otherwise the loss of the membership will follow
      long rank = members.stream().filter(other -> other < token).count();
      long count = members.size();
      seats.setShare((int) ((partitions + count - 1 - rank) / count));
    }
  }

  public void onLookupFailed(long now) {
    lookingUp = false;
    outdated = true;
    lookupBegan = now + PAUSE - LEAST_LOOKUP_GAP;
  }

  public void onChange() {
    watching = false;
    watchFails = false;
    outdated = true;
  }

  public void onWatchFailed() {
    watching = false;
    watchFails = true;
  }

  /** Does what is due, and returns when to call it again if no input comes. */
  public long act(long now) {
    if (now >= joinAt) {
      joinAt = FOREVER;
      actions.join();
    }
    if (now >= nextLookup()) {
      beginLookup(now);
    }
    return Math.min(seats.act(now), Math.min(joinAt, nextLookup()));
  }

  private long nextLookup() {
    if (token == 0 || lookingUp) {
      return FOREVER;
    }
    if (outdated) {
      return lookupBegan + LEAST_LOOKUP_GAP;
    }
    return lookupEnded + (watchFails ? PAUSE : LOOKUP_GAP_AT_REST);
  }

  /** Renews the watch only now, so that a burst of changes costs no more watches than lookups. */
  private void beginLookup(long now) {
    lookingUp = true;
    outdated = false;
    lookupBegan = now;
    actions.lookUp();
    if (!watching) {
      watching = true;
      actions.watch();
    }
  }
}
