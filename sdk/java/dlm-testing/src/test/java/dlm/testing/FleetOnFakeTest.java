package dlm.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.FleetRules;
import dlm.client.InvalidArgumentException;
import dlm.client.Partition;
import dlm.client.WorkerStatus;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class FleetOnFakeTest extends FleetRules {
  private final FakeCluster fake = new FakeCluster();

  @Override
  protected Dlm client(String label) {
    return fake.client(label);
  }

  @Override
  protected void revoke(String lock) {
    fake.revoke(lock);
  }

  @Override
  protected void definePool(String... slots) {
    fake.applyInventory(
        partitions, Arrays.stream(slots).map(slot -> Map.of("name", slot, "db", slot)).toList());
  }

  @Override
  protected void setInService(String slot, boolean enabled) {
    int _ = enabled ? fake.enableSlot(partitions, slot) : fake.disableSlot(partitions, slot);
  }

  @AfterEach
  @Override
  protected void stopWorkers() throws Exception {
    try (fake) {
      super.stopWorkers();
    }
  }

  @Test
  void theLossOfOnePartitionRestartsOnlyThat() throws Exception {
    join("a", 4);
    awaitBalance(Map.of("a", 4), 4);
    join("b", 4);
    awaitBalance(Map.of("a", 2, "b", 2), 6);
    fake.loseSlot(partitions, 3);
    awaitBalance(Map.of("a", 2, "b", 2), 7);
    assertThrows(InvalidArgumentException.class, () -> fake.loseSlot(partitions, 4));
  }

  @Test
  void theLossOfOneWorkerStopsOnlyItsWorkAndItJoinsAgain() throws Exception {
    Map<Long, Partition> ofA = new ConcurrentHashMap<>();
    Map<Long, Partition> ofB = new ConcurrentHashMap<>();
    new Worker("a", 4, partition -> run(partition, ofA));
    until(() -> ofA.size() == 4);
    new Worker("b", 4, partition -> run(partition, ofB));
    until(() -> ofA.size() == 2 && ofB.size() == 2);
    List<Partition> lost = List.copyOf(ofA.values());
    List<Partition> kept = List.copyOf(ofB.values());

    fake.loseClient("a");
    assertTrue(lost.stream().allMatch(each -> each.shouldStop() && !each.isHeld()));
    until(() -> fake.holders(members).equals(List.of("b", "a")));
    until(() -> ofA.size() == 2 && ofB.size() == 2 && lost.stream().noneMatch(ofA::containsValue));
    assertTrue(kept.stream().noneMatch(Partition::shouldStop));
    assertThrows(InvalidArgumentException.class, () -> fake.loseClient("nobody"));
  }

  private static void run(Partition partition, Map<Long, Partition> running) {
    running.put(partition.token(), partition);
    sleepUntilStopped();
    running.remove(partition.token());
  }

  @Test
  void workThatOutlivesItsLeaseDelaysItsSuccessorInTheSameWorker() throws Exception {
    CountDownLatch finish = new CountDownLatch(1);
    BlockingQueue<Partition> started = new LinkedBlockingQueue<>();
    new Worker(
        "a",
        1,
        partition -> {
          started.add(partition);
          sleepUntilStopped();
          finish.await();
        });
    Partition old = started.take();
    List<String> logged = new CopyOnWriteArrayList<>();
    Logger logger = Logger.getLogger("dlm");
    logger.setFilter(record -> logged.add(record.getMessage()));
    try {
      fake.loseClient("a");
      until(() -> fake.holders(partitions).equals(List.of("a")));
      String warning = "partition 0 of \"" + name + "\" waits for work";
      until(() -> logged.stream().anyMatch(line -> line.contains(warning)));
      Thread.sleep(200); // gives a wrong start its chance
      assertNull(started.peek());
    } finally {
      logger.setFilter(null);
      finish.countDown();
    }
    assertTrue(started.take().token() > old.token());
  }

  @Test
  void aWorkerOutlastsAnOutage() throws Exception {
    join("a", 2);
    awaitBalance(Map.of("a", 2), 2);
    fake.beginOutage();
    Worker b = join("b", 2);
    until(() -> b.client.workerStatus(name).error().orElse("").contains("outage"));
    assertEquals(WorkerStatus.State.CUT_OFF, b.client.workerStatus(name).state());
    assertFalse(b.ended.isDone());
    assertEquals(2, starts());
    fake.endOutage();
    awaitBalance(Map.of("a", 1, "b", 1), 3);
  }
}
