package dlm.client.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import dlm.client.InvalidArgumentException;
import dlm.client.NamedSlot;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Terms such as {@code os=android,version>=13}, by the server's rules. A slot must meet all. */
public final class Selector {
  private static final int MAX_TERMS = 8;
  private static final int MAX_BYTES = 1 << 10;

  /** The operator directly follows the key, so the value of {@code note=a<b} is {@code a<b}. */
  private static final Pattern TERM = Pattern.compile("([^=!<>]*)(=|!=|>=|<)(.*)", Pattern.DOTALL);

  private record Term(String key, String operator, String value) {
    boolean compares() {
      return operator.equals(">=") || operator.equals("<");
    }

    boolean matches(NamedSlot slot) {
      String actual = key.equals("name") ? slot.name() : slot.attributes().getOrDefault(key, "");
      if (!compares()) {
        return actual.equals(value) == operator.equals("=");
      }
      return isDottedNumber(actual) && isBelow(actual, value) == operator.equals("<");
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
    Matcher parts = TERM.matcher(text);
    if (!parts.matches()) {
      throw invalidTerm(text, "is neither KEY=VALUE nor KEY!=VALUE, KEY>=NUMBER or KEY<NUMBER");
    }
    Term term = new Term(parts.group(1), parts.group(2), parts.group(3));
    checkPair(term.key, term.value);
    if (term.operator.equals("<") && term.value.startsWith("=")) {
      throw invalidTerm(text, "has <=, but the only comparisons are >= and <");
    }
    if (term.compares() && !isDottedNumber(term.value)) {
      throw invalidTerm(text, "needs numbers separated by dots as its bound, such as 13 or 17.5");
    }
    return term;
  }

  private static InvalidArgumentException invalidTerm(String text, String problem) {
    return new InvalidArgumentException("the selector's term \"" + text + "\" " + problem);
  }

  /** A single pattern would need a stack frame for each part. */
  private static boolean isDottedNumber(String text) {
    return Arrays.stream(text.split("\\.", -1)).allMatch(part -> part.matches("[0-9]+"));
  }

  /** Compares dotted numbers part by part. A missing part counts as 0. */
  private static boolean isBelow(String number, String bound) {
    String[] own = number.split("\\.", -1);
    String[] other = bound.split("\\.", -1);
    for (int i = 0; i < other.length; i++) {
      BigInteger part = i < own.length ? new BigInteger(own[i]) : BigInteger.ZERO;
      int order = part.compareTo(new BigInteger(other[i]));
      if (order != 0) {
        return order < 0;
      }
    }
    return false;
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
