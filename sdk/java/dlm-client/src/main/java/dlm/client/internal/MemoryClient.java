package dlm.client.internal;

import dlm.client.Dlm;
import dlm.client.internal.engine.Engine;
import dlm.client.internal.net.MemoryDialer;
import java.net.InetAddress;
import java.util.Map;

/** A real client of a server in the same JVM, with the controls that dlm-testing needs. */
public final class MemoryClient {
  private final EventLoop loop;
  private final Dlm dlm;

  public MemoryClient(String label, MemoryDialer.Acceptor server) {
    ClientBuilder builder = new ClientBuilder();
    builder.environment(Map.of()).servers("fake:1").label(label);
    builder.resolver(host -> new InetAddress[] {InetAddress.getLoopbackAddress()});
    builder.dialer(new MemoryDialer(server));
    loop = builder.startLoop();
    dlm = new Client(loop, this::close, /* inMemory= */ true);
    // Connects now, because that involves a helper thread, which flush() cannot wait for.
    dlm.checkAsync("connect", 0).join();
  }

  public Dlm dlm() {
    return dlm;
  }

  /**
   * Waits until the client has handled all earlier calls and frames, and sent what follows from
   * them. Returns whether it is closed, and has nothing left to do.
   */
  public boolean flush() {
    return Futures.awaitUninterruptibly(
        loop.<Boolean>call((engine, finished) -> {
          if (!engine.isFinished()) {
            engine.flush();
          }
          finished.complete(engine.isFinished());
        }));
  }

  public void playOutage(boolean on) {
    loop.post(engine -> engine.playOutage(on));
  }

  /** Does not wait for open holds, because no lock can outlive this JVM. */
  private void close() {
    loop.post(Engine::close);
    flush();
  }

  /** Ends every call and hold, and the client's threads. */
  public void abort(String why) {
    close();
    loop.post(engine -> engine.abort(why));
    loop.close();
  }
}
