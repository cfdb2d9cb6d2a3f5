package dlm.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.Partition;
import dlm.client.internal.engine.FleetPlan;
import dlm.client.internal.engine.Nanos;
import java.io.InterruptedIOException;
import java.lang.System.Logger.Level;
import java.nio.channels.ClosedByInterruptException;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Repeats the work on one held partition until it is told to stop, and then releases the hold. The
 * thread is its own, so that an interrupt can reach no other work.
 */
final class PartitionThread {
  /** A chain of causes may have a cycle. */
  private static final int MAX_CAUSES = 20;

  final int number;
  private final String fleet;
  private final Hold hold;
  private final Partition.Work work;
  private final Executor helpers;
  private final Thread thread;
  private final CountDownLatch stopping = new CountDownLatch(1);

  /** Set only while the work runs. Guarded by this object. */
  private @Nullable Run current;

  PartitionThread(
      String fleet, Hold hold, Partition.Work work, Executor helpers, Runnable onEnded) {
    this.fleet = fleet;
    this.hold = hold;
    this.work = work;
    this.helpers = helpers;
    number = hold.slots().get(0);
    thread = Helpers.daemon("dlm-" + fleet + "-" + number, () -> serve(onEnded));
  }

  void start() {
    thread.start();
  }

  /** Any thread may call it. Only the first call interrupts, which spares the work's cleanup. */
  synchronized void stop() {
    if (stopping.getCount() == 0) {
      return;
    }
    stopping.countDown();
    if (current != null) {
      thread.interrupt();
      current.stopped.complete(true);
    }
  }

  /** Waits for the work and the release, also after an interrupt. */
  void join() {
    Helpers.join(thread, System.nanoTime() + Nanos.FOREVER);
  }

  private boolean shouldStop() {
    return stopping.getCount() == 0 || !hold.isHeld();
  }

  private void serve(Runnable onEnded) {
    try (hold) {
      while (runOnce()) {
        pause();
      }
    } catch (LockLostException logged) {
      // The engine logs each loss.
    } finally {
      Retry.run(onEnded);
    }
  }

  /** Returns false instead if the work must not start. */
  private boolean runOnce() {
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
    Thread.interrupted(); // it must reach neither the logger nor the next run
    if (failure != null && !(shouldStop() && isCancellation(failure))) {
      String message = "the work on partition " + number + " of \"" + fleet + "\" has failed";
      System.getLogger("dlm").log(Level.ERROR, message, failure);
    }
    return true;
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

  private void pause() {
    try {
      boolean _ = stopping.await(FleetPlan.PAUSE, NANOSECONDS);
    } catch (InterruptedException ignored) {
      // Only the application's own code can have caused it.
    }
  }

  /** One call of the work. Its callbacks end with it, so repeated work does not pile them up. */
  private final class Run implements Partition {
    final CompletableFuture<Boolean> stopped = new CompletableFuture<>();

    @Override
    public int number() {
      return number;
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
      return hold.isHeld();
    }

    @Override
    public void onStop(Runnable callback) {
      requireNonNull(callback, "callback");
      Futures.whenDone(stopped, () -> helpers.execute(callback));
    }

    @Override
    public String toString() {
      return "Partition[" + number + " of " + fleet + ", token " + token() + "]";
    }
  }
}
