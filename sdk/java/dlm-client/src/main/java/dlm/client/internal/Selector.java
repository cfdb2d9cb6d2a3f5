package dlm.client.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.InvalidArgumentException;
import dlm.client.NamedSlot;
import java.util.Arrays;
import java.util.List;

/** Terms such as {@code os=android,name!=pixel-a}, by the server's rules. A slot must meet all. */
public final class Selector {
  private static final int MAX_TERMS = 8;
  private static final int MAX_BYTES = 1 << 10;

  private record Term(String key, String value, boolean negated) {
    boolean matches(NamedSlot slot) {
      String actual = key.equals("name") ? slot.name() : slot.attributes().getOrDefault(key, "");
      return actual.equals(value) != negated;
    }
  }

  private final List<Term> terms;

  private Selector(List<Term> terms) {
    this.terms = terms;
  }

  /** Validates a selector. The empty one matches every slot. */
  public static Selector parse(String text) {
    if (text.isEmpty()) {
      return new Selector(List.of());
    }
    checkAtMost("bytes", text.getBytes(UTF_8).length, MAX_BYTES);
    String[] terms = text.split(",", -1);
    checkAtMost("terms", terms.length, MAX_TERMS);
    return new Selector(Arrays.stream(terms).map(Selector::parseTerm).toList());
  }

  private static void checkAtMost(String unit, int count, int max) {
    if (count > max) {
      throw new InvalidArgumentException(
          "the selector has " + count + " " + unit + ", at most " + max + " are allowed");
    }
  }

  private static Term parseTerm(String text) {
    int equals = text.indexOf('=');
    if (equals < 0) {
      throw new InvalidArgumentException(
          "the selector's term \"" + text + "\" is neither KEY=VALUE nor KEY!=VALUE");
    }
    boolean negated = text.startsWith("!", equals - 1);
    String key = text.substring(0, negated ? equals - 1 : equals);
    String value = text.substring(equals + 1);
    checkPair(key, value);
    return new Term(key, value, negated);
  }

  /** Validates the key and value of a term or of an attribute. */
  public static void checkPair(String key, String value) {
    if (!key.matches("[a-z][a-z0-9_]*")) {
      throw new InvalidArgumentException(
          "the key \"" + key + "\" must begin with a-z, and have only a-z, 0-9 and _");
    }
    if (key.equals("dirty") || key.equals("number")) {
      throw new InvalidArgumentException("the key \"" + key + "\" is reserved");
    }
    if (value.contains(",") || value.chars().anyMatch(Character::isISOControl)) {
      throw new InvalidArgumentException(
          "the value of \"" + key + "\" has a comma or a control character");
    }
  }

  public boolean matches(NamedSlot slot) {
    return terms.stream().allMatch(term -> term.matches(slot));
  }

  /** Judges the named slots of a hold. One without names meets only the empty selector. */
  boolean matchesAll(List<NamedSlot> slots) {
    return slots.isEmpty() ? terms.isEmpty() : slots.stream().allMatch(this::matches);
  }
}
