package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.MILLISECOND;

import java.lang.System.Logger.Level;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The threads for everything that may block: callbacks, loggers, name lookups and files. No task
 * waits for another, yet a burst of short ones needs few threads. Idle threads end.
 */
final class Helpers implements Executor {
  /** Enough for an idle thread to end. A busy one may be waiting for the caller of close. */
  private static final long END_WAIT = 200 * MILLISECOND;

  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final Consumer<Runnable> enqueue = tasks::add;
  private final Runnable endIdleThreads = this::endIdleThreads;
  private final Set<Thread> threads =
      Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

  /** A thread is on its way to the queue. */
  private final AtomicBoolean summoned = new AtomicBoolean();

  private final ThreadPoolExecutor workers =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          10,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> newThread("dlm-helper", task));

  /** Keeps the order of messages, and drops them rather than wait for a blocked logger. */
  private final ThreadPoolExecutor logger =
      new ThreadPoolExecutor(
          0,
          1,
          10,
          TimeUnit.SECONDS,
          new ArrayBlockingQueue<>(1000),
          task -> newThread("dlm-log", task),
          new ThreadPoolExecutor.DiscardPolicy());

  static Thread daemon(String name, Runnable task) {
    Thread thread = new Thread(null, task, name, 0, false);
    thread.setDaemon(true);
    return thread;
  }

  private Thread newThread(String name, Runnable task) {
    Thread thread = daemon(name, task);
    threads.add(thread);
    return thread;
  }

  /** Runs a task, and runs it again whenever it fails for lack of memory. */
  @Override
  public void execute(Runnable task) {
    Retry.run(enqueue, task);
    summon();
  }

  /** Makes sure that a thread comes for the waiting tasks. */
  void summon() {
    if (tasks.isEmpty() || !summoned.compareAndSet(false, true)) {
      return;
    }
    try {
      workers.execute(this::work);
    } catch (Error noThread) { // must not end the renewals; the event loop tries again
      summoned.set(false);
    }
  }

  /** An error inside the pool can end a thread that was on its way. */
  void summonAgain() {
    summoned.set(false);
    summon();
  }

  /** Stands in for the retries of an event loop that has ended. */
  void summonUntilServed() {
    summon();
    for (int failures = 0; !summoned.get() && !tasks.isEmpty(); failures++) {
      Retry.pause(failures);
      summon();
    }
  }

  private void work() {
    summoned.set(false);
    for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
      summon();
      try {
        Retry.run(task);
      } catch (RuntimeException e) {
        log(Level.ERROR, "a callback has failed", e);
      }
      Thread.interrupted(); // one callback's interrupt must not reach the next
    }
  }

  void log(Level level, String message, @Nullable Throwable cause) {
    try {
      logger.execute(() -> System.getLogger("dlm").log(level, message, cause));
    } catch (Error noThread) {
      // The message stays queued until the next one.
    }
  }

  /** Lets threads end as soon as they are idle. Later tasks still run. */
  void retire() {
    Retry.run(endIdleThreads);
  }

  /** Waits for the retired threads, which a servlet container would report as a leak. */
  void awaitEnd() {
    long deadline = System.nanoTime() + END_WAIT;
    for (Thread thread : List.copyOf(threads)) {
      if (!thread.equals(Thread.currentThread())) {
        join(thread, deadline);
      }
    }
  }

  /** Waits for a thread until a {@code System.nanoTime}, also after an interrupt. */
  static void join(Thread thread, long deadline) {
    boolean interrupted = false;
    while (thread.isAlive() && deadline - System.nanoTime() > 0) {
      try {
        TimeUnit.NANOSECONDS.timedJoin(thread, deadline - System.nanoTime());
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  private void endIdleThreads() {
    workers.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
    logger.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
  }
}
