package dlm.client.internal;

import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * Work that a caller leaves to the event loop when it runs out of memory. The caller must not wait
 * for memory as the client's threads do, because its own stack may be what keeps the heap full.
 */
final class Cleanups {
  private final AtomicReference<@Nullable Cleanup> newest = new AtomicReference<>();

  /** Only the event loop uses it. It keeps the rest of a batch across an error. */
  private @Nullable Cleanup taken;

  void runRequested() {
    if (taken == null) {
      taken = newest.getAndSet(null);
    }
    for (Cleanup each = taken; each != null; each = taken) {
      each.action.run();
      taken = each.next;
    }
  }

  /** Create it before the step that may need it. An action that fails is repeated. */
  final class Cleanup {
    private final Runnable action;
    private @Nullable Cleanup next;

    Cleanup(Runnable action) {
      this.action = action;
    }

    /** Allocates nothing. Call it at most once. */
    void request() {
      do {
        next = newest.get();
      } while (!newest.compareAndSet(next, this));
    }
  }
}
