package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;
import static java.util.Comparator.comparingInt;
import static java.util.Objects.requireNonNull;

import dlm.client.DlmException;
import dlm.client.PartitionStatus;
import dlm.client.UnavailableException;
import dlm.client.WorkerStatus;
import dlm.client.WorkerStatus.State;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;

/**
 * The decisions of one worker of a fleet, by the convention in docs/protocol.md. One thread calls
 * {@link #advance}, then any inputs, including those of the public parts, and then {@link #act}.
 */
public final class FleetPlan {
  /** Follows each loss and each failure. */
  static final long PAUSE = SECOND;

  public final FleetSeats seats;
  public final FleetMarks marks;
  public final FleetLookups lookups;

  private final Timers timers = new Timers();
  private final OptionalInt partitions;
  private final FleetActions actions;
  private final FleetHealth health;
  private final FleetContact contact;

  /** FOREVER while the membership is asked for or held, and once the worker is leaving. */
  private long joinAt;

  private @Nullable FleetMembership membership;

  /** Null unless the membership is held. */
  private @Nullable FleetRollCall rollCall;

  private long ttl;
  private long newestTokenAtLookup;
  private long makeRoomFrom = -FOREVER;
  private boolean leaving;

  /** Without a number of partitions, the fleet divides a pool. */
  public FleetPlan(OptionalInt partitions, long grace, FleetActions actions, long now) {
    this.partitions = partitions;
    this.actions = actions;
    List<FleetLock> watched =
        partitions.isPresent() ? List.of(FleetLock.MEMBERS) : List.of(FleetLock.values());
    lookups = new FleetLookups(actions, watched);
    seats = new FleetSeats(timers, actions, grace, this::onTrouble);
    marks = new FleetMarks(seats, actions);
    health = new FleetHealth(timers, seats, marks, actions, lookups::outdate);
    contact = new FleetContact(timers, actions);
    timers.advance(now);
    contact.onCutOff();
    joinAt = now;
  }

  private void onTrouble() {
    health.checkSoon();
  }

  public void advance(long now) {
    timers.advance(now);
  }

  /** Returns the membership that is asked for or held. */
  public FleetMembership membership() {
    return requireNonNull(membership);
  }

  public void onJoined(long token, long membershipTtl) {
    membership().onGranted();
    rollCall = new FleetRollCall(token);
    ttl = membershipTtl;
    lookups.outdate();
  }

  public void onJoinFailed(DlmException failure) {
    contact.onFailure(failure);
    joinAgain();
  }

  public void onMembershipLost() {
    joinAgain();
  }

  private void joinAgain() {
    resign();
    joinAt = timers.now() + PAUSE;
  }

  /** The membership goes first, or the others would not ask for the partitions that become free. */
  private void resign() {
    if (membership != null) {
      membership.resign();
    }
    membership = null;
    rollCall = null;
    lookups.onResigned();
    health.setWitness(0, ttl);
    seats.setShare(0);
  }

  /** Stops all work. Go on until {@link #hasLeft}, so that work is aborted after its grace. */
  public void leave() {
    leaving = true;
    joinAt = FOREVER;
    contact.reset();
    resign();
  }

  public boolean isLeaving() {
    return leaving;
  }

  public boolean hasLeft() {
    return leaving && seats.granted().isEmpty();
  }

  public void onLookup(FleetView view) {
    lookups.onResult(view.members().size(), timers.now());
    FleetRollCall call = rollCall;
    if (call == null) {
      return;
    }
    contact.onAnswer();
    BitSet inService = view.inService();
    if (inService != null) {
      seats.stopOutOfService(inService, newestTokenAtLookup);
    }
    List<FleetMember> others =
        view.members().stream().filter(member -> member.token() != call.token).toList();
    if (others.size() == view.members().size()) {
      return; // the lookup is older than the membership, or the membership's loss will follow
    }
    if (view.hasQueue() && shouldMakeRoom(others)) {
      makeRoomFrom = timers.now() + ttl;
      joinAgain();
    } else {
      rebalance(call, others, inService != null ? inService.cardinality() : partitions.getAsInt());
    }
  }

  private boolean shouldMakeRoom(List<FleetMember> others) {
    boolean allUnwell =
        health.published().isUnwell() && others.stream().allMatch(FleetMember::isUnwell);
    return allUnwell && timers.now() >= makeRoomFrom;
  }

  private void rebalance(FleetRollCall call, List<FleetMember> others, int n) {
    call.take(others, health.published(), n, lookups.interval() + SECOND, timers.now());
    if (call.waits()) {
      lookups.awaitAnswers();
    }
    membership().answer(call.seen(), health.published());
    health.setWitness(call.witness(), ttl);
    seats.setShare(call.share());
  }

  public void onLookupFailed(DlmException failure) {
    lookups.onFailure(timers.now());
    if (rollCall == null) {
      return;
    }
    if (failure instanceof UnavailableException) {
      contact.onFailure(failure);
    } else {
      contact.onAnswer();
    }
  }

  /** Does what is due, and returns when to call it again if no input comes. */
  public long act() {
    long now = timers.now();
    timers.advance(now); // the grace may be zero
    if (now >= joinAt) {
      joinAt = FOREVER;
      membership = new FleetMembership(timers, actions, contact, health.published());
      membership.join();
    }
    if (membership != null) {
      membership.act();
    }
    if (now >= nextLookup()) {
      newestTokenAtLookup = seats.newestToken();
      contact.expectAnswer();
      lookups.begin(now);
    }
    marks.act();
    return Math.min(Math.min(seats.act(), timers.next()), Math.min(joinAt, nextLookup()));
  }

  private long nextLookup() {
    return rollCall == null ? FOREVER : lookups.next();
  }

  /** Changes nothing, so it needs no {@link #advance}. */
  public WorkerStatus status(long now) {
    List<PartitionStatus> all =
        seats.granted().stream()
            .map(seat -> seat.status(now))
            .sorted(comparingInt(PartitionStatus::number))
            .toList();
    if (leaving) {
      return new WorkerStatus(State.STOPPED, Optional.empty(), all);
    }
    if (contact.isCutOff(now)) {
      return new WorkerStatus(State.CUT_OFF, Optional.of(contact.describe()), all);
    }
    if (health.ailment().isPresent()) {
      return new WorkerStatus(State.UNWELL, health.ailment(), all);
    }
    State state = seats.share() == 0 ? State.STANDING_BY : State.JOINED;
    return new WorkerStatus(state, Optional.empty(), all);
  }
}
