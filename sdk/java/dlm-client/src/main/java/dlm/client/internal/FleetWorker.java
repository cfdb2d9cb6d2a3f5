package dlm.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import dlm.client.AccessDeniedException;
import dlm.client.ClusterMismatchException;
import dlm.client.DlmException;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LockLostException;
import dlm.client.LockRequest;
import dlm.client.LockState;
import dlm.client.Loss;
import dlm.client.Partition;
import dlm.client.ServerTooOldException;
import dlm.client.TlsException;
import dlm.client.internal.engine.ExpiredToken;
import dlm.client.internal.engine.FleetPlan;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@link dlm.client.Dlm#divide}. It carries out a {@link FleetPlan} in the caller's
 * thread, to which other threads pass their results as events.
 */
final class FleetWorker implements FleetPlan.Actions {
  private final Client client;
  private final EventLoop loop;
  private final String name;
  private final Partition.Work work;
  private final LockRequest memberRequest;
  private final LockRequest partitionRequest;
  private final FleetPlan plan;
  private final BlockingQueue<Runnable> events = new LinkedBlockingQueue<>();

  /** The acquires, waiting or granted, whose work has not started. By seat. */
  private final Map<Long, CompletableFuture<Hold>> acquires = new HashMap<>();

  /** By seat, from its grant until it is dropped or its work has ended. */
  private final Map<Long, PartitionThread> threads = new HashMap<>();

  /** The releases that this thread has started, and that may be unanswered. */
  private final List<CompletableFuture<Void>> releases = new ArrayList<>();

  private @Nullable CompletableFuture<Hold> membership;
  private @Nullable CompletableFuture<Long> watch;

  /** Where the next watch continues, or 0. */
  private long resume;

  /** Counts the resignations, so that the events of an earlier membership can be told apart. */
  private long term;

  /** An outage fails many calls alike. Empty after a grant. */
  private String lastWarning = "";

  FleetWorker(
      Client client,
      String name,
      int partitions,
      UnaryOperator<LockRequest> options,
      Partition.Work work) {
    this.client = client;
    this.name = Arguments.name(name);
    this.work = requireNonNull(work, "work");
    Arguments.positive("the number of partitions", partitions);
    loop = client.loop;
    memberRequest = options.apply(client.semaphore(name + "/members", partitions));
    partitionRequest =
        options.apply(client.semaphore(name + "/partitions", partitions)).stopEarly();
    plan = new FleetPlan(partitions, this, now());
  }

  private long now() {
    return loop.clock.now();
  }

  /** Ends only with an exception. */
  void run() throws InterruptedException {
    try {
      while (!Thread.interrupted()) {
        Runnable event = events.poll(plan.act(now()) - now(), NANOSECONDS);
        if (event != null) {
          event.run();
        }
      }
      throw new InterruptedException();
    } finally {
      leave();
    }
  }

  /** Relies on no step of the plan having finished, because any exception leads here. */
  private void leave() {
    Retry.run(this::stopEverything);
    threads.values().forEach(PartitionThread::join);
    for (CompletableFuture<Void> release : releases) {
      Futures.awaitUninterruptibly(release.handle((released, lost) -> true));
    }
  }

  /** The membership goes first, or the others would not ask for the partitions that become free. */
  private void stopEverything() {
    resign();
    threads.values().forEach(PartitionThread::stop);
    List.copyOf(acquires.keySet()).forEach(this::drop);
  }

  @Override
  public void join() {
    long current = term;
    BooleanSupplier isCurrent = () -> term == current;
    membership = memberRequest.acquireAsync();
    await(
        membership,
        isCurrent,
        hold -> {
          lastWarning = "";
          hold.onLost(loss -> post(isCurrent, () -> onMembershipLost(loss)));
          plan.onJoined(hold.token());
        },
        () -> plan.onMembershipEnded(now()));
  }

  private void onMembershipLost(Loss loss) {
    if (loss.cause() == Loss.Cause.CLIENT_CLOSED) {
      throw new LockLostException(loss);
    }
    plan.onMembershipEnded(now());
  }

  @Override
  public void resign() {
    term++;
    if (membership != null) {
      withdraw(membership);
      membership = null;
    }
    if (watch != null) {
      loop.abandon(watch);
      watch = null;
    }
    resume = 0;
  }

  @Override
  public void lookUp() {
    await(
        client.lookupAsync(name + "/members"),
        () -> true,
        state -> plan.onMembers(tokensOf(state), now()),
        () -> plan.onLookupFailed(now()));
  }

  private static List<Long> tokensOf(LockState members) {
    return members.holders().stream()
        .filter(holder -> !holder.revoked())
        .map(LockState.Holder::token)
        .toList();
  }

  @Override
  public void watch() {
    long current = term;
    long after = resume;
    resume = 0; // after a failure, the next watch answers at once, which shows that it works
    watch = loop.call((engine, result) -> engine.awaitChange(name + "/members", after, result));
    await(
        watch,
        () -> term == current,
        next -> {
          resume = next;
          plan.onChange();
        },
        plan::onWatchFailed);
  }

  @Override
  public void ask(long seat) {
    CompletableFuture<Hold> acquire = partitionRequest.acquireAsync();
    acquires.put(seat, acquire);
    await(
        acquire,
        () -> acquires.containsKey(seat),
        hold -> onGranted(seat, hold),
        () -> plan.seats.onLost(seat, now()));
  }

  private void onGranted(long seat, Hold hold) {
    lastWarning = "";
    PartitionThread thread =
        new PartitionThread(
            name, hold, work, loop::dispatch, () -> events.add(() -> onEnded(seat)));
    threads.put(seat, thread);
    hold.onLost(loss -> {
      thread.stop(); // the stop margin must not be spent waiting for the caller's thread
      events.add(() -> plan.seats.onLost(seat, now()));
    });
    plan.seats.onGranted(seat, thread.number);
  }

  private void onEnded(long seat) {
    PartitionThread ended = threads.get(seat);
    if (ended != null) { // a lack of memory can repeat the event
      plan.seats.onEnded(seat, ended.number, now());
      threads.remove(seat);
    }
  }

  @Override
  public void drop(long seat) {
    withdraw(requireNonNull(acquires.get(seat)));
    acquires.remove(seat);
    threads.remove(seat);
  }

  @Override
  public void start(long seat) {
    requireNonNull(threads.get(seat)).start();
    acquires.remove(seat); // only now, because the JVM may have no further thread
  }

  @Override
  public void reportDelay(int partition) {
    String subject = "partition " + partition + " of \"" + name + "\"";
    loop.warn(subject + " waits for work that has outlived its lease");
  }

  @Override
  public void stop(long seat) {
    requireNonNull(threads.get(seat)).stop();
  }

  /** Cancels an acquire, or releases its hold. */
  private void withdraw(CompletableFuture<Hold> acquire) {
    if (!acquire.cancel(false) && !acquire.isCompletedExceptionally()) {
      releases.removeIf(CompletableFuture::isDone);
      releases.add(acquire.join().releaseAsync());
    }
  }

  private void post(BooleanSupplier isWanted, Runnable event) {
    events.add(() -> {
      if (isWanted.getAsBoolean()) {
        event.run();
      }
    });
  }

  /** Passes a call's outcome to this thread. A failure that repeating cannot cure ends the call. */
  private <T> void await(
      CompletableFuture<T> call, BooleanSupplier isWanted, Consumer<T> onValue, Runnable onRetry) {
    Runnable event =
        () -> {
          T value;
          try {
            value = Futures.awaitUninterruptibly(call);
          } catch (DlmException e) {
            throwOrLog(e);
            onRetry.run();
            return;
          }
          onValue.accept(value);
        };
    Futures.whenDone(call, () -> post(isWanted, event));
  }

  private void throwOrLog(DlmException failure) {
    if (isIncurable(failure)) {
      throw failure;
    }
    String warning = "a worker of \"" + name + "\" will retry after " + failure;
    if (!warning.equals(lastWarning)) {
      lastWarning = warning;
      loop.warn(warning);
    }
  }

  private static boolean isIncurable(DlmException failure) {
    if (failure instanceof LockLostException lost) {
      return lost.loss().cause() == Loss.Cause.CLIENT_CLOSED;
    }
    if (failure instanceof AccessDeniedException) {
      // Running work must outlast an outage of the token's issuer.
      return !(failure.getCause() instanceof ExpiredToken);
    }
    return failure instanceof InvalidArgumentException
        || failure instanceof ServerTooOldException
        || failure instanceof ClusterMismatchException
        || failure instanceof TlsException;
  }
}
