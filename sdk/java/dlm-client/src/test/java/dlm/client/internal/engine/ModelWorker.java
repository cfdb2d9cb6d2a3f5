package dlm.client.internal.engine;

import static dlm.client.internal.engine.ModelFleet.GRACE;
import static dlm.client.internal.engine.ModelFleet.TTL;
import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.DlmException;
import dlm.client.NamedSlot;
import dlm.client.UnavailableException;
import dlm.client.WorkerStatus;
import dlm.client.internal.engine.ModelFleet.Claim;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * A {@link FleetPlan} with its network and its work. It checks each action for overlap, for its
 * rate and for the grace. A worker of release 0.12 is one that neither sets nor reads values.
 */
final class ModelWorker implements FleetActions {
  static final RuntimeException FAILURE = new IllegalStateException("no database");

  /** The work under one hold. */
  static final class Work {
    final Claim claim;
    final List<Long> runs = new ArrayList<>();
    boolean isRunning;
    boolean lost;
    long stoppedAt = FOREVER;
    long abortedAt = FOREVER;

    Work(Claim claim) {
      this.claim = claim;
    }

    boolean isStopping() {
      return stoppedAt != FOREVER;
    }
  }

  /** By partition, also while it stops. */
  final Map<Integer, Work> working = new TreeMap<>();

  final List<Long> lookups = new ArrayList<>();
  final List<String> log = new ArrayList<>();
  final boolean isOld;
  boolean watchHangs;
  boolean watchFails;
  int failingLookups;
  int failingWrites;

  /** While it is set, no work returns after its stop. */
  boolean hangs;

  /** While it is set, the worker gets no answer, and its renewals are overdue. */
  boolean silent;

  private final ModelFleet fleet;
  private final FleetPlan plan;
  private final Map<Long, Claim> seats = new HashMap<>();
  private final Set<Long> asked = new HashSet<>();
  private final Set<Claim> writing = new HashSet<>();
  private final Map<FleetLock, Long> resumes = new EnumMap<>(FleetLock.class);
  private final long latency;
  private final long stopTime;
  private Claim membership;
  private long wakeUp = FOREVER;
  private boolean lookingUp;
  private boolean broken;
  private boolean dead;

  ModelWorker(ModelFleet fleet, long latency, long stopTime, boolean isOld) {
    this.fleet = fleet;
    this.latency = latency;
    this.stopTime = stopTime;
    this.isOld = isOld;
    plan = new FleetPlan(fleet.n, GRACE, this, fleet.now);
  }

  void begin() {
    input(() -> {});
  }

  WorkerStatus status() {
    return plan.status(fleet.now);
  }

  String value() {
    return membership.value;
  }

  long running() {
    return working.values().stream().filter(work -> work.isRunning && !work.isStopping()).count();
  }

  boolean hasLeft() {
    return plan.hasLeft();
  }

  void leave() {
    fleet.workers.remove(this);
    input(plan::leave);
  }

  /** It keeps its holds and its places in the queues for a TTL. */
  void crash() {
    dead = true;
    fleet.workers.remove(this);
    fleet.after(TTL, () -> fleet.members.removeAllOf(this));
    fleet.after(TTL, () -> fleet.partitions.removeAllOf(this));
  }

  void loseMembership() {
    Claim lost = membership;
    if (fleet.members.holders.contains(lost)) {
      fleet.members.remove(lost);
      replyDuring(lost, plan::onMembershipLost);
    }
  }

  /** The partition is free at once, so the work outlives its lease. */
  void lose(Claim claim) {
    fleet.partitions.remove(claim);
    reply(() -> {
      Work work = working.get(claim.slot);
      boolean hasWork = work != null && work.claim == claim;
      if (hasWork) {
        work.lost = true;
      }
      plan.seats.onLost(claim.seat);
      assertFalse(hasWork && work.abortedAt == FOREVER, "lost work goes on");
    });
  }

  /** Makes all its work fail, or succeed again. */
  void setBroken(boolean isBroken) {
    broken = isBroken;
    failBrokenWork();
  }

  void failBrokenWork() {
    working.values().forEach(this::failIfBroken);
  }

  private void failIfBroken(Work work) {
    if (work.isRunning && !work.isStopping() && (broken || fleet.poisoned.get(work.claim.slot))) {
      work.isRunning = false;
      fleet.after(MILLISECOND, () -> input(() -> plan.seats.onReturned(work.claim.seat, FAILURE)));
    }
  }

  private void input(Runnable input) {
    if (dead) {
      return;
    }
    plan.advance(fleet.now);
    input.run();
    long due = plan.act();
    assertTrue(due > fleet.now, "the plan would spin");
    if (due < FOREVER / 2 && due != wakeUp) {
      wakeUp = due;
      fleet.after(due - fleet.now, () -> input(() -> {}));
    }
  }

  private void send(Runnable request) {
    fleet.after(latency, request);
  }

  private void reply(Runnable input) {
    fleet.after(
        latency,
        () -> {
          if (silent) {
            reply(input);
          } else {
            input(input);
          }
        });
  }

  private void replyDuring(Claim term, Runnable input) {
    reply(() -> {
      if (membership == term) {
        input.run();
      }
    });
  }

  @Override
  public void join(String value) {
    assertNull(membership, "a second membership");
    Claim claim = new Claim(this, 0);
    membership = claim;
    claim.value = isOld ? "" : value;
    claim.onGrant = granted -> replyDuring(claim, () -> plan.onJoined(granted.token, TTL));
    send(() -> fleet.members.acquire(claim));
  }

  @Override
  public void checkQueue() {
    Claim term = membership;
    boolean queued = fleet.members.waiters.contains(term) && !silent;
    fleet.after(
        0,
        () -> {
          if (membership == term) {
            input(() -> plan.membership().onQueueChecked(queued));
          }
        });
  }

  @Override
  public void answer(String value) {
    Claim term = membership;
    assertTrue(writing.add(term), "two answers in flight");
    send(() -> {
      boolean succeeded = write(fleet.members, term, value);
      replyDuring(
          term,
          () -> {
            writing.remove(term);
            plan.membership().onAnswered(succeeded);
          });
    });
  }

  private boolean write(ModelFleet.Semaphore lock, Claim claim, String value) {
    return isOld || (failingWrites-- <= 0 && lock.setValue(claim, value));
  }

  @Override
  public void resign() {
    Claim former = membership;
    membership = null;
    writing.remove(former);
    resumes.clear();
    send(() -> fleet.members.remove(former));
  }

  @Override
  public void lookUp() {
    assertFalse(lookingUp, "two lookups in flight");
    assertTrue(lookups.isEmpty() || fleet.now - lookups.getLast() >= 250 * MILLISECOND);
    lookingUp = true;
    lookups.add(fleet.now);
    boolean fails = failingLookups-- > 0;
    send(() -> {
      FleetView view = view();
      reply(() -> {
        lookingUp = false;
        if (fails) {
          plan.onLookupFailed(new UnavailableException("no server answered in time"));
        } else {
          plan.onLookup(view);
        }
      });
    });
  }

  private FleetView view() {
    List<FleetMember> members =
        fleet.members.holders.stream()
            .map(claim -> FleetMember.parse(claim.token, isOld ? "" : claim.value))
            .toList();
    BitSet inService = fleet.n.isPresent() ? null : (BitSet) fleet.partitions.inService.clone();
    return new FleetView(members, !isOld && !fleet.members.waiters.isEmpty(), inService);
  }

  @Override
  public void watch(FleetLock which) {
    Claim term = membership;
    long after = resumes.getOrDefault(which, 0L);
    resumes.remove(which);
    Runnable answer =
        () -> {
          long version = fleet.lock(which).version;
          replyDuring(
              term,
              () -> {
                resumes.put(which, version);
                plan.lookups.onChange(which);
              });
        };
    if (watchFails) {
      replyDuring(term, () -> plan.lookups.onWatchFailed(which));
    } else if (!watchHangs) {
      send(() -> fleet.lock(which).watch(after, answer));
    }
  }

  @Override
  public void ask(long seat) {
    asked.add(seat);
    assertTrue(asked.size() <= 64, "too many acquires wait");
    Claim claim = new Claim(this, seat);
    seats.put(seat, claim);
    claim.onGrant = granted -> reply(() -> onGrant(claim));
    send(() -> fleet.partitions.acquire(claim));
  }

  private void onGrant(Claim claim) {
    if (asked.remove(claim.seat)) {
      NamedSlot slot = new NamedSlot(claim.slot, "", Map.of(), true);
      plan.seats.onGranted(claim.seat, slot, claim.token, TTL);
      if (!fleet.partitions.holders.contains(claim)) { // the news of its loss was ignored
        lose(claim);
      }
    }
  }

  @Override
  public void drop(long seat) {
    Claim claim = seats.remove(seat);
    Work work = working.get(claim.slot);
    assertFalse(work != null && work.claim == claim, "a partition is released under its work");
    asked.remove(seat);
    send(() -> fleet.partitions.remove(claim));
  }

  @Override
  public void run(long seat) {
    Claim claim = seats.get(seat);
    Work work = working.computeIfAbsent(claim.slot, _ -> new Work(claim));
    assertTrue(work.claim == claim && !work.isRunning, "a partition runs twice in one worker");
    assertFalse(work.isStopping(), "stopped work runs again");
    fleet.starts += work.runs.isEmpty() ? 1 : 0;
    work.runs.add(fleet.now);
    work.isRunning = true;
    failIfBroken(work);
  }

  private Work workOf(long seat) {
    Claim claim = seats.get(seat);
    Work work = working.get(claim.slot);
    assertTrue(work != null && work.claim == claim, "no such work");
    return work;
  }

  @Override
  public void stop(long seat) {
    Work work = workOf(seat);
    assertFalse(work.isStopping());
    work.stoppedAt = fleet.now;
    fleet.after(work.isRunning ? stopTime : 0, () -> endUnlessHung(work));
  }

  private void endUnlessHung(Work work) {
    if (hangs && work.isRunning) {
      fleet.after(100 * MILLISECOND, () -> endUnlessHung(work));
      return;
    }
    input(() -> {
      assertTrue(fleet.now <= work.stoppedAt + GRACE || work.abortedAt != FOREVER, "no abort");
      working.remove(work.claim.slot);
      plan.seats.onEnded(work.claim.seat);
    });
  }

  @Override
  public void abort(long seat) {
    Work work = workOf(seat);
    assertEquals(FOREVER, work.abortedAt);
    assertTrue(work.lost || fleet.now == work.stoppedAt + GRACE, "an abort within the grace");
    work.abortedAt = fleet.now;
  }

  @Override
  public void mark(long seat, String value) {
    Claim claim = seats.get(seat);
    assertTrue(writing.add(claim), "two values of one hold in flight");
    assertTrue(writing.stream().filter(each -> each.seat != 0).count() <= 64, "too many values");
    send(() -> {
      boolean succeeded = write(fleet.partitions, claim, value);
      reply(() -> {
        writing.remove(claim);
        plan.marks.onOutcome(seat, succeeded);
      });
    });
  }

  @Override
  public void reportDelay(int partition) {
    log.add("delay " + partition);
  }

  @Override
  public void reportCutOff(DlmException cause) {
    log.add("cut off");
  }

  @Override
  public void reportContact() {
    log.add("contact");
  }

  @Override
  public void reportUnwell(String why) {
    log.add("unwell");
  }
}
