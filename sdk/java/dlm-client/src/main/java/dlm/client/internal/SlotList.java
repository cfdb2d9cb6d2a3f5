package dlm.client.internal;

import dlm.client.NamedSlot;
import dlm.v1.Dlm.SlotRange;
import java.util.AbstractList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The numbers in some ranges. A semaphore that counts bytes has too many slots to store them. */
final class SlotList extends AbstractList<Integer> {
  private final List<SlotRange> ranges;

  SlotList(List<SlotRange> ranges) {
    this.ranges = ranges;
  }

  /** Describes the slots that have names. Each of those is a range of its own. */
  List<NamedSlot> named() {
    return ranges.stream().filter(SlotRange::hasNamed).map(SlotList::describe).toList();
  }

  private static NamedSlot describe(SlotRange range) {
    var slot = range.getNamed();
    Map<String, String> attributes = new HashMap<>();
    for (String pair : slot.getAttributes().split(",", -1)) {
      int equals = pair.indexOf('=');
      if (equals > 0) {
        attributes.put(pair.substring(0, equals), pair.substring(equals + 1));
      }
    }
    int number = Math.toIntExact(range.getFirst());
    return new NamedSlot(number, slot.getName(), attributes, slot.getDirty());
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
