package dlm.testing;

import dlm.v1.Dlm.SlotRange;
import java.util.BitSet;
import java.util.List;
import java.util.stream.LongStream;

/** The queue rule of a named pool: nobody gets a slot that an older waiter claims. */
record NamedQueue(Lock lock, Pool pool) {
  private static final long GOLDEN_RATIO = 0x9e3779b97f4a7c15L;

  boolean admits(Claim claim) {
    return claim.isShared()
        ? availableTo(claim).cardinality() >= claim.weight()
        : blockedFor(claim).isEmpty();
  }

  /** Chooses as a server does, so that a lab's devices wear evenly. */
  List<SlotRange> spreadSlots(Claim claim, long token) {
    int[] free = availableTo(claim).stream().toArray();
    long start = Math.unsignedMultiplyHigh(token * GOLDEN_RATIO, free.length);
    return LongStream.range(start, start + claim.weight())
        .mapToInt(index -> free[(int) (index % free.length)])
        .sorted()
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
