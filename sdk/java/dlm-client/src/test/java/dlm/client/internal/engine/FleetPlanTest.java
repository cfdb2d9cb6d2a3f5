package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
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
  private static final long TTL = 10 * SECOND;
  private static final long LATENCY = 20 * MILLISECOND;

  enum Kind {
    JOIN,
    LEAVE,
    CRASH,
    LOSE_MEMBERSHIP,
    LOSE_PARTITION,
    HANG_WATCH,
    FAIL_WATCH,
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
    if (change.kind == Kind.JOIN || fleet.workers.isEmpty()) {
      fleet.add((1 + number % 300) * MILLISECOND, number % 7 * SECOND);
      return;
    }
    ModelFleet.Worker worker = fleet.workers.get(number % fleet.workers.size());
    List<ModelFleet.Claim> held = fleet.partitions.holders;
    switch (change.kind) {
      case LEAVE, CRASH -> worker.end(change.kind == Kind.CRASH, TTL);
      case LOSE_MEMBERSHIP -> worker.loseMembership();
      case LOSE_PARTITION -> {
        if (!held.isEmpty()) {
          ModelFleet.Claim claim = held.get(number % held.size());
          claim.owner.lose(claim);
        }
      }
      case HANG_WATCH -> worker.watchHangs = true;
      case FAIL_WATCH -> worker.watchFails = true;
      default -> worker.failingLookups = 3;
    }
  }

  private static List<Integer> counts(ModelFleet fleet) {
    return fleet.workers.stream().map(worker -> worker.working.size()).toList();
  }

  private static void assertBalanced(ModelFleet fleet) {
    List<Integer> counts = counts(fleet).stream().sorted().toList();
    assertEquals(fleet.partitionCount, counts.stream().mapToInt(count -> count).sum());
    assertTrue(counts.get(counts.size() - 1) - counts.get(0) <= 1, "unbalanced: " + counts);
    for (ModelFleet.Worker worker : fleet.workers) {
      for (ModelFleet.Claim claim : worker.working.values()) {
        assertTrue(fleet.partitions.holders.contains(claim), "work without its partition");
        assertFalse(claim.stopping);
      }
    }
  }

  private static ModelFleet balanced(int partitions, int workers) {
    ModelFleet fleet = new ModelFleet(partitions);
    for (int i = 0; i < workers; i++) {
      fleet.add(LATENCY, 0);
    }
    fleet.run(20 * SECOND);
    assertBalanced(fleet);
    return fleet;
  }

  @Property(tries = 300)
  void anyChangesEndInBalanceAndRest(
      @ForAll @IntRange(min = 1, max = 150) int partitions,
      @ForAll("changes") List<Change> changes) {
    ModelFleet fleet = new ModelFleet(partitions);
    for (Change change : changes) {
      apply(fleet, change);
      fleet.run(change.pauseMillis * MILLISECOND);
    }
    fleet.add(LATENCY, 0);
    fleet.run(90 * SECOND);
    assertBalanced(fleet);

    int starts = fleet.starts;
    fleet.workers.forEach(worker -> worker.lookups.clear());
    fleet.run(20 * SECOND);
    assertEquals(starts, fleet.starts);
    for (ModelFleet.Worker worker : fleet.workers) {
      assertTrue(worker.lookups.size() <= (worker.watchFails ? 20 : 4), "" + worker.lookups);
    }
  }

  @Property(tries = 200)
  void oneJoinOrLeaveMovesOnlyItsOwnShareWithinASecond(
      @ForAll @IntRange(min = 1, max = 100) int partitions,
      @ForAll @IntRange(min = 1, max = 12) int workers,
      @ForAll @IntRange(max = 12) int leaver) {
    ModelFleet fleet = balanced(partitions, workers);
    int starts = fleet.starts;
    ModelFleet.Worker joiner = fleet.add(LATENCY, 0);
    fleet.run(SECOND);
    assertBalanced(fleet);
    assertEquals(partitions / (workers + 1), joiner.working.size());
    assertEquals(joiner.working.size(), fleet.starts - starts);

    starts = fleet.starts;
    ModelFleet.Worker leaving = fleet.workers.get(leaver % fleet.workers.size());
    int share = leaving.working.size();
    leaving.end(false, TTL);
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
    assertEquals(List.of(0), counts(fleet));
    fleet.run(100 * MILLISECOND);
    assertEquals(List.of(1), counts(fleet));
  }

  @Example
  void aFailingWatchMeansALookupEverySecond() {
    ModelFleet fleet = new ModelFleet(1);
    ModelFleet.Worker worker = fleet.add(LATENCY, 0);
    worker.watchFails = true;
    fleet.run(10 * SECOND);
    assertEquals(10, worker.lookups.size());
  }

  @Example
  void theIntervalCountsFromTheEndOfALookup() {
    ModelFleet fleet = new ModelFleet(1);
    ModelFleet.Worker worker = fleet.add(SECOND, 0);
    worker.watchHangs = true;
    fleet.run(10 * SECOND);
    assertEquals(List.of(2 * SECOND, 9 * SECOND), worker.lookups);
  }

  @Example
  void aSmallerShareCancelsAcquiresBeforeItStopsWork() {
    ModelFleet fleet = new ModelFleet(12);
    ModelFleet.Worker slow = fleet.add(LATENCY, 60 * SECOND);
    fleet.run(SECOND);
    ModelFleet.Worker second = fleet.add(LATENCY, 0);
    fleet.run(SECOND);
    List.copyOf(slow.working.values()).subList(9, 12).forEach(fleet.partitions::remove);
    fleet.run(SECOND);
    assertEquals(3, second.working.size());
    int starts = fleet.starts;
    fleet.add(LATENCY, 0); // the second worker is now due 4, and has asked for 6
    fleet.run(SECOND);
    assertEquals(3, second.working.size());
    assertEquals(starts, fleet.starts);
  }
}
