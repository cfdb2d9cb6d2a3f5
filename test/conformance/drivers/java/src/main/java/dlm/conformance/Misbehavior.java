package dlm.conformance;

import dlm.client.Dlm;
import dlm.client.LockRequest;
import java.util.Random;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;

/** What an application can do to the library that it contains. */
final class Misbehavior {
  private volatile boolean busy;

  void begin(String how) {
    switch (how) {
      case "blocked-log" -> Logger.getLogger("").addHandler(new BlockedHandler());
      case "busy-threads" -> fillCommonPool();
      case "" -> busy = false;
      default -> throw new UnsupportedOperationException(how);
    }
  }

  private void fillCommonPool() {
    busy = true;
    for (int i = 0; i < ForkJoinPool.getCommonPoolParallelism(); i++) {
      ForkJoinPool.commonPool().execute(this::spin);
    }
  }

  private void spin() {
    while (busy) {
      Thread.onSpinWait();
    }
  }

  /** Takes and releases many locks, and interrupts or cancels each at a random moment. */
  static void interruptJobs(Dlm client, Command command)
      throws InterruptedException, ExecutionException {
    Random random = new Random(1);
    for (int number = 0; number < 600; number++) {
      LockRequest request = client.lock(command.text("lock") + number).ttl(command.duration("ttl"));
      Acquire acquire = new Acquire();
      boolean blocking = random.nextBoolean();
      FutureTask<Boolean> job = new FutureTask<>(() -> runJob(acquire, request, blocking));
      new Thread(job).start();
      LockSupport.parkNanos(random.nextLong(number % 4 == 0 ? 20_000_000 : 2_000_000));
      acquire.cancel();
      job.get();
    }
  }

  private static boolean runJob(Acquire acquire, LockRequest request, boolean blocking)
      throws ExecutionException {
    try {
      acquire.run(request, blocking).close();
      return true;
    } catch (InterruptedException | CancellationException e) {
      return false;
    }
  }

  private static final class BlockedHandler extends StreamHandler {
    @Override
    public synchronized void publish(LogRecord record) {
      new Semaphore(0).acquireUninterruptibly();
    }
  }
}
