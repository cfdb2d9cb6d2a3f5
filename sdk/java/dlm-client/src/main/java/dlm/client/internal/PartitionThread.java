package dlm.client.internal;

import static java.util.Objects.requireNonNull;

import dlm.client.Hold;
import dlm.client.NamedSlot;
import dlm.client.Partition;
import dlm.client.internal.engine.Nanos;
import java.io.InterruptedIOException;
import java.lang.System.Logger.Level;
import java.nio.channels.ClosedByInterruptException;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Runs the work on one held partition whenever it is asked to, until it is told to stop. The thread
 * is its own, so that an interrupt can reach no other work.
 */
final class PartitionThread {
  /** A chain of causes may have a cycle. */
  private static final int MAX_CAUSES = 20;

  final NamedSlot slot;
  private final String fleet;
  private final Hold hold;
  private final Partition.Work work;
  private final Executor helpers;
  private final Consumer<@Nullable Throwable> onReturned;
  private final Thread thread;

  /** Gets a permit for each run, and one for the stop. */
  private final Semaphore turns = new Semaphore(0);

  private volatile boolean stopped;
  private volatile boolean aborted;

  /** Set only while the work runs. Guarded by this object. */
  private @Nullable Run current;

  /**
   * Creates the thread without starting it.
   *
   * @param onReturned gets the failure, or null, of each run that was not told to stop
   * @param onEnded runs when no work runs any more, so that the hold can be released
   */
  PartitionThread(
      String fleet,
      Hold hold,
      Partition.Work work,
      Executor helpers,
      Consumer<@Nullable Throwable> onReturned,
      Runnable onEnded) {
    this.fleet = fleet;
    this.hold = hold;
    this.work = work;
    this.helpers = helpers;
    this.onReturned = onReturned;
    slot = slotOf(hold);
    thread = Helpers.daemon("dlm-" + fleet + "-" + slot.number(), () -> serve(onEnded));
  }

  private static NamedSlot slotOf(Hold hold) {
    return hold.namedSlots().stream()
        .findFirst()
        .orElseGet(() -> new NamedSlot(hold.slots().getFirst(), "", Map.of(), /* dirty= */ true));
  }

  void runOnce() {
    turns.release();
    if (thread.getState() == Thread.State.NEW) {
      thread.start();
    }
  }

  synchronized void stop() {
    stopped = true;
    turns.release();
    if (current != null) {
      current.whenStopped.complete(true);
    }
  }

  /** Any thread may call it. Only the first call interrupts, which spares the work's cleanup. */
  synchronized void abort() {
    stop();
    if (aborted) {
      return;
    }
    aborted = true;
    if (current != null) {
      thread.interrupt();
      current.whenAborted.complete(true);
    }
  }

  /** Waits for the work, also after an interrupt. */
  void join() {
    Helpers.join(thread, System.nanoTime() + Nanos.FOREVER);
  }

  private boolean shouldStop() {
    return stopped || !hold.isHeld();
  }

  private void serve(Runnable onEnded) {
    try {
      do {
        turns.acquireUninterruptibly();
      } while (runWork());
    } finally {
      Retry.run(onEnded);
    }
  }

  /** Returns whether the work may run again. */
  private boolean runWork() {
    Thread.interrupted(); // only the application's own code can have set it
    Run run = new Run();
    synchronized (this) {
      if (shouldStop()) {
        return false;
      }
      current = run;
    }
    Throwable failure = failureOf(run);
    synchronized (this) {
      current = null;
    }
    Thread.interrupted(); // it must not reach the logger
    boolean wasStopped = shouldStop();
    if (failure != null && !(wasStopped && isCancellation(failure))) {
      String partition = slot.name().isEmpty() ? String.valueOf(slot.number()) : slot.name();
      String message = "the work on partition " + partition + " of \"" + fleet + "\" has failed";
      System.getLogger("dlm").log(Level.ERROR, message, failure);
    }
    if (!wasStopped) {
      onReturned.accept(failure);
    }
    return !wasStopped;
  }

  private @Nullable Throwable failureOf(Run run) {
    try {
      work.run(run);
      return null;
    } catch (Throwable failure) {
      return failure;
    }
  }

  private static boolean isCancellation(Throwable failure) {
    return Stream.iterate(failure, Objects::nonNull, Throwable::getCause)
        .limit(MAX_CAUSES)
        .anyMatch(cause ->
            cause instanceof InterruptedException
                || cause instanceof ClosedByInterruptException
                || cause instanceof CancellationException
                || cause.getClass() == InterruptedIOException.class); // a subclass is a timeout
  }

  /** One call of the work. Its callbacks end with it, so repeated work does not pile them up. */
  private final class Run implements Partition {
    final CompletableFuture<Boolean> whenStopped = new CompletableFuture<>();
    final CompletableFuture<Boolean> whenAborted = new CompletableFuture<>();

    @Override
    public int number() {
      return slot.number();
    }

    @Override
    public NamedSlot slot() {
      return slot;
    }

    @Override
    public long token() {
      return hold.token();
    }

    @Override
    public boolean shouldStop() {
      return PartitionThread.this.shouldStop();
    }

    @Override
    public boolean isHeld() {
      return !aborted && hold.isHeld();
    }

    @Override
    public void onStop(Runnable callback) {
      callAfter(whenStopped, callback);
    }

    @Override
    public void onAbort(Runnable callback) {
      callAfter(whenAborted, callback);
    }

    private void callAfter(CompletableFuture<Boolean> step, Runnable callback) {
      requireNonNull(callback, "callback");
      Futures.whenDone(step, () -> helpers.execute(callback));
    }

    @Override
    public String toString() {
      return "Partition[" + number() + " of " + fleet + ", token " + token() + "]";
    }
  }
}
