package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * Repeats a step until the JVM has the memory for it. Nothing here allocates. A lambda does, so
 * create the step beforehand, where a failure is still handled.
 */
final class Retry {
  private static final Consumer<Runnable> RUN = Runnable::run;

  private Retry() {}

  /** The step must be safe to repeat from any point. */
  static void run(Runnable step) {
    run(RUN, step);
  }

  static <T> void run(Consumer<T> step, T argument) {
    for (int failures = 0; ; failures++) {
      try {
        step.accept(argument);
        return;
      } catch (Error e) {
        if (!isTransient(e)) {
          throw e;
        }
        pause(failures);
      }
    }
  }

  /** The JVM wraps a lack of memory in an InternalError while it links a lambda. */
  static boolean isTransient(Throwable failure) {
    return failure instanceof OutOfMemoryError || failure instanceof InternalError;
  }

  /** Backs off, because each failed allocation costs the application a full collection. */
  static void pause(int earlierFailures) {
    boolean interrupted = Thread.interrupted();
    LockSupport.parkNanos(Math.min(MILLISECOND << (2 * Math.min(earlierFailures, 5)), SECOND));
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
