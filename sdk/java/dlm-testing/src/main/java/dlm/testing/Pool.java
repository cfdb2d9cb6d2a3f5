package dlm.testing;

import dlm.v1.Dlm.DisabledSlot;
import dlm.v1.Dlm.Ending;
import dlm.v1.Dlm.PoolInfo;
import dlm.v1.Dlm.SlotRange;
import java.util.BitSet;

/** The definition of a pool. A disabled slot may lie beyond the size. */
final class Pool {
  static final int MAX_SLOTS = 1000;

  final BitSet disabled = new BitSet();
  final BitSet clean = new BitSet();

  /** Applies only without an inventory. */
  int size;

  Inventory inventory = new Inventory();

  static BitSet allSlots() {
    BitSet all = new BitSet();
    all.set(0, MAX_SLOTS);
    return all;
  }

  /** Takes a hold of a named pool. */
  static BitSet occupiedBy(Grant hold) {
    BitSet slots = hold.claim.isShared() ? new BitSet() : allSlots();
    hold.slots.forEach(range -> slots.set((int) range.getFirst()));
    return slots;
  }

  boolean isNamed() {
    return !inventory.isEmpty();
  }

  void markDirty(Grant hold) {
    if (isNamed()) {
      clean.andNot(occupiedBy(hold));
    }
  }

  /** Takes the release of a current hold. The client marks only named slots. */
  void mark(Grant hold, Ending ending) {
    if (ending.getClean()) {
      clean.or(occupiedBy(hold));
    }
    if (ending.getDisable()) {
      disabled.or(occupiedBy(hold));
    }
  }

  int inServiceBelow(long bound) {
    int end = (int) Math.min(size, bound);
    return end - disabled.get(0, end).cardinality();
  }

  boolean isPaused() {
    return inServiceBelow(size) == 0;
  }

  /** Has only the fields that tell which slots are in service. */
  PoolInfo describe() {
    PoolInfo.Builder info = PoolInfo.newBuilder().setSize(size);
    if (isNamed()) {
      BitSet vacant = inventory.present();
      int end = vacant.length();
      vacant.flip(0, end);
      info.setSize(end);
      vacant.stream()
          .forEach(slot -> info.addVacant(SlotRange.newBuilder().setFirst(slot).setCount(1)));
    }
    disabled.stream().forEach(slot -> info.addDisabled(DisabledSlot.newBuilder().setSlot(slot)));
    return info.build();
  }
}
