package dlm.client.internal;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.client.NamedSlot;
import dlm.client.internal.engine.Grant;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** The implementation of {@link Hold}. */
final class ClientHold implements Hold {
  /**
   * Every release writes it and every grant reads it, so that a holder sees its predecessor's
   * memory writes even through another client.
   */
  private static final AtomicLong RELEASES = new AtomicLong();

  private final EventLoop loop;
  private final Grant grant;
  private final AtomicBoolean released = new AtomicBoolean();
  private final long minimum;
  private final Cleanups.Cleanup lateRelease;
  private volatile long lateKeep;

  ClientHold(EventLoop loop, Grant grant) {
    this.loop = loop;
    this.grant = grant;
    minimum = grant.options.acquire().getMinHoldNanos();
    lateRelease = loop.cleanups.new Cleanup(() -> loop.post(releaseCall(lateKeep)));
    long _ = RELEASES.get();
  }

  @Override
  public String name() {
    return grant.options.name();
  }

  @Override
  public long token() {
    return grant.token;
  }

  @Override
  public Map<String, Long> tokens() {
    return grant.tokens;
  }

  @Override
  public List<Integer> slots() {
    return new SlotList(grant.slots);
  }

  @Override
  public List<NamedSlot> namedSlots() {
    return new SlotList(grant.slots).named();
  }

  @Override
  public void markClean() {
    checkMarkable(this);
    grant.marks.markClean();
  }

  @Override
  public void markDisabled(String why) {
    requireNonNull(why, "why");
    checkMarkable(this);
    grant.marks.markDisabled(why);
  }

  static void checkMarkable(Hold hold) {
    if (hold.namedSlots().isEmpty()) {
      throw new InvalidArgumentException(
          "the hold of \"" + hold.name() + "\" has no named slots to mark");
    }
    hold.check();
  }

  @Override
  public boolean isHeld() {
    return loss().isEmpty() && !released.get();
  }

  @Override
  public void check() {
    Optional<Loss> loss = loss();
    if (loss.isPresent()) {
      throw new LockLostException(loss.get());
    }
    if (released.get()) {
      throw grant.released();
    }
  }

  @Override
  public Duration remaining() {
    long left = grant.end() - loop.clock.now();
    return isHeld() ? Duration.ofNanos(Math.max(0, left)) : Duration.ZERO;
  }

  @Override
  public Optional<Loss> loss() {
    Loss found = grant.lossAt(loop.clock.now());
    // Makes an expiry final, even if the engine is extending the lease at this moment.
    if (found != null && !released.get() && grant.lost.complete(found)) {
      loop.post(engine -> grant.lose(found));
    }
    return grant.lost.isDone() ? Optional.of(grant.lost.join()) : Optional.empty();
  }

  @Override
  public void onLost(Consumer<? super Loss> callback) {
    requireNonNull(callback);
    AtomicBoolean called = new AtomicBoolean();
    Runnable signal =
        () -> {
          Loss loss = grant.lost.join();
          // A callback that has run out of memory is repeated only while there is work to stop.
          if (!called.getAndSet(true) || !released.get()) {
            callback.accept(loss);
          }
        };
    Futures.whenDone(grant.lost, () -> loop.dispatch(signal));
  }

  @Override
  public CompletableFuture<Loss> whenLost() {
    Optional<Loss> loss = loss();
    return loss.isPresent()
        ? CompletableFuture.completedFuture(loss.get())
        : Futures.publish(grant.lost, loop::dispatch);
  }

  @Override
  public void extend() throws InterruptedException {
    long limit = grant.options.acquire().getHoldLimitNanos();
    if (limit == 0) {
      throw new InvalidArgumentException("the lock was acquired without a hold limit, so name one");
    }
    extend(Duration.ofNanos(limit));
  }

  @Override
  public void extend(Duration limit) throws InterruptedException {
    Futures.await(startExtend(limit));
  }

  @Override
  public CompletableFuture<Void> extendAsync(Duration limit) {
    return Futures.publish(startExtend(limit), loop::dispatch);
  }

  private CompletableFuture<Void> startExtend(Duration limit) {
    long nanos = Arguments.holdLimit(limit);
    return loop.call((engine, result) -> grant.extend(nanos, result));
  }

  @Override
  public long append(String file, byte[] data) throws InterruptedException {
    return Futures.await(startWrite(name(), file, ByteString.copyFrom(data)));
  }

  @Override
  public CompletableFuture<Long> appendAsync(String file, byte[] data) {
    return Futures.publish(startWrite(name(), file, ByteString.copyFrom(data)), loop::dispatch);
  }

  @Override
  public void delete(String file) throws InterruptedException {
    Futures.await(startWrite(name(), file, null));
  }

  @Override
  public CompletableFuture<Void> deleteAsync(String file) {
    return Futures.publish(
        Futures.map(startWrite(name(), file, null), offset -> null), loop::dispatch);
  }

  @Override
  public long appendUnder(String lock, String file, byte[] data) throws InterruptedException {
    return Futures.await(startWrite(lock, file, ByteString.copyFrom(data)));
  }

  @Override
  public CompletableFuture<Long> appendUnderAsync(String lock, String file, byte[] data) {
    return Futures.publish(startWrite(lock, file, ByteString.copyFrom(data)), loop::dispatch);
  }

  @Override
  public void deleteUnder(String lock, String file) throws InterruptedException {
    Futures.await(startWrite(lock, file, null));
  }

  @Override
  public CompletableFuture<Void> deleteUnderAsync(String lock, String file) {
    return Futures.publish(
        Futures.map(startWrite(lock, file, null), offset -> null), loop::dispatch);
  }

  private CompletableFuture<Long> startWrite(String lock, String file, @Nullable ByteString data) {
    Arguments.oneOf(grant.tokens.keySet(), lock);
    Arguments.size(
        "the append", 3L * Arguments.name(file).length() + (data == null ? 0 : data.size()));
    return loop.call((engine, result) -> grant.write(lock, file, data, result));
  }

  @Override
  public void close() {
    awaitRelease(minimum);
  }

  @Override
  public void release(Duration holdAtLeast) {
    awaitRelease(Arguments.nanos("the minimum hold time", holdAtLeast));
  }

  private void awaitRelease(long keep) {
    try {
      Futures.awaitUninterruptibly(startRelease(keep, call -> call));
    } catch (Error e) {
      if (!released.getAndSet(true)) {
        RELEASES.incrementAndGet();
        lateKeep = keep;
        lateRelease.request();
      }
      throw e;
    }
  }

  @Override
  public CompletableFuture<Void> releaseAsync() {
    return releaseAsync(Duration.ofNanos(minimum));
  }

  @Override
  public CompletableFuture<Void> releaseAsync(Duration holdAtLeast) {
    long keep = Arguments.nanos("the minimum hold time", holdAtLeast);
    return startRelease(keep, call -> Futures.publish(call, loop::dispatch));
  }

  private OpenCalls.Call<Void> releaseCall(long keep) {
    return loop.newCall((engine, result) -> grant.release(keep, result));
  }

  /** Either starts the release or throws, so that it can be repeated after a lack of memory. */
  private CompletableFuture<Void> startRelease(
      long keep, UnaryOperator<CompletableFuture<Void>> publish) {
    OpenCalls.Call<Void> call = releaseCall(keep);
    CompletableFuture<Void> published = publish.apply(call);
    if (released.getAndSet(true)) {
      return publish.apply(CompletableFuture.completedFuture(null));
    }
    RELEASES.incrementAndGet();
    try {
      loop.post(call);
    } catch (Error e) {
      released.set(false);
      throw e;
    }
    return published;
  }

  @Override
  public String toString() {
    return "Hold" + grant.tokens;
  }
}
