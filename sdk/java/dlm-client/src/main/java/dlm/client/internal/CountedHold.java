package dlm.client.internal;

import dlm.client.Hold;
import dlm.client.LockLostException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A hold with a reference count. It is released when its last {@link HoldView} drops it. */
final class CountedHold {
  final Hold hold;
  final boolean shared;
  private final Consumer<CountedHold> beforeRelease;

  /** Atomic, because any thread may close a view. */
  private final AtomicInteger references = new AtomicInteger();

  /** The minimum hold time that a view was last released with. It replaces the request's. */
  private volatile @Nullable Duration minimum;

  // All entries so far, and those of them that have reported the named slots as clean.
  private final AtomicLong entries = new AtomicLong();
  private final AtomicLong cleanEntries = new AtomicLong();

  /** Whether its thread has asked, and been told that it is lost. Only that thread uses this. */
  private boolean reportedLost;

  CountedHold(Hold hold, boolean shared, Consumer<CountedHold> beforeRelease) {
    this.hold = hold;
    this.shared = shared;
    this.beforeRelease = beforeRelease;
  }

  void retain() {
    references.incrementAndGet();
  }

  /** Notes that its thread is being told of a loss, which may be that of another hold. */
  void noteReport() {
    reportedLost = !hold.isHeld();
  }

  boolean isReportedLost() {
    return reportedLost;
  }

  void onEntry() {
    entries.incrementAndGet();
  }

  void reportClean() {
    cleanEntries.incrementAndGet();
  }

  void drop(@Nullable Duration holdAtLeast) {
    if (!dropReference(holdAtLeast)) {
      return;
    }
    if (minimum == null) {
      hold.close();
    } else {
      hold.release(minimum);
    }
  }

  CompletableFuture<Void> dropAsync(@Nullable Duration holdAtLeast) {
    if (!dropReference(holdAtLeast)) {
      return CompletableFuture.completedFuture(null);
    }
    return minimum == null ? hold.releaseAsync() : hold.releaseAsync(minimum);
  }

  /** Returns whether that was the last reference. */
  private boolean dropReference(@Nullable Duration holdAtLeast) {
    if (holdAtLeast != null) {
      minimum = holdAtLeast;
    }
    if (references.decrementAndGet() > 0) {
      return false;
    }
    beforeRelease.accept(this);
    markIfAllClean();
    return true;
  }

  private void markIfAllClean() {
    long clean = cleanEntries.get();
    if (clean == 0 || clean < entries.get()) {
      return;
    }
    try {
      hold.markClean();
    } catch (LockLostException | VirtualMachineError ignored) {
      // The slots stay dirty. The release must follow, and reports a loss itself.
    }
  }
}
