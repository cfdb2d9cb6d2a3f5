package dlm.testing;

import dlm.v1.Dlm.SlotRange;
import java.util.BitSet;
import java.util.List;

/** The queue rule of a named pool: nobody gets a slot that an older waiter claims. */
record NamedQueue(Lock lock, Pool pool) {
  boolean admits(Claim claim) {
    return claim.isShared()
        ? availableTo(claim).cardinality() >= claim.weight()
        : blockedFor(claim).isEmpty();
  }

  List<SlotRange> lowestFreeSlots(Claim claim) {
    return availableTo(claim).stream()
        .limit(claim.weight())
        .mapToObj(number -> pool.inventory.describe(number, !pool.clean.get(number)))
        .toList();
  }

  private BitSet availableTo(Claim claim) {
    BitSet available = claimedBy(claim);
    available.andNot(blockedFor(claim));
    return available;
  }

  private BitSet blockedFor(Claim claim) {
    BitSet blocked = new BitSet();
    lock.holders.forEach(hold -> blocked.or(Pool.occupiedBy(hold)));
    lock.waiters.stream()
        .takeWhile(older -> !older.equals(claim))
        .forEach(older -> blocked.or(claimedBy(older)));
    return blocked;
  }

  private BitSet claimedBy(Claim waiter) {
    if (!waiter.isShared()) {
      return Pool.allSlots();
    }
    BitSet inService = pool.inventory.matches(waiter);
    inService.andNot(pool.disabled);
    return inService.cardinality() >= waiter.weight() ? inService : new BitSet();
  }
}
