package dlm.client.internal.net;

import dlm.client.internal.engine.Dial;
import dlm.client.internal.engine.Disconnect;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.ServerFrame;
import java.io.IOException;
import java.nio.channels.Selector;
import java.util.concurrent.Executor;

/** Carries frames to and from one server. Only the client's own thread calls it. */
public interface Connection {
  /** Opens connections, without blocking. */
  interface Dialer {
    Connection open(Dial dial, Selector selector, Executor helpers, Listener listener)
        throws IOException;
  }

  /** Receives what arrives. */
  interface Listener {
    void onFrame(Dial dial, ServerFrame frame);

    /**
     * Reports the end of a connection that was not closed from this side. It may be called from any
     * method.
     */
    void onEnd(Dial dial, Disconnect why);

    /** Asks, from any thread, for a call of {@link Connection#onReady}. */
    void resume(Connection connection);
  }

  boolean hasRoom();

  void send(ClientFrame frame);

  /** Reads and writes whatever it can without blocking. */
  void onReady();

  void close();
}
