package dlm.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.internal.Selector;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Rejects what every cluster rejects, whatever its limits. */
final class Validation {
  private static final int MAX_LOCKS_PER_ACQUIRE = 256;
  private static final int MAX_SLOT_NAME_BYTES = 128;
  private static final int MAX_ATTRIBUTES = 32;

  private Validation() {}

  static void checkName(String kind, String name) {
    if (name.isEmpty()) {
      throw Rejection.invalid("the " + kind + " name cannot be empty");
    }
    if (("/" + name + "/").contains("/../")) {
      throw Rejection.invalid(
          "the %s name \"%s\" contains the path element \"..\"".formatted(kind, name));
    }
    if (name.chars().anyMatch(Character::isISOControl)) {
      throw Rejection.invalid(
          "the %s name \"%s\" contains a control character".formatted(kind, name));
    }
  }

  static void checkRange(String what, long value, long max) {
    if (value < 0 || value > max) {
      throw Rejection.invalid(what + " must be between 0 and " + max + ", got " + value);
    }
  }

  static void checkInventory(List<Map<String, String>> slots) {
    if (slots.isEmpty()) {
      throw Rejection.invalid("the inventory has no slots; removePool removes a pool");
    }
    checkRange("the number of slots", slots.size(), Pool.MAX_SLOTS);
    Set<String> names = new HashSet<>();
    for (Map<String, String> slot : slots) {
      String name = slot.getOrDefault("name", "");
      if (name.matches("[0-9]*")) {
        throw Rejection.invalid("the slot " + slot + " needs a name that is not a number");
      }
      if (!names.add(name)) {
        throw Rejection.invalid("two slots have the name \"" + name + "\"");
      }
      checkRange("the bytes of a slot's name", name.getBytes(UTF_8).length, MAX_SLOT_NAME_BYTES);
      checkRange("the number of attributes", slot.size() - 1, MAX_ATTRIBUTES);
      slot.forEach(Selector::checkPair);
    }
  }

  static void checkClaim(Claim claim) {
    checkRange("the number of locks", claim.locks.size(), MAX_LOCKS_PER_ACQUIRE);
    if (claim.takesSlots()) {
      checkRange("the weight", claim.weight(), claim.permits());
    }
    Set<String> names = new HashSet<>();
    for (Lock lock : claim.locks) {
      if (!names.add(lock.name)) {
        throw Rejection.invalid("the acquire names the lock \"" + lock.name + "\" twice");
      }
    }
  }
}
