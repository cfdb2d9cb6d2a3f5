package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.OptionalInt;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.function.Consumer;

/** The two locks of a fleet, and its {@link ModelWorker}s, in virtual time. */
final class ModelFleet {
  static final long TTL = 10 * SECOND;
  static final long GRACE = 5 * SECOND;

  private record Event(long time, long order, Runnable action) {}

  /** An acquire. */
  static final class Claim {
    final ModelWorker owner;
    final long seat;
    Consumer<Claim> onGrant = claim -> {};
    String value = "";
    int slot = -1;
    long token;

    Claim(ModelWorker owner, long seat) {
      this.owner = owner;
      this.seat = seat;
    }
  }

  final class Semaphore {
    final List<Claim> holders = new ArrayList<>();
    final Deque<Claim> waiters = new ArrayDeque<>();
    final BitSet inService = new BitSet();
    long version = 1;
    private final BitSet taken = new BitSet();
    private final List<Runnable> watches = new ArrayList<>();

    void acquire(Claim claim) {
      waiters.add(claim);
      serve();
    }

    void remove(Claim claim) {
      waiters.remove(claim);
      if (holders.remove(claim)) {
        taken.clear(claim.slot);
        onChange();
      }
      serve();
    }

    void removeAllOf(ModelWorker owner) {
      waiters.removeIf(claim -> claim.owner == owner);
      holders.stream().filter(claim -> claim.owner == owner).toList().forEach(this::remove);
    }

    boolean setValue(Claim claim, String value) {
      writes++;
      if (!holders.contains(claim)) {
        return false;
      }
      claim.value = value;
      onChange();
      return true;
    }

    void setInService(int slot, boolean enabled) {
      inService.set(slot, enabled);
      onChange();
      serve();
    }

    void watch(long after, Runnable answer) {
      if (after < version) {
        answer.run();
      } else {
        watches.add(answer);
      }
    }

    private void serve() {
      BitSet free = (BitSet) inService.clone();
      free.andNot(taken);
      while (!waiters.isEmpty() && !free.isEmpty()) {
        Claim claim = waiters.remove();
        claim.slot = free.nextSetBit(0);
        claim.token = ++lastToken;
        free.clear(claim.slot);
        taken.set(claim.slot);
        holders.add(claim);
        onChange();
        claim.onGrant.accept(claim);
      }
    }

    private void onChange() {
      version++;
      watches.forEach(Runnable::run);
      watches.clear();
    }
  }

  /** Empty for a pool. */
  final OptionalInt n;

  final Semaphore members = new Semaphore();
  final Semaphore partitions = new Semaphore();
  final List<ModelWorker> workers = new ArrayList<>();

  /** The partitions on which everybody's work fails. */
  final BitSet poisoned = new BitSet();

  /** Counts the first runs under a hold. */
  int starts;

  int writes;
  long now;
  private final Queue<Event> events =
      new PriorityQueue<>(Comparator.comparingLong(Event::time).thenComparingLong(Event::order));
  private long scheduled;
  private long lastToken;

  ModelFleet(int size, boolean isPool) {
    n = isPool ? OptionalInt.empty() : OptionalInt.of(size);
    members.inService.set(0, isPool ? 1000 : size);
    partitions.inService.set(0, size);
  }

  Semaphore lock(FleetLock which) {
    return which == FleetLock.MEMBERS ? members : partitions;
  }

  void after(long delay, Runnable action) {
    events.add(new Event(now + delay, scheduled++, action));
  }

  void run(long duration) {
    long end = now + duration;
    while (!events.isEmpty() && events.peek().time <= end) {
      now = events.peek().time;
      events.remove().action.run();
    }
    now = end;
  }

  /** Runs for a while, and returns how many partitions have had working work on average. */
  double meanRunning(long duration) {
    long step = 50 * MILLISECOND;
    long sum = 0;
    for (long time = 0; time < duration; time += step) {
      run(step);
      sum += workers.stream().mapToLong(ModelWorker::running).sum();
    }
    return sum / Math.ceil((double) duration / step);
  }

  ModelWorker add(long latency, long stopTime) {
    return add(new ModelWorker(this, latency, stopTime, /* isOld= */ false));
  }

  ModelWorker addOld(long latency, long stopTime) {
    return add(new ModelWorker(this, latency, stopTime, /* isOld= */ true));
  }

  private ModelWorker add(ModelWorker worker) {
    workers.add(worker);
    worker.begin();
    return worker;
  }

  void poison(int from, int to) {
    poisoned.set(from, to);
    workers.forEach(ModelWorker::failBrokenWork);
  }

  List<Integer> counts() {
    return workers.stream().map(worker -> worker.working.size()).toList();
  }

  List<String> marks() {
    return partitions.holders.stream()
        .sorted(Comparator.comparingInt(claim -> claim.slot))
        .map(claim -> claim.value)
        .toList();
  }
}
