package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static java.util.Objects.requireNonNull;

import dlm.client.internal.engine.Dial;
import dlm.client.internal.engine.Disconnect;
import dlm.client.internal.engine.Effects;
import dlm.client.internal.engine.Engine;
import dlm.client.internal.net.Address;
import dlm.client.internal.net.Connection;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.ServerFrame;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** The connections and name lookups of one engine. None of their results reach the next engine. */
final class Network implements Effects, Connection.Listener {
  private final EventLoop loop;
  private final Helpers helpers;
  private final EventLoop.Resolver resolver;
  private final Connection.Dialer dialer;
  private final Map<Dial, Connection> connections = new HashMap<>();
  private final AtomicBoolean sleeping = new AtomicBoolean();
  private final Selector selector;
  private boolean closed;

  Network(EventLoop loop, Helpers helpers, EventLoop.Resolver resolver, Connection.Dialer dialer) {
    this.loop = loop;
    this.helpers = helpers;
    this.resolver = resolver;
    this.dialer = dialer;
    try {
      selector = Selector.open();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Serves the connections that are ready, or become so within the wait. */
  void poll(long wait) throws IOException {
    Thread.interrupted(); // a stray interrupt would keep the selector from waiting
    sleeping.set(true);
    if (wait > 0 && !loop.hasCommands()) {
      selector.select(this::onReady, wait / MILLISECOND + 1);
    } else {
      selector.selectNow(this::onReady);
    }
    sleeping.set(false);
  }

  /** Ends that wait, from any thread. */
  void wakeUp() {
    if (sleeping.compareAndSet(true, false)) {
      try {
        selector.wakeup();
      } catch (Error ignored) {
        // The command is queued, so its caller must not fail. The wait ends at the next tick.
      }
    }
  }

  private void onReady(SelectionKey key) {
    sleeping.set(false);
    ((Connection) key.attachment()).onReady();
  }

  /** May be repeated after an error. */
  void close() throws IOException {
    closed = true;
    connections.values().forEach(Connection::close);
    connections.clear();
    if (selector.isOpen()) {
      for (SelectionKey key : selector.keys()) {
        key.channel().close(); // an error may have kept it out of the map
      }
      selector.close();
    }
  }

  private void post(Consumer<Engine> input) {
    loop.post(engine -> {
      if (!closed) {
        input.accept(engine);
      }
    });
  }

  @Override
  public void resolve(String server) {
    helpers.execute(() -> {
      List<InetAddress> addresses = lookUp(server);
      post(target -> target.router.resolved(server, addresses));
    });
  }

  private List<InetAddress> lookUp(String server) {
    try {
      return List.of(resolver.resolve(Address.parse(server).host()));
    } catch (UnknownHostException | RuntimeException e) {
      return List.of();
    }
  }

  @Override
  public void dial(Dial dial) {
    try {
      connections.put(dial, dialer.open(dial, selector, helpers, this));
    } catch (IOException | RuntimeException e) {
      onEnd(dial, new Disconnect(Disconnect.Kind.BROKEN, e.toString()));
    }
  }

  @Override
  public boolean hasRoom(Dial dial) {
    Connection connection = connections.get(dial);
    return connection != null && connection.hasRoom();
  }

  @Override
  public void send(Dial dial, ClientFrame frame) {
    requireNonNull(connections.get(dial)).send(frame);
  }

  @Override
  public void hangUp(Dial dial) {
    Connection connection = connections.remove(dial);
    if (connection != null) {
      connection.close();
    }
  }

  @Override
  public void log(Level level, String message) {
    helpers.log(level, message, null);
  }

  @Override
  public void onFrame(Dial dial, ServerFrame frame) {
    loop.receive(dial, frame);
  }

  @Override
  public void onEnd(Dial dial, Disconnect why) {
    connections.remove(dial);
    post(target -> target.router.ended(dial, why));
  }

  @Override
  public void resume(Connection connection) {
    post(_ -> connection.onReady());
  }
}
