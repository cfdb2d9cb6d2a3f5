package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** Decides when a member looks up its fleet, and keeps the watches that announce changes. */
public final class FleetLookups {
  private static final long LEAST_INTERVAL = 5 * SECOND;

  /** Keeps the server's cost at rest linear in the number of members. */
  private static final long INTERVAL_PER_MEMBER = 20 * MILLISECOND;

  private final FleetActions actions;
  private final List<FleetLock> locks;
  private final Set<FleetLock> watched = EnumSet.noneOf(FleetLock.class);
  private final Set<FleetLock> failedWatches = EnumSet.noneOf(FleetLock.class);
  private boolean inFlight;

  /** Whether the fleet may have changed since the latest lookup began. */
  private boolean outdated;

  private boolean awaitsAnswers;
  private long earliest = -FOREVER;
  private long interval = LEAST_INTERVAL;

  /** The intervals count from here, so that a slow cluster gets fewer lookups. */
  private long ended = -FOREVER;

  FleetLookups(FleetActions actions, List<FleetLock> locks) {
    this.actions = actions;
    this.locks = locks;
  }

  long interval() {
    return interval;
  }

  void outdate() {
    outdated = true;
  }

  /** Shortens the wait after the latest lookup, because no watch announces a silent member. */
  void awaitAnswers() {
    awaitsAnswers = true;
  }

  void onResigned() {
    watched.clear();
  }

  public void onChange(FleetLock lock) {
    watched.remove(lock);
    failedWatches.remove(lock);
    outdated = true;
  }

  public void onWatchFailed(FleetLock lock) {
    watched.remove(lock);
    failedWatches.add(lock);
  }

  void onResult(int members, long now) {
    inFlight = false;
    awaitsAnswers = false;
    ended = now;
    interval = Math.max(LEAST_INTERVAL, members * INTERVAL_PER_MEMBER);
  }

  void onFailure(long now) {
    inFlight = false;
    outdated = true;
    earliest = now + FleetPlan.PAUSE;
  }

  long next() {
    if (inFlight) {
      return FOREVER;
    }
    if (outdated) {
      return earliest;
    }
    if (!failedWatches.isEmpty()) {
      return ended + FleetPlan.PAUSE;
    }
    return ended + (awaitsAnswers ? interval / 5 : interval);
  }

  /** Renews the watches only now, so that a burst of changes costs no more watches than lookups. */
  void begin(long now) {
    inFlight = true;
    outdated = false;
    earliest = now + interval / 20;
    actions.lookUp();
    for (FleetLock lock : locks) {
      if (watched.add(lock)) {
        actions.watch(lock);
      }
    }
  }
}
