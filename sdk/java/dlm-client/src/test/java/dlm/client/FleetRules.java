package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The rules of {@link Dlm#divide}, which hold on a server and on the fake. */
public abstract class FleetRules {
  /** No lease expires, so every move must follow a release. */
  private static final WorkerOptions NO_GRACE =
      WorkerOptions.DEFAULTS.withTtl(Duration.ofHours(1)).withGrace(Duration.ZERO);

  private static final WorkerOptions LONG_GRACE = NO_GRACE.withGrace(Duration.ofHours(1));

  protected final String name = UUID.randomUUID().toString();
  protected final String members = name + "/members";
  protected final String partitions = name + "/partitions";
  private final List<Worker> workers = new ArrayList<>();

  // What the judged work has seen. Guarded by this object.
  private final Map<Integer, String> owners = new HashMap<>();
  private final Map<Integer, Long> tokens = new HashMap<>();
  private final List<String> violations = new ArrayList<>();
  private int starts;

  protected abstract Dlm client(String label);

  protected abstract void revoke(String lock) throws Exception;

  /** Defines the fleet's pool. Each slot has the attribute {@code db}, which repeats its name. */
  protected abstract void definePool(String... slots) throws Exception;

  protected abstract void setInService(String slot, boolean enabled) throws Exception;

  /** A call that ends only with an exception. */
  protected interface Call {
    void run(Dlm client) throws InterruptedException;
  }

  /** A call of divide in its own thread. */
  protected final class Worker {
    public final Dlm client;
    public final CompletableFuture<Exception> ended = new CompletableFuture<>();
    private final Thread thread;

    public Worker(String label, int n, Partition.Work work) {
      this(client(label), dlm -> dlm.divide(name, n, NO_GRACE, work));
    }

    public Worker(Dlm client, Call call) {
      this.client = client;
      thread =
          new Thread(() -> ended.complete(assertThrows(Exception.class, () -> call.run(client))));
      workers.add(this);
      thread.start();
    }

    public void awaitState(WorkerStatus.State state) throws Exception {
      until(() -> client.workerStatus(name).state() == state);
    }

    public void leave() {
      thread.interrupt();
      assertInstanceOf(InterruptedException.class, ended.join());
    }
  }

  @AfterEach
  protected void stopWorkers() throws Exception {
    workers.forEach(worker -> worker.thread.interrupt());
    workers.forEach(worker -> worker.ended.join());
    try (Dlm observer = client("observer")) { // before a client's close could hide an orphan
      for (String lock : List.of(members, partitions)) {
        until(
            () -> observer.lookup(lock).equals(new LockState(List.of(), List.of(), Duration.ZERO)));
      }
    }
    workers.forEach(worker -> worker.client.close());
    assertEquals(List.of(), violations);
  }

  protected static void until(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      Thread.sleep(10);
    }
  }

  protected static void sleepUntilStopped() {
    assertThrows(InterruptedException.class, () -> Thread.sleep(Long.MAX_VALUE));
  }

  /** Starts a worker whose work is judged for overlap and tokens. */
  protected Worker join(String label, int n) {
    return new Worker(
        label,
        n,
        partition -> {
          onStart(label, partition);
          sleepUntilStopped();
          Thread.sleep(20); // an early release would show as an overlap
          onEnd(partition);
        });
  }

  private synchronized void onStart(String label, Partition partition) {
    starts++;
    String other = owners.put(partition.number(), label);
    Long earlier = tokens.put(partition.number(), partition.token());
    if (other != null || (earlier != null && earlier >= partition.token())) {
      violations.add(label + " starts " + partition + " beside " + other + ", after " + earlier);
    }
  }

  private synchronized void onEnd(Partition partition) {
    owners.remove(partition.number());
    if (!partition.shouldStop()) {
      violations.add(partition + " is interrupted, but need not stop");
    }
  }

  private synchronized Map<String, Integer> counts() {
    Map<String, Integer> counts = new HashMap<>();
    owners.values().forEach(label -> counts.merge(label, 1, Integer::sum));
    return counts;
  }

  protected synchronized int starts() {
    return starts;
  }

  /** Waits for a balance, which must have taken so many starts since the test began. */
  protected void awaitBalance(Map<String, Integer> counts, int allStarts) throws Exception {
    until(() -> starts() >= allStarts && counts().equals(counts));
    assertEquals(allStarts, starts());
  }

  @Test
  void joinsAndLeavesMoveOnlyWhatBalanceRequires() throws Exception {
    Worker a = join("a", 10);
    awaitBalance(Map.of("a", 10), 10);
    join("b", 10);
    awaitBalance(Map.of("a", 5, "b", 5), 15);
    join("c", 10);
    awaitBalance(Map.of("a", 4, "b", 3, "c", 3), 18);
    a.leave();
    assertFalse(counts().containsKey("a"));
    awaitBalance(Map.of("b", 5, "c", 5), 22);
  }

  @Test
  void oneClientHoldsAThousandPartitionsAndHandsThemOver() throws Exception {
    Worker a = join("a", 1000);
    awaitBalance(Map.of("a", 1000), 1000);
    join("b", 1000);
    awaitBalance(Map.of("a", 500, "b", 500), 1500);
    a.leave();
    awaitBalance(Map.of("b", 1000), 2000);
  }

  @Test
  void theFleetsOfOneClientAreIndependent() throws Exception {
    Worker a = join("a", 4);
    awaitBalance(Map.of("a", 4), 4);
    CountDownLatch started = new CountDownLatch(3);
    Partition.Work work =
        _ -> {
          started.countDown();
          sleepUntilStopped();
        };
    Worker inOtherFleet =
        new Worker(a.client, dlm -> dlm.divide(name + "-mail", 3, NO_GRACE, work));
    started.await();
    inOtherFleet.leave();
    awaitBalance(Map.of("a", 4), 4);
  }

  @Test
  void aSpareWorkerStandsBy() throws Exception {
    Worker a = join("a", 1);
    awaitBalance(Map.of("a", 1), 1);
    join("b", 1).awaitState(WorkerStatus.State.STANDING_BY);
    assertEquals(1, a.client.lookup(members).waiters().size());
    Worker c = join("c", 1);
    until(() -> a.client.lookup(members).waiters().size() == 2);
    c.leave();
    a.leave();
    awaitBalance(Map.of("b", 1), 2);
  }

  @Test
  void revokedHoldsAreTakenAgain() throws Exception {
    join("a", 3);
    awaitBalance(Map.of("a", 3), 3);
    revoke(partitions);
    awaitBalance(Map.of("a", 3), 6);
    revoke(members);
    awaitBalance(Map.of("a", 3), 9);
  }

  @Test
  void revokedWorkDelaysOnlyItsOwnPartition() throws Exception {
    CountDownLatch finish = new CountDownLatch(1);
    BlockingQueue<Integer> started = new LinkedBlockingQueue<>();
    new Worker(
        "a",
        2,
        partition -> {
          started.add(partition.number());
          sleepUntilStopped();
          if (partition.number() == 0) {
            finish.await();
          }
        });
    try {
      assertEquals(Set.of(0, 1), Set.of(started.take(), started.take()));
      revoke(partitions);
      assertEquals(1, started.take());
    } finally {
      finish.countDown();
    }
  }

  @Test
  void slowWorkDelaysOnlyItsOwnPartitionAndTheCall() throws Exception {
    CountDownLatch finish = new CountDownLatch(1);
    Map<Integer, Partition> running = new ConcurrentHashMap<>();
    Worker a =
        new Worker(
            "a",
            3,
            partition -> {
              running.put(partition.number(), partition);
              sleepUntilStopped();
              if (partition.number() == 0) {
                finish.await();
              }
            });
    until(() -> running.size() == 3);
    a.thread.interrupt();
    join("b", 3);
    awaitBalance(Map.of("b", 2), 2);
    a.thread.interrupt(); // a second interrupt does not end the wait for the work
    until(() -> !running.get(0).isHeld());
    until(() -> values(a.client, partitions).contains("hung"));
    assertEquals(WorkerStatus.State.STOPPED, a.client.workerStatus(name).state());
    assertFalse(a.ended.isDone());
    finish.countDown();
    awaitBalance(Map.of("b", 3), 3);
  }

  @Test
  void closingTheClientStopsTheWorkAndThenReleases() throws Exception {
    Worker a = join("a", 4);
    awaitBalance(Map.of("a", 4), 4);
    join("b", 4);
    awaitBalance(Map.of("a", 2, "b", 2), 6);
    a.client.close();
    LockLostException closed = assertInstanceOf(LockLostException.class, a.ended.join());
    assertEquals(Loss.Cause.CLIENT_CLOSED, closed.loss().cause());
    awaitBalance(Map.of("b", 4), 8);
    assertThrows(LockLostException.class, () -> a.client.divide(name, 4, partition -> {}));
  }

  @Test
  void workThatEndsIsRepeatedUnderTheSameHoldAndItsErrorIsLogged() throws Exception {
    List<Throwable> logged = new CopyOnWriteArrayList<>();
    Handler handler =
        new Handler() {
          @Override
          public void publish(LogRecord record) {
            if (record.getMessage().contains(name)) {
              logged.add(record.getThrown());
            }
          }

          @Override
          public void flush() {}

          @Override
          public void close() {}
        };
    Logger logger = Logger.getLogger("dlm");
    logger.addHandler(handler);
    try {
      Error failure = new StackOverflowError("planted");
      BlockingQueue<Long> runs = new LinkedBlockingQueue<>();
      AtomicInteger count = new AtomicInteger();
      Worker a =
          new Worker(
              "a",
              1,
              partition -> {
                runs.add(Thread.currentThread().isInterrupted() ? -1 : partition.token());
                switch (count.incrementAndGet()) {
                  case 1 -> throw failure;
                  case 2 -> Thread.currentThread().interrupt();
                  default -> Thread.sleep(Long.MAX_VALUE);
                }
              });
      long token = runs.take();
      assertEquals(List.of(token, token), List.of(runs.take(), runs.take()));
      assertEquals(
          List.of(
              new PartitionStatus(
                  0, "", token, PartitionStatus.State.RUNNING, Optional.of(failure))),
          a.client.workerStatus(name).partitions());
      a.leave();
      assertEquals(List.of(failure), logged);
    } finally {
      logger.removeHandler(handler);
    }
  }

  @Test
  void aCallbackStopsWorkThatIgnoresInterrupts() throws Exception {
    Set<Integer> running = ConcurrentHashMap.newKeySet();
    Worker a =
        new Worker(
            "a",
            2,
            partition -> {
              CompletableFuture<Boolean> socket = new CompletableFuture<>();
              partition.onAbort(() -> socket.complete(true));
              running.add(partition.number());
              socket.join();
            });
    until(() -> running.size() == 2);
    a.leave();
  }

  private static List<String> values(Dlm client, String lock) throws InterruptedException {
    return client.lookup(lock).holders().stream().map(LockState.Holder::value).toList();
  }

  @Test
  void aPlannedStopLeavesTheHoldValidUntilALoss() throws Exception {
    CompletableFuture<Partition> started = new CompletableFuture<>();
    CompletableFuture<Boolean> stopped = new CompletableFuture<>();
    CompletableFuture<Boolean> aborted = new CompletableFuture<>();
    Partition.Work work =
        partition -> {
          partition.onStop(() -> stopped.complete(true));
          partition.onAbort(() -> aborted.complete(true));
          started.complete(partition);
          sleepUntilStopped();
        };
    Worker a = new Worker(client("a"), dlm -> dlm.divide(name, 1, LONG_GRACE, work));
    Partition partition = started.get();
    a.thread.interrupt();
    stopped.get();
    until(() -> a.client.lookup(members).holders().isEmpty());
    assertTrue(partition.shouldStop() && partition.isHeld());
    assertFalse(aborted.isDone() || a.ended.isDone());

    revoke(partitions);
    aborted.get();
    assertFalse(partition.isHeld());
    assertInstanceOf(InterruptedException.class, a.ended.join());
  }

  @Test
  void aWorkerThatHangsOnLostWorkLeavesItsShareUntilThatReturns() throws Exception {
    CountDownLatch finish = new CountDownLatch(1);
    AtomicInteger runs = new AtomicInteger();
    Partition.Work work =
        _ -> {
          boolean isFirst = runs.incrementAndGet() == 1;
          sleepUntilStopped();
          if (isFirst) {
            finish.await();
          }
        };
    Worker a = new Worker("a", 4, work);
    try {
      until(() -> runs.get() == 4);
      revoke(partitions);
      a.awaitState(WorkerStatus.State.UNWELL);
      until(() -> values(a.client, members).getFirst().endsWith(" unwell=hung"));
      join("b", 4);
      until(() -> counts().equals(Map.of("b", 3))); // the revoked hold blocks the fourth
    } finally {
      finish.countDown();
    }
    a.awaitState(WorkerStatus.State.JOINED);
    until(() -> counts().equals(Map.of("b", 2)));
  }

  @Test
  void aPoolChangesWhileItsFleetRuns() throws Exception {
    definePool("acme", "bolt");
    Map<String, String> running = new ConcurrentHashMap<>();
    Partition.Work work =
        partition -> {
          running.put(partition.slot().name(), partition.slot().attributes().get("db"));
          sleepUntilStopped();
          running.remove(partition.slot().name());
        };
    Worker a = new Worker(client("a"), dlm -> dlm.dividePool(name, NO_GRACE, work));
    new Worker(a.client, dlm -> dlm.dividePool(name, NO_GRACE, work));
    until(() -> a.client.lookup(members).holders().size() == 2);
    until(() -> running.equals(Map.of("acme", "acme", "bolt", "bolt")));

    definePool("acme", "bolt", "cogs");
    until(() -> running.keySet().equals(Set.of("acme", "bolt", "cogs")));
    setInService("acme", false);
    until(() -> running.keySet().equals(Set.of("bolt", "cogs")));
    until(() -> a.client.lookup(partitions).holders().size() == 2);
    definePool("bolt", "cogs");
    setInService("bolt", false);
    setInService("cogs", false);
    until(running::isEmpty);
    a.awaitState(WorkerStatus.State.STANDING_BY);
    setInService("cogs", true);
    until(() -> running.keySet().equals(Set.of("cogs")));
  }

  @Test
  void aMissingPoolEndsTheCall() {
    Worker a = new Worker(client("a"), dlm -> dlm.dividePool(name, _ -> {}));
    String message = assertInstanceOf(NotFoundException.class, a.ended.join()).getMessage();
    assertTrue(message.contains("define \"" + partitions + "\" with dlm pools"), message);
    assertEquals(WorkerStatus.State.STOPPED, a.client.workerStatus(name).state());
  }

  @Test
  void refusesAnotherNumberAndBadArguments() throws Exception {
    Worker a = join("a", 2);
    awaitBalance(Map.of("a", 2), 2);
    assertInstanceOf(InvalidArgumentException.class, join("b", 3).ended.join());
    Partition.Work none = partition -> {};
    assertThrows(InvalidArgumentException.class, () -> a.client.divide(name, 0, none));
    assertThrows(InvalidArgumentException.class, () -> a.client.divide("", 2, none));
    assertThrows(InvalidArgumentException.class, () -> a.client.divide("a\nb", 2, none));
    assertThrows(
        InvalidArgumentException.class, () -> a.client.divide(name, 2, Duration.ZERO, none));
    WorkerOptions negative = NO_GRACE.withGrace(Duration.ofSeconds(-1));
    assertThrows(InvalidArgumentException.class, () -> a.client.divide(name, 2, negative, none));
    assertThrows(InvalidArgumentException.class, () -> a.client.dividePool(name, none));
    assertThrows(NullPointerException.class, () -> a.client.divide(name, 2, null));
    awaitBalance(Map.of("a", 2), 2);
  }
}
