package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;

import java.util.NavigableSet;
import java.util.TreeSet;

/** The engine's present time, and what is due later. */
final class Timers {
  private final NavigableSet<Timer> armed = new TreeSet<>();
  private long now;
  private long created;
  private long earliestTimeout;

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
      if (timer.isTimeout && now < earliestTimeout) {
        timer.at(earliestTimeout);
      } else {
        timer.cancel();
        timer.action.run();
      }
    }
  }

  Timer create(Runnable action) {
    return new Timer(action, false);
  }

  /** Creates a timer that gives up on the servers. No lease may depend on it. */
  Timer createTimeout(Runnable action) {
    return new Timer(action, true);
  }

  void deferTimeouts(long until) {
    earliestTimeout = Math.max(earliestTimeout, until);
  }

  /** Runs its action once each time that it is set. Setting it again replaces the earlier time. */
  final class Timer implements Comparable<Timer> {
    private final long order = created++;
    private final Runnable action;
    private final boolean isTimeout;
    private long due = FOREVER;

    private Timer(Runnable action, boolean isTimeout) {
      this.action = action;
      this.isTimeout = isTimeout;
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
