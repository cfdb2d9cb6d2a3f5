package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static java.util.Objects.requireNonNull;

import dlm.client.InvalidArgumentException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** Rejects what a message cannot carry faithfully. The server checks everything else. */
final class Arguments {
  /** Leaves room in a frame for the envelope, and for the small requests before this one. */
  private static final int MAX_REQUEST_BYTES = (4 << 20) - (64 << 10);

  private static final long MAX_WAIT = Duration.ofDays(365).toNanos();

  private Arguments() {}

  /** An unpaired surrogate would be sent as "?", so that distinct names became one lock. */
  static String text(String what, String text) {
    size(what, 3L * requireNonNull(text, what).length());
    int at = 0;
    while (at < text.length()) {
      int point = text.codePointAt(at);
      if (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE) {
        throw new InvalidArgumentException(what + " has an unpaired surrogate at index " + at);
      }
      at += Character.charCount(point);
    }
    return text;
  }

  static String name(String name) {
    if (text("the name", name).isEmpty()) {
      throw new InvalidArgumentException("the name is empty");
    }
    return name;
  }

  static String oneOf(Set<String> held, String lock) {
    if (!held.contains(requireNonNull(lock, "the lock"))) {
      throw new InvalidArgumentException(
          "the lock \"" + lock + "\" is not among the hold's locks " + held);
    }
    return lock;
  }

  static void size(String what, long bytes) {
    if (bytes > MAX_REQUEST_BYTES) {
      throw new InvalidArgumentException(what + " is too large for a message of 4 MiB");
    }
  }

  static int positive(String what, int number) {
    if (number <= 0) {
      throw new InvalidArgumentException(what + " must be positive, got " + number);
    }
    return number;
  }

  static long positive(String what, Duration time) {
    if (time.isZero() || time.isNegative()) {
      throw new InvalidArgumentException(what + " must be positive, got " + time);
    }
    return nanos(what, time);
  }

  static long nanos(String what, Duration time) {
    if (time.isNegative()) {
      throw new InvalidArgumentException(what + " must not be negative, got " + time);
    }
    return Math.min(TimeUnit.NANOSECONDS.convert(time), FOREVER);
  }

  /**
   * Checks the server's minimum here, because a shorter extension would lose the hold before it
   * failed.
   */
  static long holdLimit(Duration limit) {
    long nanos = nanos("the hold limit", limit);
    if (nanos < MILLISECOND) {
      throw new InvalidArgumentException("the hold limit must be at least 1 ms, got " + limit);
    }
    return nanos;
  }

  static long waitNanos(Duration wait) {
    long nanos = TimeUnit.NANOSECONDS.convert(wait);
    return nanos > MAX_WAIT ? FOREVER : Math.max(0, nanos);
  }
}
