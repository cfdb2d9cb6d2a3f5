package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.TreeMap;
import java.util.function.Consumer;

/** Workers with a {@link FleetPlan} each, and the two semaphores, in virtual time. */
final class ModelFleet {
  private record Event(long time, long order, Runnable action) {}

  /** An acquire. */
  static final class Claim {
    final Worker owner;
    final long seat;
    Consumer<Claim> onGrant = claim -> {};
    int slot = -1;
    long token;
    boolean stopping;

    Claim(Worker owner, long seat) {
      this.owner = owner;
      this.seat = seat;
    }
  }

  final class Semaphore {
    final List<Claim> holders = new ArrayList<>();
    private final Deque<Claim> waiters = new ArrayDeque<>();
    private final BitSet taken = new BitSet();
    private final List<Runnable> watches = new ArrayList<>();
    private long version = 1;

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

    void removeAllOf(Worker owner) {
      waiters.removeIf(claim -> claim.owner == owner);
      holders.stream().filter(claim -> claim.owner == owner).toList().forEach(this::remove);
    }

    private void serve() {
      while (!waiters.isEmpty() && holders.size() < partitionCount) {
        Claim claim = waiters.remove();
        claim.slot = taken.nextClearBit(0);
        claim.token = ++lastToken;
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

  final int partitionCount;
  final Semaphore members = new Semaphore();
  final Semaphore partitions = new Semaphore();
  final List<Worker> workers = new ArrayList<>();
  int starts;
  long now;
  private final Queue<Event> events =
      new PriorityQueue<>(Comparator.comparingLong(Event::time).thenComparingLong(Event::order));
  private long scheduled;
  private long lastToken;

  ModelFleet(int partitionCount) {
    this.partitionCount = partitionCount;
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

  Worker add(long latency, long stopTime) {
    Worker worker = new Worker(latency, stopTime);
    workers.add(worker);
    worker.input(() -> {});
    return worker;
  }

  final class Worker implements FleetPlan.Actions {
    /** By partition, also while it stops. */
    final Map<Integer, Claim> working = new TreeMap<>();

    final List<Long> lookups = new ArrayList<>();
    boolean watchHangs;
    boolean watchFails;
    int failingLookups;
    private final FleetPlan plan = new FleetPlan(partitionCount, this, now);
    private final Map<Long, Claim> seats = new HashMap<>();
    private final BitSet delivered = new BitSet();
    private final long latency;
    private final long stopTime;
    private Claim membership;
    private long resume;
    private long wakeUp = FOREVER;
    private int asked;
    private boolean lookingUp;
    private boolean gone;

    Worker(long latency, long stopTime) {
      this.latency = latency;
      this.stopTime = stopTime;
    }

    private void input(Runnable input) {
      if (gone) {
        return;
      }
      input.run();
      long due = plan.act(now);
      assertTrue(due > now, "the plan would spin");
      if (due < FOREVER / 2 && due != wakeUp) {
        wakeUp = due;
        after(due - now, () -> input(() -> {}));
      }
    }

    private void send(Runnable request) {
      after(latency, request);
    }

    private void reply(Runnable input) {
      after(latency, () -> input(input));
    }

    private void replyDuring(Claim term, Runnable input) {
      reply(() -> {
        if (membership == term) {
          input.run();
        }
      });
    }

    /** Leaves in order, or dies and keeps its holds for a TTL. */
    void end(boolean dies, long ttl) {
      gone = true;
      workers.remove(this);
      if (dies) {
        working.clear();
        after(ttl, () -> List.of(members, partitions).forEach(each -> each.removeAllOf(this)));
        return;
      }
      resign();
      for (Claim claim : List.copyOf(seats.values())) {
        if (working.containsValue(claim)) {
          stop(claim.seat);
        } else {
          drop(claim.seat);
        }
      }
    }

    void loseMembership() {
      Claim lost = membership;
      if (members.holders.contains(lost)) {
        members.remove(lost);
        replyDuring(lost, () -> plan.onMembershipEnded(now));
      }
    }

    /** The partition is free at once, so the work outlives its lease. */
    void lose(Claim claim) {
      partitions.remove(claim);
      reply(() -> plan.seats.onLost(claim.seat, now));
    }

    @Override
    public void join() {
      assertTrue(membership == null, "a second membership");
      Claim claim = new Claim(this, 0);
      membership = claim;
      claim.onGrant = granted -> replyDuring(claim, () -> plan.onJoined(granted.token));
      send(() -> members.acquire(claim));
    }

    @Override
    public void resign() {
      Claim former = membership;
      membership = null;
      resume = 0;
      send(() -> members.remove(former));
    }

    @Override
    public void lookUp() {
      assertFalse(lookingUp, "two lookups in flight");
      assertTrue(lookups.isEmpty() || now - lookups.get(lookups.size() - 1) >= 250 * MILLISECOND);
      lookingUp = true;
      lookups.add(now);
      boolean fails = failingLookups-- > 0;
      send(() -> {
        List<Long> tokens = members.holders.stream().map(claim -> claim.token).toList();
        reply(() -> {
          lookingUp = false;
          if (fails) {
            plan.onLookupFailed(now);
          } else {
            plan.onMembers(tokens, now);
          }
        });
      });
    }

    @Override
    public void watch() {
      Claim term = membership;
      long after = resume;
      resume = 0;
      Runnable answer =
          () -> {
            long version = members.version;
            replyDuring(
                term,
                () -> {
                  resume = version;
                  plan.onChange();
                });
          };
      if (watchFails) {
        replyDuring(term, plan::onWatchFailed);
      } else if (!watchHangs) {
        send(() -> {
          if (after < members.version) {
            answer.run();
          } else {
            members.watches.add(answer);
          }
        });
      }
    }

    @Override
    public void ask(long seat) {
      assertTrue(++asked <= 64, "too many acquires wait");
      Claim claim = new Claim(this, seat);
      seats.put(seat, claim);
      claim.onGrant = granted -> reply(() -> onGrant(claim));
      send(() -> partitions.acquire(claim));
    }

    private void onGrant(Claim claim) {
      if (seats.containsKey(claim.seat)) {
        asked--;
        delivered.set((int) claim.seat);
        plan.seats.onGranted(claim.seat, claim.slot);
      }
    }

    @Override
    public void drop(long seat) {
      Claim claim = seats.remove(seat);
      assertFalse(working.containsValue(claim), "a partition is released under its work");
      asked -= delivered.get((int) seat) ? 0 : 1;
      send(() -> partitions.remove(claim));
    }

    @Override
    public void start(long seat) {
      Claim claim = seats.get(seat);
      assertTrue(working.put(claim.slot, claim) == null, "a partition runs twice in one worker");
      starts++;
    }

    @Override
    public void reportDelay(int partition) {}

    @Override
    public void stop(long seat) {
      Claim claim = seats.get(seat);
      assertTrue(working.get(claim.slot) == claim, "no such work");
      if (!claim.stopping) {
        claim.stopping = true;
        after(stopTime, () -> onReturned(claim));
      }
    }

    private void onReturned(Claim claim) {
      working.remove(claim.slot);
      seats.remove(claim.seat);
      send(() -> partitions.remove(claim));
      input(() -> plan.seats.onEnded(claim.seat, claim.slot, now));
    }
  }
}
