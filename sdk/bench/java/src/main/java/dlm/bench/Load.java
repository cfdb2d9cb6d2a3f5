package dlm.bench;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;

/** Threads that lock and release in a closed loop. */
final class Load {
  final LongAdder pairs = new LongAdder();
  final LongAdder ownerChanges = new LongAdder();
  private final AtomicInteger lastOwner = new AtomicInteger();
  private final List<Thread> threads = new ArrayList<>();
  private volatile boolean running;

  /** Starts a thread for each mutex, and waits until each has made its first pair. */
  void start(List<Locks.Mutex> mutexes, boolean contended) throws InterruptedException {
    running = true;
    CountDownLatch ready = new CountDownLatch(mutexes.size());
    for (Locks.Mutex mutex : mutexes) {
      int id = threads.size();
      threads.add(new Thread(() -> work(id, mutex, contended, ready), "worker"));
    }
    threads.forEach(Thread::start);
    ready.await();
  }

  /** Returns when all locks are released. */
  void stop() throws InterruptedException {
    running = false;
    for (Thread thread : threads) {
      thread.join();
    }
    threads.clear();
  }

  private void work(int id, Locks.Mutex mutex, boolean contended, CountDownLatch ready) {
    try {
      mutex.acquire().close();
      ready.countDown();
      ready.await();
      while (running) {
        try (var _ = mutex.acquire()) {
          if (contended && lastOwner.getAndSet(id) != id) {
            ownerChanges.increment();
          }
        }
        pairs.increment();
      }
    } catch (Exception e) {
      throw new IllegalStateException("a pair has failed", e);
    }
  }
}
