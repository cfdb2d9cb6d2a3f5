package dlm.client.internal.engine;

import static dlm.client.internal.engine.FleetPlanTest.LATENCY;
import static dlm.client.internal.engine.FleetPlanTest.assertBalanced;
import static dlm.client.internal.engine.FleetPlanTest.balanced;
import static dlm.client.internal.engine.ModelFleet.GRACE;
import static dlm.client.internal.engine.ModelFleet.TTL;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static java.util.Collections.nCopies;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.PartitionStatus;
import dlm.client.WorkerStatus.State;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/** A sick worker harms only its own share, and knows its state. */
class SickFleetTest {
  private static List<PartitionStatus.State> states(ModelWorker worker) {
    return worker.status().partitions().stream().map(PartitionStatus::state).toList();
  }

  private static void loseOnePartition(ModelWorker worker) {
    worker.lose(worker.working.values().iterator().next().claim);
  }

  @Property(tries = 60, seed = "1")
  void twoThirdsRunDuringACrashLoopOfOneOfFour(
      @ForAll @IntRange(min = 3, max = 16) int each,
      @ForAll @IntRange(min = 10, max = 2000) int lifeMillis,
      @ForAll @IntRange(min = 100, max = 5000) int restartMillis,
      @ForAll boolean isPool) {
    ModelFleet fleet = balanced(new ModelFleet(4 * each, isPool), 4);
    crashInALoop(fleet, fleet.workers.getLast(), lifeMillis, restartMillis);
    double mean = fleet.meanRunning(6 * TTL);
    assertTrue(mean >= 4 * each * 2 / 3.0, mean + " of " + 4 * each);
  }

  private static void crashInALoop(ModelFleet fleet, ModelWorker copy, int life, int restart) {
    copy.crash();
    fleet.after(
        restart * MILLISECOND,
        () -> {
          ModelWorker next = fleet.add(LATENCY, 0);
          fleet.after(life * MILLISECOND, () -> crashInALoop(fleet, next, life, restart));
        });
  }

  @Example
  void theSurvivorsTakeOverWhileACrashLoopGoesOn() {
    ModelFleet fleet = balanced(new ModelFleet(12, true), 4);
    crashInALoop(fleet, fleet.workers.getLast(), 30, 1000); // dies before it asks for anything
    fleet.run(3 * TTL);
    assertEquals(12, fleet.meanRunning(TTL));

    fleet.workers.getFirst().leave();
    fleet.add(LATENCY, 0);
    fleet.run(3 * TTL);
    assertEquals(12, fleet.meanRunning(TTL));
  }

  @Property(tries = 40, seed = "1")
  void aBrokenWorkerLeavesItsShareForFourTtls(
      @ForAll @IntRange(min = 2, max = 80) int each, @ForAll @IntRange(max = 2) int chosen) {
    ModelFleet fleet = balanced(3 * each, 3);
    ModelWorker broken = fleet.workers.get(chosen);
    broken.setBroken(true);
    fleet.run(TTL);
    assertTrue(broken.value().endsWith(" work=failing"), broken.value());
    assertEquals(nCopies(each, PartitionStatus.State.FAILING), states(broken));

    fleet.run(TTL);
    assertTrue(broken.value().endsWith(" unwell=failing"), broken.value());
    assertEquals(State.UNWELL, broken.status().state());
    assertTrue(broken.status().error().orElseThrow().contains("no database"));
    assertEquals(List.of("unwell"), broken.log);
    broken.setBroken(false);
    assertEquals(3 * each, fleet.meanRunning(3 * TTL));
    assertEquals(0, broken.working.size());

    fleet.run(TTL);
    assertBalanced(fleet);
    assertEquals(State.JOINED, broken.status().state());
  }

  @Property(tries = 20, seed = "1")
  void aWorkerThatRecoversWithinATtlKeepsItsShare(
      @ForAll @IntRange(min = 1, max = 10) int seconds) {
    ModelFleet fleet = balanced(6, 2);
    int starts = fleet.starts;
    fleet.workers.getFirst().setBroken(true);
    fleet.run(seconds * SECOND);
    fleet.workers.getFirst().setBroken(false);
    fleet.run(3 * TTL);
    assertEquals(starts, fleet.starts);
  }

  @Property(tries = 60, seed = "1")
  void everybodysFailureMovesNothing(
      @ForAll @IntRange(min = 1, max = 150) int partitions,
      @ForAll @IntRange(min = 1, max = 5) int workers,
      @ForAll @IntRange(min = 1, max = 60) int seconds,
      @ForAll @IntRange(max = 5000) int spreadMillis) {
    ModelFleet fleet = balanced(partitions, workers);
    int starts = fleet.starts;
    for (boolean isBroken : List.of(true, false)) {
      for (ModelWorker worker : fleet.workers) {
        worker.setBroken(isBroken);
        fleet.run(spreadMillis * MILLISECOND / workers);
      }
      fleet.run(isBroken ? seconds * SECOND : 2 * TTL);
    }
    assertEquals(starts, fleet.starts);
    assertBalanced(fleet);
  }

  @Example
  void everybodysFailureShowsInTheValuesAndTheStatus() {
    ModelFleet fleet = balanced(200, 2);
    fleet.poison(0, 200);
    fleet.run(2 * TTL);
    ModelWorker worker = fleet.workers.getFirst();
    assertEquals(nCopies(200, "failing"), fleet.marks());
    assertTrue(worker.value().endsWith(" work=failing"), worker.value());
    assertEquals(State.UNWELL, worker.status().state());

    fleet.poisoned.clear();
    fleet.run(2 * TTL);
    assertEquals(nCopies(200, ""), fleet.marks());
    assertEquals(State.JOINED, worker.status().state());
    assertEquals(
        Optional.of(ModelWorker.FAILURE), worker.status().partitions().getFirst().lastError());
  }

  @Property(tries = 60, seed = "1")
  void aPoisonPartitionMovesNothing(
      @ForAll @IntRange(min = 1, max = 12) int partitions,
      @ForAll @IntRange(min = 1, max = 6) int workers,
      @ForAll @IntRange(max = 11) int chosen) {
    ModelFleet fleet = balanced(partitions, workers);
    int starts = fleet.starts;
    int poison = chosen % partitions;
    fleet.poison(poison, poison + 1);
    fleet.run(6 * TTL);
    assertEquals(starts, fleet.starts);
    assertEquals(
        IntStream.range(0, partitions).mapToObj(each -> each == poison ? "failing" : "").toList(),
        fleet.marks());
    assertTrue(fleet.workers.stream().allMatch(worker -> worker.status().ready()));
  }

  @Example
  void thePauseAfterFailuresDoublesUpToAQuarterOfTheTtl() {
    ModelFleet fleet = new ModelFleet(1, false);
    fleet.poison(0, 1);
    ModelWorker worker = fleet.add(LATENCY, 0);
    fleet.run(9 * SECOND);
    List<Long> runs = worker.working.get(0).runs;
    assertEquals(
        List.of(1001L, 2001L, 2501L, 2501L),
        IntStream.range(1, runs.size())
            .mapToObj(i -> (runs.get(i) - runs.get(i - 1)) / MILLISECOND)
            .toList());
  }

  @Example
  void aWorkerOfTheLastReleaseKeepsAnUnwellOneInTheCount() {
    ModelFleet fleet = balanced(12, 2);
    fleet.addOld(LATENCY, 0);
    fleet.run(SECOND);
    assertBalanced(fleet);
    fleet.workers.getFirst().setBroken(true);
    fleet.run(3 * TTL);
    assertTrue(fleet.workers.getFirst().value().endsWith(" unwell=failing"));
    assertEquals(List.of(4, 4, 4), fleet.counts());
  }

  @Property(tries = 40, seed = "1")
  void aLostPartitionLeavesTheWorkerThatHangsOnIt(
      @ForAll @IntRange(min = 1, max = 20) int each,
      @ForAll @IntRange(min = 2, max = 4) int count) {
    ModelFleet fleet = balanced(each * count, count);
    ModelWorker hung = fleet.workers.getFirst();
    ModelWorker.Work work = hung.working.values().iterator().next();
    hung.hangs = true;
    hung.lose(work.claim);
    fleet.run(GRACE);
    assertEquals(State.JOINED, hung.status().state());
    assertEquals(List.of("delay " + work.claim.slot), hung.log);

    fleet.run(2 * SECOND);
    assertTrue(hung.value().endsWith(" unwell=hung"), hung.value());
    assertEquals(0, hung.running());
    assertTrue(
        fleet.workers.stream()
            .skip(1)
            .anyMatch(other -> other.working.containsKey(work.claim.slot)));

    hung.hangs = false;
    fleet.run(3 * SECOND);
    assertBalanced(fleet);
  }

  @Example
  void aSoleHungWorkerKeepsItsOtherPartitions() {
    ModelFleet fleet = balanced(3, 1);
    ModelWorker hung = fleet.workers.getFirst();
    hung.hangs = true;
    loseOnePartition(hung);
    fleet.run(2 * TTL);
    assertEquals(List.of("hung", "", ""), fleet.marks());
    assertEquals(
        List.of(
            PartitionStatus.State.HUNG,
            PartitionStatus.State.WAITING,
            PartitionStatus.State.RUNNING,
            PartitionStatus.State.RUNNING),
        states(hung));
  }

  @Example
  void aHungMemberMakesRoomForTheSpare() {
    ModelFleet fleet = balanced(1, 2);
    ModelWorker hung = fleet.workers.getFirst();
    assertEquals(State.STANDING_BY, fleet.workers.getLast().status().state());
    hung.hangs = true;
    loseOnePartition(hung);
    fleet.run(GRACE + 3 * SECOND);
    assertEquals(1, fleet.workers.getLast().running());
    assertEquals("seen=0 unwell=hung", hung.value());
  }

  @Example
  void workThatIgnoresALeaveIsMarkedAndKeepsItsPartition() {
    ModelFleet fleet = balanced(1, 1);
    ModelWorker worker = fleet.workers.getFirst();
    worker.hangs = true;
    worker.leave();
    fleet.run(2 * GRACE - MILLISECOND);
    assertEquals(State.STOPPED, worker.status().state());
    assertEquals(List.of(PartitionStatus.State.STOPPING), states(worker));
    assertEquals(List.of(""), fleet.marks());

    fleet.run(2 * SECOND);
    assertEquals(List.of("hung"), fleet.marks());
    assertFalse(worker.hasLeft());
    worker.hangs = false;
    fleet.run(SECOND);
    assertTrue(worker.hasLeft());
    assertEquals(List.of(), fleet.marks());
  }

  @Example
  void aLossAfterTheAbortStillMakesTheWorkerUnwell() {
    ModelFleet fleet = balanced(2, 1);
    ModelWorker worker = fleet.workers.getFirst();
    worker.hangs = true;
    fleet.add(LATENCY, 0);
    fleet.run(3 * GRACE);
    assertEquals(List.of("", "hung"), fleet.marks());
    assertEquals(State.JOINED, worker.status().state());

    worker.lose(worker.working.get(1).claim);
    fleet.run(2 * SECOND);
    assertEquals(State.UNWELL, worker.status().state());
  }

  @Example
  void anOutageIsLoggedAfterFiveSecondsAndThenOnceAMinute() {
    ModelFleet fleet = new ModelFleet(1, false);
    ModelWorker worker = fleet.add(LATENCY, 0);
    worker.silent = true;
    assertEquals(State.CUT_OFF, worker.status().state());
    fleet.run(5 * SECOND - MILLISECOND);
    assertEquals(List.of(), worker.log);
    fleet.run(60 * SECOND);
    assertEquals(List.of("cut off"), worker.log);
    fleet.run(SECOND);
    worker.silent = false;
    fleet.run(SECOND);
    assertEquals(List.of("cut off", "cut off", "contact"), worker.log);
    assertEquals(State.JOINED, worker.status().state());
  }

  @Example
  void aMemberAndASpareBothNoticeAnOutage() {
    ModelFleet fleet = balanced(1, 2);
    fleet.workers.forEach(worker -> worker.silent = true);
    fleet.run(10 * SECOND);
    fleet.workers.forEach(worker -> assertEquals(State.CUT_OFF, worker.status().state()));
    fleet.workers.forEach(worker -> worker.silent = false);
    fleet.run(2 * SECOND);
    fleet.workers.forEach(worker -> assertTrue(worker.status().ready()));
  }

  @Example
  void aFailedLookupCutsOffAtOnce() {
    ModelFleet fleet = balanced(2, 1);
    ModelWorker worker = fleet.workers.getFirst();
    worker.failingLookups = 1;
    fleet.add(LATENCY, 0);
    fleet.run(500 * MILLISECOND);
    assertEquals(Optional.of("no server answered in time"), worker.status().error());
    fleet.run(SECOND);
    assertEquals(State.JOINED, worker.status().state());
    assertEquals(List.of(), worker.log);
  }
}
