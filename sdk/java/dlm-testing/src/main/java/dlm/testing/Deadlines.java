package dlm.testing;

import java.util.Comparator;
import java.util.OptionalLong;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** Cluster time, in nanoseconds, and what is due later. */
final class Deadlines {
  record Deadline(long stamp, long order, Runnable action) {}

  private final TreeSet<Deadline> pending =
      new TreeSet<>(Comparator.comparingLong(Deadline::stamp).thenComparingLong(Deadline::order));
  private long now;
  private long created;

  long now() {
    return now;
  }

  Deadline after(long nanos, Runnable action) {
    Deadline deadline = new Deadline(now + nanos, created++, action);
    pending.add(deadline);
    return deadline;
  }

  void cancel(@Nullable Deadline deadline) {
    if (deadline != null) {
      pending.remove(deadline);
    }
  }

  OptionalLong untilNext() {
    return pending.isEmpty() ? OptionalLong.empty() : OptionalLong.of(pending.first().stamp - now);
  }

  void advance(long stamp) {
    now = stamp;
    while (!pending.isEmpty() && pending.first().stamp <= now) {
      Deadline due = pending.first();
      pending.remove(due);
      due.action.run();
    }
  }
}
