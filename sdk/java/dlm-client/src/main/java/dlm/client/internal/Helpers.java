package dlm.client.internal;

import java.lang.System.Logger.Level;
import java.util.Queue;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * The threads for everything that may block: callbacks, loggers, name lookups and files. No task
 * waits for another, yet a burst of short ones needs few threads. Idle threads end.
 */
final class Helpers implements Executor {
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();

  /** A thread is on its way to the queue. */
  private final AtomicBoolean summoned = new AtomicBoolean();

  private final ThreadPoolExecutor workers =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          10,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> daemon("dlm-helper", task));

  /** Keeps the order of messages, and drops them rather than wait for a blocked logger. */
  private final ThreadPoolExecutor logger =
      new ThreadPoolExecutor(
          0,
          1,
          10,
          TimeUnit.SECONDS,
          new ArrayBlockingQueue<>(1000),
          task -> daemon("dlm-log", task),
          new ThreadPoolExecutor.DiscardPolicy());

  static Thread daemon(String name, Runnable task) {
    Thread thread = new Thread(null, task, name, 0, false);
    thread.setDaemon(true);
    return thread;
  }

  @Override
  public void execute(Runnable task) {
    tasks.add(task);
    summon();
  }

  /** Makes sure that a thread comes for the waiting tasks. */
  void summon() {
    if (tasks.isEmpty() || !summoned.compareAndSet(false, true)) {
      return;
    }
    try {
      workers.execute(this::work);
    } catch (OutOfMemoryError noThread) { // must not end the renewals; the event loop tries again
      summoned.set(false);
    }
  }

  private void work() {
    summoned.set(false);
    for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
      summon();
      try {
        task.run();
      } catch (RuntimeException e) {
        log(Level.ERROR, "a callback has failed", e);
      }
      Thread.interrupted(); // one callback's interrupt must not reach the next
    }
  }

  void log(Level level, String message, @Nullable Throwable cause) {
    try {
      logger.execute(() -> System.getLogger("dlm").log(level, message, cause));
    } catch (OutOfMemoryError noThread) {
      // The message stays queued until the next one.
    }
  }

  /** Lets threads end as soon as they are idle. Later tasks still run. */
  void retire() {
    workers.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
    logger.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
  }
}
