package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static java.util.Objects.requireNonNull;

import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;

/**
 * A monotonic clock that includes suspends (R2). {@code System.nanoTime} may stand still during
 * one, so forward jumps of the wall clock are added.
 */
final class LeaseClock {
  private static final long TOLERANCE = 20 * MILLISECOND;

  /** The wall clock's lead over the monotonic one, and what to add to the latter. */
  private record Offsets(long wall, long added) {}

  private final LongSupplier nanoTime;
  private final LongSupplier wallMillis;
  private final AtomicReference<Offsets> offsets;

  LeaseClock(LongSupplier nanoTime, LongSupplier wallMillis) {
    this.nanoTime = nanoTime;
    this.wallMillis = wallMillis;
    long start = nanoTime.getAsLong();
    offsets =
        new AtomicReference<>(new Offsets(wallMillis.getAsLong() * MILLISECOND - start, -start));
  }

  long now() {
    while (true) {
      Offsets known = requireNonNull(offsets.get());
      // Two readings, so that a pause of this thread does not look like a jump.
      long before = nanoTime.getAsLong();
      long wall = wallMillis.getAsLong() * MILLISECOND;
      long after = nanoTime.getAsLong();
      long jump = wall - after - known.wall;
      if (jump > TOLERANCE) {
        offsets.compareAndSet(known, new Offsets(wall - after, known.added + jump));
      } else if (wall - before - known.wall < -TOLERANCE) {
        offsets.compareAndSet(known, new Offsets(wall - before, known.added));
      } else {
        return after + known.added;
      }
    }
  }
}
