package dlm.client.internal;

import static java.util.Objects.requireNonNull;

import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.client.NamedSlot;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The hold of one {@link ThreadLock}: a view of its names in the thread's holds. Releasing it only
 * drops its references to those, so nested locks can end in any order.
 */
final class HoldView implements Hold {
  /** The state at the release. A later loss concerns only the other views. */
  private record Released(Optional<Loss> loss) {}

  private static final Released WITHOUT_LOSS = new Released(Optional.empty());

  final CleanReports reports;
  private final Set<String> names;
  private final Map<String, CountedHold> sources;
  private final CountedHold[] parts; // an iterator would need memory during the release
  private final AtomicReference<@Nullable Released> released = new AtomicReference<>();

  /** Takes the names in the order of the request, and the hold that has each. */
  HoldView(Set<String> names, Map<String, CountedHold> sources) {
    this.names = names;
    this.sources = sources;
    parts = new HashSet<>(sources.values()).toArray(new CountedHold[0]);
    reports = new CleanReports(parts[0]); // a hold with slots has only one part
    for (CountedHold part : parts) {
      part.retain();
    }
  }

  /** Returns another view of the same holds. */
  HoldView share() {
    check();
    return new HoldView(names, sources);
  }

  /** Notes that its thread is being told of a loss. */
  void noteReport() {
    for (CountedHold part : parts) {
      part.noteReport();
    }
  }

  boolean isReportedLost() {
    for (CountedHold part : parts) {
      if (part.isReportedLost()) {
        return true;
      }
    }
    return false;
  }

  private Hold source(String lock) {
    return requireNonNull(sources.get(Arguments.oneOf(names, lock))).hold;
  }

  @Override
  public String name() {
    return names.iterator().next();
  }

  @Override
  public long token() {
    return tokenOf(name());
  }

  @Override
  public Map<String, Long> tokens() {
    Map<String, Long> tokens = new LinkedHashMap<>();
    names.forEach(name -> tokens.put(name, tokenOf(name)));
    return Collections.unmodifiableMap(tokens);
  }

  private long tokenOf(String lock) {
    return requireNonNull(source(lock).tokens().get(lock));
  }

  @Override
  public List<Integer> slots() {
    return source(name()).slots();
  }

  @Override
  public List<NamedSlot> namedSlots() {
    return source(name()).namedSlots();
  }

  @Override
  public void markClean() {
    ClientHold.checkMarkable(this);
    reports.report();
  }

  @Override
  public void markDisabled(String why) {
    requireUnreleased();
    source(name()).markDisabled(why);
  }

  @Override
  public boolean isHeld() {
    for (CountedHold part : parts) {
      if (!part.hold.isHeld()) {
        return false;
      }
    }
    return released.get() == null;
  }

  @Override
  public void check() {
    if (!isHeld()) {
      throw notHeld();
    }
  }

  private RuntimeException notHeld() {
    Optional<Loss> loss = loss();
    return loss.isPresent()
        ? new LockLostException(loss.get())
        : new IllegalStateException("the lock \"" + name() + "\" was released");
  }

  @Override
  public Duration remaining() {
    return isHeld()
        ? Collections.min(Arrays.stream(parts).map(part -> part.hold.remaining()).toList())
        : Duration.ZERO;
  }

  @Override
  public Optional<Loss> loss() {
    Released end = released.get();
    if (end != null) {
      return end.loss;
    }
    for (CountedHold part : parts) {
      Optional<Loss> loss = part.hold.loss();
      if (loss.isPresent()) {
        return loss;
      }
    }
    return Optional.empty();
  }

  @Override
  public void onLost(Consumer<? super Loss> callback) {
    requireNonNull(callback);
    AtomicBoolean called = new AtomicBoolean();
    Consumer<Loss> once =
        loss -> {
          if (loss().isPresent() && !called.getAndSet(true)) {
            try {
              callback.accept(loss);
            } catch (Error e) {
              called.set(!Retry.isTransient(e)); // the part then calls again
              throw e;
            }
          }
        };
    Arrays.stream(parts).forEach(part -> part.hold.onLost(once));
  }

  @Override
  public CompletableFuture<Loss> whenLost() {
    CompletableFuture<Loss> lost = new CompletableFuture<>();
    loss().ifPresentOrElse(lost::complete, () -> onLost(lost::complete));
    return lost;
  }

  @Override
  public void extend() throws InterruptedException {
    requireUnreleased();
    for (CountedHold part : parts) {
      part.hold.extend();
    }
  }

  @Override
  public void extend(Duration limit) throws InterruptedException {
    requireUnreleased();
    for (CountedHold part : parts) {
      part.hold.extend(limit);
    }
  }

  @Override
  public CompletableFuture<Void> extendAsync(Duration limit) {
    return unlessReleased(() -> onAllParts(part -> part.hold.extendAsync(limit)));
  }

  @Override
  public long append(String file, byte[] data) throws InterruptedException {
    return appendUnder(name(), file, data);
  }

  @Override
  public CompletableFuture<Long> appendAsync(String file, byte[] data) {
    return appendUnderAsync(name(), file, data);
  }

  @Override
  public void delete(String file) throws InterruptedException {
    deleteUnder(name(), file);
  }

  @Override
  public CompletableFuture<Void> deleteAsync(String file) {
    return deleteUnderAsync(name(), file);
  }

  @Override
  public long appendUnder(String lock, String file, byte[] data) throws InterruptedException {
    requireUnreleased();
    return source(lock).appendUnder(lock, file, data);
  }

  @Override
  public CompletableFuture<Long> appendUnderAsync(String lock, String file, byte[] data) {
    return unlessReleased(() -> source(lock).appendUnderAsync(lock, file, data));
  }

  @Override
  public void deleteUnder(String lock, String file) throws InterruptedException {
    requireUnreleased();
    source(lock).deleteUnder(lock, file);
  }

  @Override
  public CompletableFuture<Void> deleteUnderAsync(String lock, String file) {
    return unlessReleased(() -> source(lock).deleteUnderAsync(lock, file));
  }

  private void requireUnreleased() {
    if (released.get() != null) {
      throw notHeld();
    }
  }

  private <T> CompletableFuture<T> unlessReleased(Supplier<CompletableFuture<T>> call) {
    return released.get() == null ? call.get() : CompletableFuture.failedFuture(notHeld());
  }

  private CompletableFuture<Void> onAllParts(Function<CountedHold, CompletableFuture<Void>> call) {
    return Arrays.stream(parts).map(call).reduce(CompletableFuture::allOf).orElseThrow();
  }

  @Override
  public void close() {
    drop(null);
  }

  @Override
  public void release(Duration holdAtLeast) {
    drop(validMinimum(holdAtLeast));
  }

  @Override
  public CompletableFuture<Void> releaseAsync() {
    return dropAsync(null);
  }

  @Override
  public CompletableFuture<Void> releaseAsync(Duration holdAtLeast) {
    return dropAsync(validMinimum(holdAtLeast));
  }

  private static Duration validMinimum(Duration holdAtLeast) {
    return Duration.ofNanos(Arguments.nanos("the minimum hold time", holdAtLeast));
  }

  private void drop(@Nullable Duration holdAtLeast) {
    try {
      if (!markReleased()) {
        return;
      }
    } catch (Error e) {
      if (released.compareAndSet(null, WITHOUT_LOSS)) {
        dropParts(0, holdAtLeast);
      }
      throw e;
    }
    dropParts(0, holdAtLeast);
    if (loss().isPresent()) {
      throw notHeld();
    }
  }

  /** Drops each part from an index on, even if some of them throw. */
  private void dropParts(int from, @Nullable Duration holdAtLeast) {
    for (int i = from; i < parts.length; i++) {
      try {
        parts[i].drop(holdAtLeast);
      } catch (RuntimeException | Error e) {
        dropParts(i + 1, holdAtLeast);
        throw e;
      }
    }
  }

  private CompletableFuture<Void> dropAsync(@Nullable Duration holdAtLeast) {
    if (!markReleased()) {
      return CompletableFuture.completedFuture(null);
    }
    CompletableFuture<Void> dropped = onAllParts(part -> part.dropAsync(holdAtLeast));
    if (loss().isEmpty()) {
      return dropped;
    }
    CompletableFuture<Void> failed = new CompletableFuture<>();
    Futures.whenDone(dropped, () -> failed.completeExceptionally(notHeld()));
    return failed;
  }

  private boolean markReleased() {
    return released.compareAndSet(null, new Released(loss()));
  }

  @Override
  public String toString() {
    return "Hold" + tokens();
  }
}
