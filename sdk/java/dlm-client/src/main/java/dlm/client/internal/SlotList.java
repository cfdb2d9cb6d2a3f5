package dlm.client.internal;

import dlm.v1.Dlm.SlotRange;
import java.util.AbstractList;
import java.util.List;

/** The numbers in some ranges. A semaphore that counts bytes has too many slots to store them. */
final class SlotList extends AbstractList<Integer> {
  private final List<SlotRange> ranges;

  SlotList(List<SlotRange> ranges) {
    this.ranges = ranges;
  }

  @Override
  public int size() {
    return (int) Math.min(Integer.MAX_VALUE, ranges.stream().mapToLong(SlotRange::getCount).sum());
  }

  @Override
  public Integer get(int index) {
    long rest = index;
    for (SlotRange range : ranges) {
      if (rest >= 0 && rest < range.getCount()) {
        return Math.toIntExact(range.getFirst() + rest);
      }
      rest -= range.getCount();
    }
    throw new IndexOutOfBoundsException(index);
  }
}
