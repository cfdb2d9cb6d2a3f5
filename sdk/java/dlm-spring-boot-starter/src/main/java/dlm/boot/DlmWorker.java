package dlm.boot;

import static java.util.Objects.requireNonNull;

import dlm.client.Dlm;
import dlm.client.Partition;
import dlm.client.WorkerOptions;
import dlm.client.WorkerStatus;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.LivenessState;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.ApplicationEventPublisherAware;
import org.springframework.context.ApplicationListener;
import org.springframework.context.SmartLifecycle;

/**
 * Runs a call of {@link Dlm#divide} or {@link Dlm#dividePool} for as long as the application runs.
 * Declare it as a bean. It starts after all beans exist, in the last lifecycle phase.
 *
 * <p>A shutdown first leaves the fleet, and waits for the work before it closes the client and the
 * data sources. It waits for {@code spring.lifecycle.timeout-per-shutdown-phase}, which should
 * exceed the grace. The partitions of work that takes longer expire with their TTL.
 *
 * <p>An error that repeating cannot cure, such as a missing pool or permission, ends the call. It
 * is logged, shows in {@link #status}, and sets the application's {@link LivenessState} to {@code
 * BROKEN}.
 */
public final class DlmWorker
    implements SmartLifecycle,
        DisposableBean,
        ApplicationEventPublisherAware,
        ApplicationListener<ApplicationReadyEvent> {
  private interface Call {
    void run(WorkerOptions options) throws InterruptedException;
  }

  private final Dlm dlm;
  private final String fleet;
  private final Call call;

  private volatile WorkerOptions options = WorkerOptions.DEFAULTS;
  private volatile ApplicationEventPublisher events = _ -> {};
  private volatile boolean autoStartup = true;
  private volatile int phase = DEFAULT_PHASE;

  /** Null unless this bean is running. */
  private volatile @Nullable Thread thread;

  /** What has ended the latest call. */
  private volatile @Nullable Throwable failure;

  /** Completes when the latest call has returned. */
  private CompletableFuture<Void> ended = CompletableFuture.completedFuture(null);

  private DlmWorker(Dlm dlm, String fleet, Call call) {
    this.dlm = requireNonNull(dlm, "dlm");
    this.fleet = requireNonNull(fleet, "name");
    this.call = call;
  }

  /** Creates a worker for the partitions 0 to n - 1: see {@link Dlm#divide}. */
  public static DlmWorker divide(Dlm dlm, String name, int n, Partition.Work work) {
    requireNonNull(work, "work");
    return new DlmWorker(dlm, name, options -> dlm.divide(name, n, options, work));
  }

  /** Creates a worker for the slots of a pool: see {@link Dlm#dividePool}. */
  public static DlmWorker dividePool(Dlm dlm, String name, Partition.Work work) {
    requireNonNull(work, "work");
    return new DlmWorker(dlm, name, options -> dlm.dividePool(name, options, work));
  }

  /** Sets the TTL and the grace, from the next start on. */
  public void setOptions(WorkerOptions options) {
    this.options = requireNonNull(options, "options");
  }

  /** Returns the {@link Dlm#workerStatus}, or the error that has ended the call. */
  public WorkerStatus status() {
    Throwable cause = failure;
    return cause == null
        ? dlm.workerStatus(fleet)
        : new WorkerStatus(WorkerStatus.State.STOPPED, Optional.of(cause.toString()), List.of());
  }

  /** Sets whether the application context starts this bean. Default: true. */
  public void setAutoStartup(boolean autoStartup) {
    this.autoStartup = autoStartup;
  }

  @Override
  public boolean isAutoStartup() {
    return autoStartup;
  }

  /** Sets the lifecycle phase. By default it is the last, so that the worker stops first. */
  public void setPhase(int phase) {
    this.phase = phase;
  }

  @Override
  public int getPhase() {
    return phase;
  }

  @Override
  public void setApplicationEventPublisher(ApplicationEventPublisher publisher) {
    events = publisher;
  }

  /** Joins the fleet once the previous call has returned, so that no partition runs twice. */
  @Override
  public synchronized void start() {
    if (thread != null) {
      return;
    }
    CompletableFuture<Void> previous = ended;
    CompletableFuture<Void> next = new CompletableFuture<>();
    // No daemon, so that an application with nothing but a worker keeps running.
    thread =
        Thread.ofPlatform()
            .name("dlm-worker-" + fleet)
            .daemon(false)
            .start(() -> runBetween(previous, next));
    ended = next;
  }

  private void runBetween(CompletableFuture<Void> previous, CompletableFuture<Void> next) {
    try {
      previous.join();
      failure = null;
      call.run(options);
    } catch (InterruptedException | RuntimeException | Error e) {
      if (markStopped()) {
        onFailure(e);
      }
    } finally {
      next.complete(null);
    }
  }

  /** Returns false if {@link #stop} has ended this thread's call. */
  private synchronized boolean markStopped() {
    boolean isCurrent = Thread.currentThread().equals(thread);
    if (isCurrent) {
      thread = null;
    }
    return isCurrent;
  }

  private void onFailure(Throwable cause) {
    failure = cause;
    System.getLogger("dlm.boot")
        .log(Level.ERROR, "the worker of \"" + fleet + "\" has ended, and will not retry", cause);
    publishFailure();
  }

  /** Boot declares the application live after the start of this bean, even if that has failed. */
  @Override
  public void onApplicationEvent(ApplicationReadyEvent event) {
    publishFailure();
  }

  private void publishFailure() {
    Throwable cause = failure;
    if (cause != null) {
      AvailabilityChangeEvent.publish(events, cause, LivenessState.BROKEN);
    }
  }

  /** Begins to leave the fleet, and returns at once, so that the work itself can call it. */
  @Override
  public synchronized void stop() {
    Thread current = thread;
    thread = null;
    if (current != null) {
      current.interrupt();
    }
  }

  /** Leaves the fleet, and runs the callback when all work has returned and is released. */
  @Override
  public synchronized void stop(Runnable callback) {
    stop();
    var _ = ended.thenRun(callback);
  }

  @Override
  public boolean isRunning() {
    return thread != null;
  }

  @Override
  public void destroy() {
    stop();
  }
}
