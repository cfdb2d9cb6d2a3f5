package dlm.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.Objects.requireNonNullElse;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import dlm.client.DlmException;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.client.Partition;
import dlm.client.WorkerStatus;
import dlm.client.internal.engine.FleetActions;
import dlm.client.internal.engine.FleetLock;
import dlm.client.internal.engine.FleetPlan;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedTransferQueue;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@link dlm.client.Dlm#divide} or {@link dlm.client.Dlm#dividePool}. It carries out a
 * {@link FleetPlan} in the caller's thread, to which other threads pass their results as events.
 */
final class FleetWorker implements FleetActions {
  private final EventLoop loop;
  private final FleetRequests requests;
  private final FleetLog log;
  private final Partition.Work work;

  /** Guarded by this object, because any thread may ask for the status. */
  private final FleetPlan plan;

  /** It has no lock, which the event loop must not share with a caller. */
  private final BlockingQueue<Runnable> events = new LinkedTransferQueue<>();

  // By seat until it is dropped: from its acquire, and from its grant.
  private final Map<Long, FleetClaim> claims = new HashMap<>();
  private final Map<Long, PartitionThread> threads = new HashMap<>();

  private final Set<CompletableFuture<Void>> unansweredReleases = ConcurrentHashMap.newKeySet();
  private final Map<FleetLock, CompletableFuture<Long>> watches = new EnumMap<>(FleetLock.class);

  /** Where each lock's next watch continues. */
  private final Map<FleetLock, Long> resumes = new EnumMap<>(FleetLock.class);

  private @Nullable FleetClaim membership;

  /** Counts the resignations, so that the events of an earlier membership can be told apart. */
  private long term;

  /** Why the worker is leaving, unless an interrupt came first. */
  private @Nullable DlmException failure;

  private boolean interrupted;

  FleetWorker(EventLoop loop, FleetRequests requests, long grace, Partition.Work work) {
    this.loop = loop;
    this.requests = requests;
    this.work = requireNonNull(work, "work");
    log = new FleetLog(loop, requests.fleet);
    plan = new FleetPlan(requests.partitions, grace, this, loop.clock.now());
  }

  String fleet() {
    return requests.fleet;
  }

  synchronized WorkerStatus status() {
    return plan.status(loop.clock.now());
  }

  /** Ends only with an exception. */
  void run() throws InterruptedException {
    try {
      long due = loop.clock.now();
      while (!plan.hasLeft()) {
        due = step(nextEvent(due));
      }
    } finally {
      cleanUp();
    }
    if (failure == null) {
      throw new InterruptedException();
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    throw failure;
  }

  private Runnable nextEvent(long due) {
    try {
      if (!Thread.interrupted()) {
        return requireNonNullElse(events.poll(due - loop.clock.now(), NANOSECONDS), () -> {});
      }
    } catch (InterruptedException e) {
      // The same as a flag that was already set.
    }
    interrupted = true;
    return plan::leave;
  }

  private synchronized long step(Runnable event) {
    plan.advance(loop.clock.now());
    event.run();
    return plan.act();
  }

  private void leaveWith(DlmException incurable) {
    if (!plan.isLeaving()) {
      failure = incurable;
      plan.leave();
    }
  }

  /**
   * After an orderly leave, it only awaits the releases. Any error leads here too, so it relies on
   * no step of the plan having finished, and gives no grace.
   */
  private void cleanUp() {
    Retry.run(this::abortEverything);
    threads.values().forEach(PartitionThread::join);
    Retry.run(() -> List.copyOf(claims.keySet()).forEach(this::drop));
    for (CompletableFuture<Void> release : unansweredReleases) {
      Futures.awaitUninterruptibly(release.handle((released, lost) -> true));
    }
  }

  private void abortEverything() {
    resign();
    threads.values().forEach(PartitionThread::abort);
    List.copyOf(claims.keySet()).stream()
        .filter(seat -> !threads.containsKey(seat))
        .forEach(this::drop);
  }

  private BooleanSupplier duringThisTerm() {
    long current = term;
    return () -> term == current;
  }

  @Override
  public void join(String value) {
    FleetClaim claim = requests.join(value);
    membership = claim;
    await(claim.acquire, duringThisTerm(), _ -> onJoined(claim), plan::onJoinFailed);
  }

  private void onJoined(FleetClaim claim) {
    BooleanSupplier isCurrent = duringThisTerm();
    log.onGranted();
    claim.hold().onLost(loss -> post(isCurrent, () -> onMembershipLost(loss)));
    plan.onJoined(claim.hold().token(), claim.ttl());
  }

  private void onMembershipLost(Loss loss) {
    if (loss.cause() == Loss.Cause.CLIENT_CLOSED) {
      leaveWith(new LockLostException(loss));
    } else {
      plan.onMembershipLost();
    }
  }

  @Override
  public void checkQueue() {
    Consumer<Boolean> onChecked = plan.membership()::onQueueChecked;
    await(
        requireNonNull(membership).isQueued(),
        duringThisTerm(),
        onChecked,
        _ -> onChecked.accept(false));
  }

  @Override
  public void answer(String value) {
    setValue(requireNonNull(membership), value, duringThisTerm(), plan.membership()::onAnswered);
  }

  @Override
  public void resign() {
    term++;
    if (membership != null) {
      withdraw(membership);
      membership = null;
    }
    watches.values().forEach(loop::abandon);
    watches.clear();
    resumes.clear();
  }

  @Override
  public void lookUp() {
    await(requests.lookUp(), () -> true, plan::onLookup, plan::onLookupFailed);
  }

  @Override
  public void watch(FleetLock lock) {
    // After a failure, the next watch starts anew. Its immediate answer shows that it works.
    CompletableFuture<Long> watch =
        requests.watch(lock, requireNonNullElse(resumes.remove(lock), 0L));
    watches.put(lock, watch);
    await(
        watch,
        duringThisTerm(),
        resume -> {
          resumes.put(lock, resume);
          plan.lookups.onChange(lock);
        },
        _ -> plan.lookups.onWatchFailed(lock));
  }

  @Override
  public void ask(long seat) {
    FleetClaim claim = requests.ask();
    claims.put(seat, claim);
    await(
        claim.acquire,
        () -> claims.containsKey(seat),
        _ -> onGranted(seat, claim),
        requests::incurableAsk,
        _ -> plan.seats.onLost(seat));
  }

  private void onGranted(long seat, FleetClaim claim) {
    log.onGranted();
    Hold hold = claim.hold();
    PartitionThread thread =
        new PartitionThread(
            fleet(),
            hold,
            work,
            loop::dispatch,
            error -> events.add(() -> plan.seats.onReturned(seat, error)),
            () -> events.add(() -> plan.seats.onEnded(seat)));
    threads.put(seat, thread);
    hold.onLost(_ -> {
      thread.abort(); // the stop margin must not be spent waiting for the caller's thread
      events.add(() -> plan.seats.onLost(seat));
    });
    plan.seats.onGranted(seat, thread.slot, hold.token(), claim.ttl());
  }

  @Override
  public void drop(long seat) {
    withdraw(requireNonNull(claims.get(seat)));
    claims.remove(seat);
    threads.remove(seat);
  }

  @Override
  public void run(long seat) {
    requireNonNull(threads.get(seat)).runOnce();
  }

  @Override
  public void stop(long seat) {
    requireNonNull(threads.get(seat)).stop();
  }

  @Override
  public void abort(long seat) {
    requireNonNull(threads.get(seat)).abort();
  }

  @Override
  public void mark(long seat, String value) {
    FleetClaim claim = requireNonNull(claims.get(seat));
    setValue(claim, value, () -> true, succeeded -> plan.marks.onOutcome(seat, succeeded));
  }

  @Override
  public void reportDelay(int partition) {
    log.delay(partition);
  }

  @Override
  public void reportCutOff(@Nullable DlmException cause) {
    log.cutOff(cause);
  }

  @Override
  public void reportContact() {
    log.contact();
  }

  @Override
  public void reportUnwell(String why) {
    log.unwell(why);
  }

  @SuppressWarnings("UndefinedEquals") // identity is meant
  private void withdraw(FleetClaim claim) {
    CompletableFuture<Void> release = claim.withdraw();
    unansweredReleases.add(release);
    Futures.whenDone(release, () -> unansweredReleases.remove(release));
  }

  /** No failure ends the call: the lookups and the acquires find those that last. */
  private void setValue(
      FleetClaim claim, String value, BooleanSupplier isWanted, Consumer<Boolean> onOutcome) {
    await(
        claim.setValue(value),
        isWanted,
        onOutcome,
        _ -> Optional.empty(),
        _ -> onOutcome.accept(false));
  }

  private void post(BooleanSupplier isWanted, Runnable event) {
    events.add(() -> {
      if (isWanted.getAsBoolean()) {
        event.run();
      }
    });
  }

  private <T> void await(
      CompletableFuture<T> call,
      BooleanSupplier isWanted,
      Consumer<T> onValue,
      Consumer<DlmException> onRetry) {
    await(call, isWanted, onValue, requests::incurable, onRetry);
  }

  /** Passes a call's outcome to this thread. After an incurable failure, the worker leaves. */
  private <T> void await(
      CompletableFuture<T> call,
      BooleanSupplier isWanted,
      Consumer<T> onValue,
      Function<DlmException, Optional<DlmException>> incurable,
      Consumer<DlmException> onRetry) {
    Runnable event =
        () -> {
          T value;
          try {
            value = Futures.awaitUninterruptibly(call);
          } catch (DlmException e) {
            incurable.apply(e).ifPresentOrElse(this::leaveWith, () -> retry(e, onRetry));
            return;
          }
          onValue.accept(value);
        };
    Futures.whenDone(call, () -> post(isWanted, event));
  }

  private void retry(DlmException cause, Consumer<DlmException> onRetry) {
    log.retry(cause);
    onRetry.accept(cause);
  }
}
