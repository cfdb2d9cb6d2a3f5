package dlm.testing;

import static java.util.Objects.requireNonNull;
import static java.util.stream.Collectors.joining;

import dlm.client.NamedSlot;
import dlm.v1.Dlm.SlotRange;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * The names and attributes of a pool's slots. It is never modified, and has none of their marks.
 */
final class Inventory {
  private final Map<Integer, NamedSlot> slots = new TreeMap<>();

  /** One more than the highest number that has ever been in use. */
  private int size;

  boolean isEmpty() {
    return slots.isEmpty();
  }

  /** Returns an inventory of exactly these slots. A name keeps its number. */
  Inventory edit(List<Map<String, String>> entries) {
    Validation.checkInventory(entries);
    BitSet taken = new BitSet();
    entries.forEach(entry -> numberOf(entry.getOrDefault("name", "")).ifPresent(taken::set));

    Inventory edited = new Inventory();
    for (Map<String, String> entry : entries) {
      Map<String, String> attributes = new HashMap<>(entry);
      String name = requireNonNull(attributes.remove("name"));
      int number = numberOf(name).orElseGet(() -> newNumber(taken));
      taken.set(number);
      edited.slots.put(number, new NamedSlot(number, name, attributes, true));
    }
    edited.size = Math.max(size, taken.length());
    return edited;
  }

  private int newNumber(BitSet taken) {
    int neverUsed = taken.nextClearBit(size);
    return neverUsed < Pool.MAX_SLOTS ? neverUsed : taken.nextClearBit(0);
  }

  Optional<Integer> numberOf(String name) {
    return slots.values().stream()
        .filter(slot -> slot.name().equals(name))
        .map(NamedSlot::number)
        .findFirst();
  }

  BitSet present() {
    return where(slot -> true);
  }

  /** Returns the slots that a claim accepts, in service or not. */
  BitSet matches(Claim claim) {
    return where(slot -> slot.number() < claim.permits() && claim.selector.matches(slot));
  }

  BitSet changedOrRemovedIn(Inventory later) {
    return where(slot -> !slot.equals(later.slots.get(slot.number())));
  }

  BitSet removedIn(Inventory later) {
    return where(slot -> later.numberOf(slot.name()).isEmpty());
  }

  private BitSet where(Predicate<NamedSlot> condition) {
    BitSet numbers = new BitSet();
    slots.values().stream().filter(condition).forEach(slot -> numbers.set(slot.number()));
    return numbers;
  }

  SlotRange describe(int number, boolean dirty) {
    NamedSlot slot = requireNonNull(slots.get(number));
    String attributes =
        slot.attributes().entrySet().stream()
            .map(pair -> pair.getKey() + "=" + pair.getValue())
            .collect(joining(","));
    var named =
        dlm.v1.Dlm.NamedSlot.newBuilder()
            .setName(slot.name())
            .setAttributes(attributes)
            .setDirty(dirty);
    return SlotRange.newBuilder().setFirst(number).setCount(1).setNamed(named).build();
  }
}
