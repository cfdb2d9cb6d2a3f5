package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;

import java.util.NavigableSet;
import java.util.TreeSet;

/** The engine's present time, and what is due later. */
final class Timers {
  private final NavigableSet<Timer> armed = new TreeSet<>();
  private long now;
  private long created;

  long now() {
    return now;
  }

  long next() {
    return armed.isEmpty() ? FOREVER : armed.first().due;
  }

  void advance(long time) {
    now = Math.max(now, time);
    while (next() <= now) {
      Timer timer = armed.first();
      timer.cancel();
      timer.action.run();
    }
  }

  Timer create(Runnable action) {
    return new Timer(action);
  }

  /** Runs its action once each time that it is set. Setting it again replaces the earlier time. */
  final class Timer implements Comparable<Timer> {
    private final long order = created++;
    private final Runnable action;
    private long due = FOREVER;

    private Timer(Runnable action) {
      this.action = action;
    }

    boolean isSet() {
      return due < FOREVER;
    }

    void at(long time) {
      if (isSet()) {
        armed.remove(this);
      }
      due = time;
      if (isSet()) {
        armed.add(this);
      }
    }

    void after(long delay) {
      at(now + delay);
    }

    void noLaterThan(long time) {
      at(Math.min(due, time));
    }

    void cancel() {
      at(FOREVER);
    }

    @Override
    public int compareTo(Timer other) {
      return due != other.due ? Long.compare(due, other.due) : Long.compare(order, other.order);
    }
  }
}
