package dlm.client.internal;

import dlm.client.Hold;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The holds that threads have through a {@link ThreadLock}, by name. A thread never acquires a name
 * that it holds, so it has at most one hold for each.
 */
final class ThreadHolds {
  private record Key(Thread thread, String name) {}

  private final Map<Key, CountedHold> holds = new ConcurrentHashMap<>();

  /** Returns those of the names that the current thread holds, each with its hold. */
  Map<String, CountedHold> find(Set<String> names) {
    Map<String, CountedHold> found = new LinkedHashMap<>();
    for (String name : names) {
      CountedHold hold = holds.get(new Key(Thread.currentThread(), name));
      if (hold != null) {
        found.put(name, hold);
      }
    }
    return found;
  }

  /** Lists a hold of the current thread, until its last reference is dropped. */
  CountedHold add(Hold hold, boolean shared) {
    Thread thread = Thread.currentThread();
    Key[] keys =
        hold.tokens().keySet().stream().map(name -> new Key(thread, name)).toArray(Key[]::new);
    CountedHold counted = new CountedHold(hold, shared, ended -> remove(keys, ended));
    try {
      for (Key key : keys) {
        holds.put(key, counted);
      }
    } catch (Error e) {
      remove(keys, counted);
      throw e;
    }
    return counted;
  }

  /** Precedes a release, so it must not allocate. */
  private void remove(Key[] keys, CountedHold counted) {
    for (Key key : keys) {
      holds.remove(key, counted);
    }
  }
}
