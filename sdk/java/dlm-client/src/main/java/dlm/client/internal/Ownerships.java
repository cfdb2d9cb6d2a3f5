package dlm.client.internal;

import dlm.client.internal.ThreadLock.Ownership;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * The locks that each thread is inside. Every method concerns the current thread. Finding and
 * removing precede a release, so they allocate nothing, not even an iterator.
 */
final class Ownerships {
  private static final class OfThread {
    final Map<ThreadLock.Key, Ownership> byKey = new HashMap<>();
    final Map<String, List<Ownership>> byName = new HashMap<>();
  }

  /** Has an entry only while a thread is inside a lock. */
  private final Map<Thread, OfThread> threads = new ConcurrentHashMap<>();

  /** Returns a copy of the locks that include a name, the oldest first. */
  List<Ownership> of(String name) {
    OfThread owned = threads.get(Thread.currentThread());
    return owned == null ? List.of() : List.copyOf(owned.byName.getOrDefault(name, List.of()));
  }

  @Nullable Ownership find(ThreadLock.Key key) {
    OfThread owned = threads.get(Thread.currentThread());
    return owned == null ? null : owned.byKey.get(key);
  }

  void add(Ownership ownership) {
    OfThread owned = threads.computeIfAbsent(Thread.currentThread(), _ -> new OfThread());
    owned.byKey.put(ownership.key, ownership);
    for (String name : ownership.key.sortedNames()) {
      owned.byName.computeIfAbsent(name, _ -> new ArrayList<>(1)).add(ownership);
    }
  }

  /** Also undoes an {@link #add} that an error has interrupted. */
  void remove(Ownership ownership) {
    OfThread owned = threads.get(Thread.currentThread());
    if (owned == null) {
      return;
    }
    owned.byKey.remove(ownership.key);
    List<String> names = ownership.key.sortedNames();
    for (int i = 0; i < names.size(); i++) {
      List<Ownership> listed = owned.byName.get(names.get(i));
      if (listed != null) {
        listed.remove(ownership);
        if (listed.isEmpty()) {
          owned.byName.remove(names.get(i));
        }
      }
    }
    if (owned.byKey.isEmpty()) {
      threads.remove(Thread.currentThread());
    }
  }
}
