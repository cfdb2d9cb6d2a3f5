package dlm.testing;

import java.util.HashSet;
import java.util.Set;

/** Rejects what every cluster rejects, whatever its limits. */
final class Validation {
  private static final int MAX_LOCKS_PER_ACQUIRE = 256;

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
