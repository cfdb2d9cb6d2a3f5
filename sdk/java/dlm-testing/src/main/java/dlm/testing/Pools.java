package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_IN_USE;

import java.util.BitSet;
import java.util.List;

/** An operator's changes of pools. Some return the number of waiters that they have rejected. */
final class Pools {
  private final LockTable locks;

  Pools(LockTable locks) {
    this.locks = locks;
  }

  int resize(String name, int size) {
    Validation.checkRange("the size", size, Pool.MAX_SLOTS);
    Lock lock = locks.get(name);
    if (lock.holders.stream().anyMatch(hold -> hold.claim.isShared() && hold.slots.isEmpty())) {
      throw new Rejection(REASON_IN_USE, "\"" + name + "\" has shared holds without slots");
    }
    if (lock.pool == null) {
      lock.pool = new Pool();
    } else if (lock.pool.size == size) {
      return 0;
    }
    lock.pool.size = size;
    return rejectUnservable(lock);
  }

  int disable(String name, int slot) {
    Validation.checkRange("the slot", slot, Pool.MAX_SLOTS - 1);
    Lock lock = locks.get(name);
    BitSet disabled = lock.requirePool().disabled;
    if (disabled.get(slot)) {
      return 0;
    }
    disabled.set(slot);
    return rejectUnservable(lock);
  }

  void enable(String name, int slot) {
    Validation.checkRange("the slot", slot, Pool.MAX_SLOTS - 1);
    Lock lock = locks.get(name);
    lock.requirePool().disabled.clear(slot);
    locks.markUnserved(lock);
  }

  void remove(String name) {
    Lock lock = locks.get(name);
    boolean inUse = !lock.holders.isEmpty() || !lock.waiters.isEmpty();
    if (lock.pool != null && inUse) {
      throw new Rejection(REASON_IN_USE, "the pool \"" + name + "\" is in use");
    }
    lock.pool = null;
  }

  private int rejectUnservable(Lock lock) {
    List<Claim> before = List.copyOf(lock.waiters);
    for (Claim claim : before) {
      try {
        lock.checkPermits(claim);
      } catch (Rejection e) {
        locks.endWait(claim, e.answer());
      }
    }
    locks.markUnserved(lock);
    return before.size() - lock.waiters.size();
  }
}
