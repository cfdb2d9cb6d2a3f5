package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.FOREVER;

import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Mode;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;

/**
 * The implementation of {@link FencedLock}. Each thread waits in the cluster's queue, so the lock
 * is fair across processes.
 */
final class ThreadLock implements FencedLock {
  /** A thread inside a lock. */
  record Owner(Thread thread, Set<String> names, Mode mode, long weight) {}

  /** Only its owner's thread uses it. */
  static final class Ownership {
    private final Hold hold;
    private int entries = 1;

    private Ownership(Hold hold) {
      this.hold = hold;
    }
  }

  /** How one of the locking methods waits for the names that the thread does not hold yet. */
  private interface Wait<E extends Exception> {
    Optional<Hold> acquire(ClientLockRequest missing) throws E;
  }

  private final ClientLockRequest request;
  private final Acquire acquire;
  private final Set<String> names;
  private final Map<Owner, Ownership> owners;
  private final ThreadHolds holds;

  ThreadLock(
      ClientLockRequest request, Acquire acquire, Map<Owner, Ownership> owners, ThreadHolds holds) {
    this.request = request;
    this.acquire = acquire;
    this.owners = owners;
    this.holds = holds;
    names = new LinkedHashSet<>();
    names.add(acquire.getLock());
    names.addAll(acquire.getAlsoList());
  }

  private Owner caller() {
    return new Owner(
        Thread.currentThread(), names, acquire.getMode(), Math.max(1, acquire.getWeight()));
  }

  @Override
  public void lock() {
    if (!enter(missing -> missing.awaitUninterruptibly(FOREVER))) {
      throw selfDeadlock();
    }
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    if (!enter(missing -> missing.await(FOREVER))) {
      throw selfDeadlock();
    }
  }

  @Override
  public boolean tryLock() {
    return enter(missing -> missing.tryAcquire());
  }

  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    return enter(missing -> missing.tryAcquire(Duration.ofNanos(unit.toNanos(time))));
  }

  /** Returns false if the wait ends without a grant, or if the thread would wait for itself. */
  private <E extends Exception> boolean enter(Wait<E> wait) throws E {
    if (reenter()) {
      return true;
    }
    Map<String, CountedHold> held = isSemaphore() ? Map.of() : holds.find(names);
    if (conflictsWith(held)) {
      return false;
    }
    held.values().forEach(outer -> outer.hold.check());
    Map<String, CountedHold> sources = new HashMap<>(held);
    if (held.size() < names.size()) {
      Optional<Hold> granted = wait.acquire(requestWithout(held.keySet()));
      if (granted.isEmpty()) {
        return false;
      }
      CountedHold added = track(granted.get());
      names.forEach(name -> sources.putIfAbsent(name, added));
    }
    own(new HoldView(names, sources));
    return true;
  }

  private boolean reenter() {
    Ownership ownership = owners.get(caller());
    if (ownership == null) {
      return false;
    }
    ownership.hold.check();
    ownership.entries = Math.incrementExact(ownership.entries);
    return true;
  }

  private boolean isSemaphore() {
    return acquire.getPermits() != 0 || acquire.getPool();
  }

  private boolean isShared() {
    return acquire.getMode() == Mode.MODE_SHARED;
  }

  private boolean conflictsWith(Map<String, CountedHold> held) {
    boolean partial = held.size() < names.size();
    for (CountedHold outer : held.values()) {
      boolean upgrade = outer.shared && !isShared();
      if (upgrade || (partial && !outer.shared)) {
        return true;
      }
    }
    return false;
  }

  private IllegalStateException selfDeadlock() {
    Map<String, CountedHold> held = holds.find(names);
    boolean upgrade = !isShared() && held.values().stream().anyMatch(outer -> outer.shared);
    String advice =
        upgrade
            ? "A shared lock cannot be upgraded, so unlock it first"
            : "Take all of these locks in the outer lockAll";
    return new IllegalStateException(
        "locking %s would deadlock, because this thread holds %s. %s"
            .formatted(names, held.keySet(), advice));
  }

  /** A second shared acquire of a name could queue behind a writer that waits for this thread. */
  private ClientLockRequest requestWithout(Set<String> held) {
    return held.isEmpty()
        ? request
        : request.withNames(names.stream().filter(name -> !held.contains(name)).toList());
  }

  private CountedHold track(Hold hold) {
    return isSemaphore() ? new CountedHold(hold, true, unused -> {}) : holds.add(hold, isShared());
  }

  private void own(Hold hold) {
    if (!hold.isHeld()) {
      hold.close(); // throws the loss
      hold.check(); // or else another thread has just closed the outer hold
    }
    owners.put(caller(), new Ownership(hold));
  }

  @Override
  public void unlock() {
    Ownership ownership = ownership();
    if (--ownership.entries == 0) {
      owners.remove(caller());
      ownership.hold.close();
    }
  }

  @Override
  public Hold hold() {
    return ownership().hold;
  }

  private Ownership ownership() {
    Ownership ownership = owners.get(caller());
    if (ownership == null) {
      throw new IllegalMonitorStateException("this thread has not locked " + names);
    }
    return ownership;
  }

  @Override
  public boolean isHeldByCurrentThread() {
    return getHoldCount() > 0 && hold().isHeld();
  }

  @Override
  public int getHoldCount() {
    Ownership ownership = owners.get(caller());
    return ownership == null ? 0 : ownership.entries;
  }

  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("a distributed lock has no conditions");
  }

  @Override
  public String toString() {
    return "FencedLock" + names;
  }
}
