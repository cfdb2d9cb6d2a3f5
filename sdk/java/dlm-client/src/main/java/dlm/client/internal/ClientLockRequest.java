package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.MILLISECOND;

import com.google.protobuf.ByteString;
import dlm.client.FencedLock;
import dlm.client.FencedReadWriteLock;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LockRequest;
import dlm.client.NotAcquiredException;
import dlm.client.internal.engine.Grant;
import dlm.client.internal.engine.LockOptions;
import dlm.client.internal.engine.Ttl;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Mode;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The implementation of {@link LockRequest}. */
final class ClientLockRequest implements LockRequest {
  /** How a thread waits for its acquire. */
  private interface Waiter<E extends Exception> {
    Optional<Grant> await(CompletableFuture<Optional<Grant>> call) throws E;
  }

  private final Client client;
  private final EventLoop loop;
  private final LockOptions options;
  private final long waitNanos;

  ClientLockRequest(Client client, LockOptions options, long waitNanos) {
    Arguments.size("the request", options.acquire().getSerializedSize());
    this.client = client;
    this.loop = client.loop;
    this.options = options;
    this.waitNanos = waitNanos;
  }

  LockOptions options() {
    return options;
  }

  private Acquire.Builder message() {
    return options.acquire().toBuilder();
  }

  private ClientLockRequest with(Acquire.Builder acquire) {
    return with(
        new LockOptions(
            acquire.build(), options.ttl(), options.stopEarly(), options.keepWhenLost()));
  }

  private ClientLockRequest with(Ttl ttl) {
    return with(
        new LockOptions(options.acquire(), ttl, options.stopEarly(), options.keepWhenLost()));
  }

  private ClientLockRequest with(LockOptions changed) {
    return new ClientLockRequest(client, changed, waitNanos);
  }

  @Override
  public LockRequest ttl(Duration ttl) {
    return with(new Ttl(Arguments.positive("the TTL", ttl), false));
  }

  @Override
  public LockRequest preferTtl(Duration ttl) {
    return with(new Ttl(Arguments.positive("the TTL", ttl), true));
  }

  @Override
  public LockRequest waitAtMost(Duration wait) {
    return new ClientLockRequest(client, options, Arguments.waitNanos(wait));
  }

  @Override
  public LockRequest shared() {
    return with(message().setMode(Mode.MODE_SHARED).setSeveral(true));
  }

  @Override
  public LockRequest weight(int weight) {
    if (options.acquire().getPermits() == 0 && !options.acquire().getPool()) {
      throw new InvalidArgumentException("only a semaphore or a pool takes a weight");
    }
    return with(message().setWeight(Arguments.positive("the weight", weight)));
  }

  @Override
  public LockRequest select(String selector) {
    if (!options.acquire().getPool()) {
      throw new InvalidArgumentException("only a pool takes a selector; use Dlm.pool");
    }
    if (Arguments.text("the selector", selector).isEmpty()) { // probably an unset variable
      throw new InvalidArgumentException("the selector is empty; omit select for any slot");
    }
    String terms = options.selector().isEmpty() ? selector : options.selector() + "," + selector;
    Selector _ = Selector.parse(terms);
    return with(message().setSelector(terms));
  }

  @Override
  public LockRequest holdLimit(Duration limit) {
    return with(message().setHoldLimitNanos(Arguments.holdLimit(limit)));
  }

  @Override
  public LockRequest holdAtLeast(Duration minimum) {
    return with(message().setMinHoldNanos(Arguments.nanos("the minimum hold time", minimum)));
  }

  @Override
  public LockRequest keepWhenLost() {
    return with(new LockOptions(options.acquire(), options.ttl(), options.stopEarly(), true));
  }

  @Override
  public LockRequest lockDelay(Duration delay) {
    return with(message().setLockDelayNanos(Arguments.nanos("the lock-delay", delay)));
  }

  @Override
  public LockRequest value(String value) {
    return with(message().setValue(ByteString.copyFromUtf8(Arguments.text("the value", value))));
  }

  @Override
  public LockRequest stopEarly() {
    return with(new LockOptions(options.acquire(), options.ttl(), true, options.keepWhenLost()));
  }

  @Override
  public Hold acquire() throws InterruptedException {
    return awaitRequired(waitNanos).get();
  }

  @Override
  public Optional<Hold> tryAcquire() {
    return awaitUninterruptibly(0);
  }

  @Override
  public Optional<Hold> tryAcquire(Duration wait) throws InterruptedException {
    return await(Arguments.waitNanos(wait));
  }

  @Override
  public CompletableFuture<Hold> acquireAsync() {
    AtomicReference<String> refusal = new AtomicReference<>("");
    return publish(waitNanos, refusal::set, hold -> required(hold, waitNanos, refusal).get());
  }

  @Override
  public CompletableFuture<Optional<Hold>> tryAcquireAsync() {
    return publish(0, _ -> {}, Function.identity());
  }

  @Override
  public <T extends @Nullable Object> CompletableFuture<T> callLockedAsync(
      Function<? super Hold, ? extends CompletionStage<T>> work) {
    return LockedCall.start(this, loop::dispatch, work);
  }

  @Override
  public FencedLock asLock() {
    return new ThreadLock(this, options.acquire(), client.owners, client.threadHolds);
  }

  @Override
  public FencedReadWriteLock asReadWriteLock() {
    if (options.acquire().getMode() == Mode.MODE_SHARED) {
      throw new InvalidArgumentException(
          "a read-write lock needs an exclusive request, not shared(), a semaphore or a pool");
    }
    return LockRequest.super.asReadWriteLock();
  }

  /** Returns a request with the same options for other locks. */
  ClientLockRequest withNames(List<String> names) {
    return with(
        message().setLock(names.get(0)).clearAlso().addAllAlso(names.subList(1, names.size())));
  }

  private OpenCalls.Call<Optional<Grant>> newCall(long wait, Consumer<String> onBusy) {
    return loop.newCall((engine, result) -> engine.acquire(options, wait, onBusy, result));
  }

  /** Like {@link #await(long)}, but throws instead of returning nothing. */
  Optional<Hold> awaitRequired(long wait) throws InterruptedException {
    AtomicReference<String> refusal = new AtomicReference<>("");
    return required(await(wait, refusal::set), wait, refusal);
  }

  Optional<Hold> await(long wait) throws InterruptedException {
    return await(wait, _ -> {});
  }

  private Optional<Hold> await(long wait, Consumer<String> onBusy) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    return block(wait, onBusy, this::awaitOrWithdraw);
  }

  Optional<Hold> awaitUninterruptibly(long wait) {
    return block(wait, _ -> {}, Futures::awaitUninterruptibly);
  }

  private <E extends Exception> Optional<Hold> block(
      long wait, Consumer<String> onBusy, Waiter<E> waiter) throws E {
    OpenCalls.Call<Optional<Grant>> call = newCall(wait, onBusy);
    Cleanups.Cleanup withdrawal = loop.cleanups.new Cleanup(() -> withdraw(call));
    try {
      loop.post(call);
      return holdOf(waiter.await(call));
    } catch (Error e) {
      withdrawal.request();
      throw e;
    }
  }

  private Optional<Grant> awaitOrWithdraw(CompletableFuture<Optional<Grant>> call)
      throws InterruptedException {
    try {
      return Futures.await(call);
    } catch (InterruptedException e) {
      withdraw(call);
      throw e;
    }
  }

  private void withdraw(CompletableFuture<Optional<Grant>> call) {
    if (!loop.abandon(call) && !call.isCompletedExceptionally()) {
      discard(call.join());
    }
  }

  private <T> CompletableFuture<T> publish(
      long wait, Consumer<String> onBusy, Function<Optional<Hold>, T> convert) {
    OpenCalls.Call<Optional<Grant>> call = newCall(wait, onBusy);
    CompletableFuture<T> published = WaitFuture.ofAcquire(() -> loop.abandon(call));
    Futures.deliver(call, loop::dispatch, published, convert.compose(this::holdOf), this::discard);
    loop.post(call); // last, so that an error in this thread leaves no acquire behind
    return published;
  }

  private Optional<Hold> holdOf(Optional<Grant> granted) {
    return granted.map(grant -> new ClientHold(loop, grant));
  }

  private void discard(Optional<Grant> granted) {
    granted.ifPresent(grant -> loop.post(engine -> grant.discard()));
  }

  private Optional<Hold> required(Optional<Hold> hold, long wait, AtomicReference<String> refusal) {
    if (hold.isEmpty()) {
      int more = options.acquire().getAlsoCount();
      String first = "the lock \"" + options.name() + "\"";
      String busy = more == 0 ? " was not free" : " and " + more + " more were not all free";
      String detail = refusal.get();
      String why = detail == null || detail.isEmpty() ? "" : ": " + detail;
      throw new NotAcquiredException(first + busy + " within " + wait / MILLISECOND + " ms" + why);
    }
    return hold; // a lambda for orElseThrow could run out of memory, and drop the hold
  }

  @Override
  public String toString() {
    return "LockRequest[" + options.name() + "]";
  }
}
