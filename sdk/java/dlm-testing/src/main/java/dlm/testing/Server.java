package dlm.testing;

import com.google.protobuf.InvalidProtocolBufferException;
import dlm.client.internal.net.MemoryDialer;
import dlm.v1.Dlm.ClientFrame;
import java.io.UncheckedIOException;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Gives the cluster's deterministic state its clock, and lets in one thread at a time. */
final class Server implements MemoryDialer.Acceptor {
  private final long started = System.nanoTime();
  private final Deadlines deadlines = new Deadlines();
  private final ScheduledThreadPoolExecutor timer =
      new ScheduledThreadPoolExecutor(1, Server::daemon, new ThreadPoolExecutor.DiscardPolicy());
  private @Nullable Future<?> wakeUp;
  private long framesReceived;

  // Use these only inside call().
  final LockTable locks = new LockTable(deadlines);
  final Pools pools = new Pools(locks);
  final FileStore files;

  Server(int appendBytes) {
    files = new FileStore(appendBytes);
    timer.setRemoveOnCancelPolicy(true);
  }

  private static Thread daemon(Runnable task) {
    Thread thread = new Thread(task, "dlm-fake");
    thread.setDaemon(true);
    return thread;
  }

  @Override
  public MemoryDialer.ServerEnd accept(Consumer<byte[]> client) {
    Peer peer =
        new Peer(locks, files, deadlines, frame -> client.accept(frame.build().toByteArray()));
    peer.greet();
    return new MemoryDialer.ServerEnd() {
      @Override
      public void receive(byte[] frame) {
        run(() -> deliver(peer, frame));
      }

      @Override
      public void close() {
        run(peer::disconnect);
      }
    };
  }

  private void deliver(Peer peer, byte[] frame) {
    framesReceived++;
    try {
      peer.receive(ClientFrame.parseFrom(frame));
    } catch (InvalidProtocolBufferException e) {
      throw new UncheckedIOException(e);
    }
  }

  synchronized long framesReceived() {
    return framesReceived;
  }

  synchronized <T> T call(Supplier<T> action) {
    deadlines.advance(System.nanoTime() - started);
    try {
      return action.get();
    } finally {
      locks.serveQueues();
      planWakeUp();
    }
  }

  private void run(Runnable action) {
    call(() -> {
      action.run();
      return true;
    });
  }

  private void planWakeUp() {
    if (wakeUp != null) {
      wakeUp.cancel(false);
    }
    deadlines
        .untilNext()
        .ifPresent(
            nanos -> wakeUp = timer.schedule(() -> run(() -> {}), nanos, TimeUnit.NANOSECONDS));
  }

  void stopTimer() {
    timer.shutdownNow();
  }
}
