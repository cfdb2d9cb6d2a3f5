package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_IN_USE;
import static dlm.v1.Dlm.Reason.REASON_NOT_FOUND;

import java.util.BitSet;
import java.util.List;
import java.util.Map;

/** An operator's changes of pools. Some return the number of waiters that they have rejected. */
final class Pools {
  private final LockTable locks;

  Pools(LockTable locks) {
    this.locks = locks;
  }

  int resize(String name, int size) {
    Validation.checkRange("the size", size, Pool.MAX_SLOTS);
    Lock lock = locks.get(name);
    if (lock.isNamedPool()) {
      throw Rejection.invalid("\"" + name + "\" has named slots; applyInventory changes them");
    }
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

  int apply(String name, List<Map<String, String>> slots) {
    Lock lock = locks.get(name);
    Pool pool = lock.pool == null ? new Pool() : lock.pool;
    Inventory edited = pool.inventory.edit(slots);
    BitSet changed = pool.inventory.changedOrRemovedIn(edited);
    BitSet removed = pool.inventory.removedIn(edited);
    for (Grant hold : lock.holders) {
      BitSet forbidden = hold.claim.isShared() ? changed : removed;
      if (!pool.isNamed() || Pool.occupiedBy(hold).intersects(forbidden)) {
        throw new Rejection(
            REASON_IN_USE, "cannot name, change or remove a held slot of \"" + name + "\"");
      }
    }
    BitSet staying = edited.present();
    staying.andNot(removed);
    pool.disabled.and(staying);
    pool.clean.andNot(changed);
    pool.inventory = edited;
    lock.pool = pool;
    return rejectUnservable(lock);
  }

  int numberOf(String name, String slot) {
    return locks
        .get(name)
        .requirePool()
        .inventory
        .numberOf(slot)
        .orElseThrow(() -> noSlot(name, slot));
  }

  private static Pool poolWith(Lock lock, int slot) {
    Pool pool = lock.requirePool();
    if (pool.isNamed() && !pool.inventory.present().get(slot)) {
      throw noSlot(lock.name, slot);
    }
    return pool;
  }

  private static Rejection noSlot(String name, Object slot) {
    return new Rejection(REASON_NOT_FOUND, "the pool \"" + name + "\" has no slot " + slot);
  }

  int disable(String name, int slot) {
    Validation.checkRange("the slot", slot, Pool.MAX_SLOTS - 1);
    Lock lock = locks.get(name);
    BitSet disabled = poolWith(lock, slot).disabled;
    if (disabled.get(slot)) {
      return 0;
    }
    disabled.set(slot);
    return rejectUnservable(lock);
  }

  void enable(String name, int slot) {
    Validation.checkRange("the slot", slot, Pool.MAX_SLOTS - 1);
    Lock lock = locks.get(name);
    Pool pool = poolWith(lock, slot);
    if (pool.disabled.get(slot)) {
      pool.disabled.clear(slot);
      pool.clean.clear(slot);
    }
    onChanged(lock);
  }

  void remove(String name) {
    Lock lock = locks.get(name);
    boolean inUse = !lock.holders.isEmpty() || !lock.waiters.isEmpty();
    if (lock.pool != null && inUse) {
      throw new Rejection(REASON_IN_USE, "the pool \"" + name + "\" is in use");
    }
    lock.pool = null;
    onChanged(lock);
  }

  private void onChanged(Lock lock) {
    lock.onChanged();
    locks.markUnserved(lock);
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
    onChanged(lock);
    return before.size() - lock.waiters.size();
  }
}
