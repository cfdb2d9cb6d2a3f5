package dlm.client.internal.net;

import com.google.protobuf.InvalidProtocolBufferException;
import dlm.client.internal.engine.Dial;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.ServerFrame;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.Selector;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.function.Consumer;

/**
 * Connects one client to a server in the same JVM. It allows one connection at a time, so no frame
 * is lost or reordered, and no session moves to another connection.
 *
 * <p>Frames cross as bytes, because the message classes have other names in the jar than in the
 * sources, and the fake must compile against either.
 */
public final class MemoryDialer implements Connection.Dialer {
  /** Accepts connections. */
  public interface Acceptor {
    /** Takes the receiver of the server's frames, which any thread may call. */
    ServerEnd accept(Consumer<byte[]> client);
  }

  /** The server's end of a connection. */
  public interface ServerEnd {
    void receive(byte[] frame);

    void close();
  }

  private final Acceptor acceptor;
  private boolean connected;

  public MemoryDialer(Acceptor acceptor) {
    this.acceptor = acceptor;
  }

  @Override
  public Connection open(
      Dial dial, Selector selector, Executor helpers, Connection.Listener listener)
      throws IOException {
    if (connected) { // after a pause, the client takes its link for silent
      throw new IOException("the client is already connected");
    }
    Connection connection = new ClientEnd(dial, listener);
    connected = true;
    return connection;
  }

  private final class ClientEnd implements Connection {
    private final Queue<byte[]> incoming = new ConcurrentLinkedQueue<>();
    private final Dial dial;
    private final Listener listener;
    private final ServerEnd server;
    private boolean closed;

    ClientEnd(Dial dial, Listener listener) {
      this.dial = dial;
      this.listener = listener;
      server =
          acceptor.accept(frame -> {
            incoming.add(frame);
            listener.resume(this);
          });
    }

    @Override
    public boolean hasRoom() {
      return !closed;
    }

    @Override
    public void send(ClientFrame frame) {
      server.receive(frame.toByteArray());
    }

    @Override
    public void onReady() {
      try {
        while (!closed && !incoming.isEmpty()) {
          listener.onFrame(dial, ServerFrame.parseFrom(incoming.remove()));
        }
      } catch (InvalidProtocolBufferException e) {
        throw new UncheckedIOException(e);
      }
    }

    @Override
    public void close() {
      if (!closed) {
        closed = true;
        connected = false;
        server.close();
      }
    }
  }
}
