package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.NamedSlot;
import dlm.client.internal.engine.FleetMember.Health;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.constraints.IntRange;

/** Drawn changes of a fleet. The model itself checks each action for overlap and for its rate. */
class FleetPlanTest {
  static final long LATENCY = 20 * MILLISECOND;

  enum Kind {
    JOIN,
    JOIN_OLD,
    CHANGE_POOL,
    LEAVE,
    CRASH,
    LOSE_MEMBERSHIP,
    LOSE_PARTITION,
    HANG_WORK,
    FAIL_WORK,
    POISON,
    HANG_WATCH,
    FAIL_WATCH,
    FAIL_WRITES,
    FAIL_LOOKUPS
  }

  /** The number chooses a worker, a partition, or a new worker's speed. */
  record Change(Kind kind, int number, int pauseMillis) {}

  @Provide
  Arbitrary<List<Change>> changes() {
    return Combinators.combine(
            Arbitraries.oneOf(Arbitraries.just(Kind.JOIN), Arbitraries.of(Kind.class)),
            Arbitraries.integers().between(0, 999),
            Arbitraries.integers().between(0, 3000))
        .as(Change::new)
        .list()
        .ofMaxSize(30);
  }

  private static void apply(ModelFleet fleet, Change change) {
    int number = change.number;
    long latency = (1 + number % 300) * MILLISECOND;
    if (change.kind == Kind.JOIN || fleet.workers.isEmpty()) {
      fleet.add(latency, number % 7 * SECOND);
      return;
    }
    ModelWorker worker = fleet.workers.get(number % fleet.workers.size());
    List<ModelFleet.Claim> held = fleet.partitions.holders;
    switch (change.kind) {
      case JOIN_OLD -> {
        if (fleet.n.isPresent()) {
          fleet.addOld(latency, number % 7 * SECOND);
        }
      }
      case CHANGE_POOL -> {
        if (fleet.n.isEmpty()) {
          int slot = number % (fleet.partitions.inService.length() + 2);
          fleet.partitions.setInService(slot, !fleet.partitions.inService.get(slot));
        }
      }
      case LEAVE -> worker.leave();
      case CRASH -> worker.crash();
      case LOSE_MEMBERSHIP -> worker.loseMembership();
      case LOSE_PARTITION -> {
        if (!held.isEmpty()) {
          ModelFleet.Claim claim = held.get(number % held.size());
          claim.owner.lose(claim);
        }
      }
      case HANG_WORK -> {
        worker.hangs = true;
        fleet.after(number % 30 * SECOND, () -> worker.hangs = false);
      }
      case FAIL_WORK -> {
        worker.setBroken(true);
        fleet.after(number % 30 * SECOND, () -> worker.setBroken(false));
      }
      case POISON -> {
        fleet.poison(0, number % 2 == 0 ? 1 : 1000);
        fleet.after(number % 30 * SECOND, fleet.poisoned::clear);
      }
      case HANG_WATCH -> worker.watchHangs = true;
      case FAIL_WATCH -> worker.watchFails = true;
      case FAIL_WRITES -> worker.failingWrites = 3;
      default -> worker.failingLookups = 3;
    }
  }

  static void assertBalanced(ModelFleet fleet) {
    List<Integer> counts = fleet.counts().stream().sorted().toList();
    assertTrue(counts.getLast() - counts.getFirst() <= 1, "unbalanced: " + counts);
    BitSet running = new BitSet();
    for (ModelWorker worker : fleet.workers) {
      for (ModelWorker.Work work : worker.working.values()) {
        assertTrue(fleet.partitions.holders.contains(work.claim), "work without its partition");
        assertFalse(work.isStopping());
        running.set(work.claim.slot, work.isRunning);
      }
    }
    assertEquals(fleet.partitions.inService, running);
  }

  static ModelFleet balanced(int partitions, int workers) {
    return balanced(new ModelFleet(partitions, false), workers);
  }

  static ModelFleet balanced(ModelFleet fleet, int workers) {
    for (int i = 0; i < workers; i++) {
      fleet.add(LATENCY, 0);
    }
    fleet.run(20 * SECOND);
    assertBalanced(fleet);
    return fleet;
  }

  @Property(tries = 300, seed = "1")
  void anyChangesEndInBalanceAndRest(
      @ForAll @IntRange(min = 1, max = 150) int partitions,
      @ForAll boolean isPool,
      @ForAll("changes") List<Change> changes) {
    ModelFleet fleet = new ModelFleet(partitions, isPool);
    for (Change change : changes) {
      apply(fleet, change);
      fleet.run(change.pauseMillis * MILLISECOND);
    }
    fleet.add(LATENCY, 0);
    fleet.run(180 * SECOND);
    assertBalanced(fleet);
    assertTrue(fleet.marks().stream().allMatch(String::isEmpty), "" + fleet.marks());

    int starts = fleet.starts;
    int writes = fleet.writes;
    fleet.workers.forEach(worker -> worker.lookups.clear());
    fleet.run(20 * SECOND);
    assertEquals(starts, fleet.starts);
    assertEquals(writes, fleet.writes);
    for (ModelWorker worker : fleet.workers) {
      assertTrue(worker.lookups.size() <= (worker.watchFails ? 20 : 4), "" + worker.lookups);
      assertTrue(worker.status().ready(), "" + worker.status());
    }
  }

  @Property(tries = 200, seed = "1")
  void oneJoinOrLeaveMovesOnlyItsOwnShareWithinASecond(
      @ForAll @IntRange(min = 1, max = 100) int partitions,
      @ForAll @IntRange(min = 1, max = 12) int workers,
      @ForAll @IntRange(max = 12) int leaver,
      @ForAll boolean isPool) {
    ModelFleet fleet = balanced(new ModelFleet(partitions, isPool), workers);
    int starts = fleet.starts;
    ModelWorker joiner = fleet.add(LATENCY, 0);
    fleet.run(SECOND);
    assertBalanced(fleet);
    assertEquals(partitions / (workers + 1), joiner.working.size());
    assertEquals(joiner.working.size(), fleet.starts - starts);

    starts = fleet.starts;
    ModelWorker leaving = fleet.workers.get(leaver % fleet.workers.size());
    int share = leaving.working.size();
    leaving.leave();
    fleet.run(SECOND);
    assertBalanced(fleet);
    assertEquals(share, fleet.starts - starts);
  }

  @Example
  void aFurtherWorkerBesideTwoHundredMovesFourOfAThousand() {
    ModelFleet fleet = balanced(1000, 200);
    int starts = fleet.starts;
    fleet.add(LATENCY, 0);
    fleet.run(SECOND);
    assertBalanced(fleet);
    assertEquals(4, fleet.starts - starts);
  }

  @Example
  void aSpareWorkerReadsNothing() {
    assertEquals(List.of(), balanced(2, 3).workers.get(2).lookups);
  }

  @Example
  void aLostPartitionIsAskedForAfterThePause() {
    ModelFleet fleet = balanced(1, 1);
    fleet.workers.get(0).lose(fleet.partitions.holders.get(0));
    fleet.run(SECOND);
    assertEquals(List.of(0), fleet.counts());
    fleet.run(100 * MILLISECOND);
    assertEquals(List.of(1), fleet.counts());
  }

  @Example
  void aFailingWatchMeansALookupEverySecond() {
    ModelFleet fleet = new ModelFleet(1, false);
    ModelWorker worker = fleet.add(LATENCY, 0);
    worker.watchFails = true;
    fleet.run(10 * SECOND);
    assertEquals(10, worker.lookups.size());
  }

  @Example
  void theIntervalCountsFromTheEndOfALookup() {
    ModelFleet fleet = new ModelFleet(1, false);
    ModelWorker worker = fleet.add(SECOND, 0);
    worker.watchHangs = true;
    fleet.run(10 * SECOND);
    assertEquals(List.of(2 * SECOND, 9 * SECOND), worker.lookups);
  }

  @Example
  void aSmallerShareCancelsAcquiresBeforeItStopsWork() {
    ModelFleet fleet = new ModelFleet(12, false);
    ModelWorker slow = fleet.add(LATENCY, 60 * SECOND);
    fleet.run(SECOND);
    ModelWorker second = fleet.add(LATENCY, 0);
    fleet.run(SECOND);
    slow.working.values().stream().skip(9).forEach(work -> fleet.partitions.remove(work.claim));
    fleet.run(SECOND);
    assertEquals(3, second.working.size());
    int starts = fleet.starts;
    fleet.add(LATENCY, 0); // the second worker is now due 4, and has asked for 6
    fleet.run(SECOND);
    assertEquals(3, second.working.size());
    assertEquals(starts, fleet.starts);
  }

  @Property(tries = 50, seed = "1")
  void aJoinWithoutAnyWatchTakesAnIntervalAndAFifth(
      @ForAll @IntRange(max = 5000) int firstMillis,
      @ForAll @IntRange(max = 5000) int secondMillis) {
    ModelFleet fleet = new ModelFleet(12, false);
    for (int pause : List.of(firstMillis, secondMillis)) {
      fleet.add(LATENCY, 0).watchHangs = true;
      fleet.run(20 * SECOND + pause * MILLISECOND);
    }
    fleet.add(LATENCY, 0).watchHangs = true;
    fleet.run(6500 * MILLISECOND);
    assertBalanced(fleet);
  }

  @Example
  void thePromotionOfASpareMovesOnlyTheLeaversPartition() {
    ModelFleet fleet = balanced(3, 4);
    int starts = fleet.starts;
    fleet.workers.getFirst().leave();
    fleet.run(20 * SECOND);
    assertBalanced(fleet);
    assertEquals(1, fleet.starts - starts);
  }

  @Example
  void aLargeFleetLooksUpLessOften() {
    ModelFleet fleet = balanced(500, 500);
    ModelWorker worker = fleet.workers.getFirst();
    worker.lookups.clear();
    fleet.run(30 * SECOND);
    assertEquals(3, worker.lookups.size());
  }

  @Property(tries = 100, seed = "1")
  void aSlotIsPausedOrAddedWithinASecondAndMovesAtMostOneOther(
      @ForAll @IntRange(min = 1, max = 40) int slots,
      @ForAll @IntRange(min = 1, max = 8) int workers,
      @ForAll @IntRange(max = 40) int chosen) {
    ModelFleet fleet = balanced(new ModelFleet(slots, true), workers);
    for (boolean enabled : List.of(false, true)) {
      int starts = fleet.starts;
      fleet.partitions.setInService(chosen % slots, enabled);
      fleet.run(SECOND);
      assertBalanced(fleet);
      assertTrue(fleet.starts - starts <= 1, fleet.starts - starts + " moves");
    }
  }

  @Example
  void aLookupSparesASlotThatWasGrantedAfterItBegan() {
    List<String> calls = new ArrayList<>();
    InvocationHandler recorder = (_, method, _) -> calls.add(method.getName());
    Class<?>[] types = {FleetActions.class};
    var actions = (FleetActions) Proxy.newProxyInstance(types[0].getClassLoader(), types, recorder);
    FleetPlan plan = new FleetPlan(OptionalInt.empty(), SECOND, actions, 0);
    FleetView onlySlotZero =
        new FleetView(
            List.of(FleetMember.parse(1, "seen=1")), false, BitSet.valueOf(new byte[] {1}));
    plan.act();
    plan.onJoined(1, 10 * SECOND);
    plan.act();
    plan.onLookup(onlySlotZero);
    plan.advance(5 * SECOND);
    plan.act();

    plan.seats.onGranted(1, new NamedSlot(7, "new", Map.of(), true), 2, 10 * SECOND);
    plan.onLookup(onlySlotZero);
    assertFalse(calls.contains("stop"));
    plan.advance(10 * SECOND);
    plan.act();
    plan.onLookup(onlySlotZero);
    assertTrue(calls.contains("stop"));
  }

  @Example
  void valuesAreReadWordByWord() {
    assertEquals(
        new FleetMember(9, 7, Health.UNWELL_HUNG), FleetMember.parse(9, "x=1 unwell=hung seen=7"));
    assertEquals(new FleetMember(9, 0, Health.WELL), FleetMember.parse(9, "seen=0 unwell=other"));
    for (String value : List.of("", "unwell=hung", "seen=", "seen=-1", "seen=" + "9".repeat(30))) {
      FleetMember old = FleetMember.parse(9, value);
      assertFalse(old.answers() || old.isUnwell(), value);
    }
  }
}
