package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static java.util.Objects.requireNonNull;

import dlm.client.internal.engine.Dial;
import dlm.client.internal.engine.Disconnect;
import dlm.client.internal.engine.Effects;
import dlm.client.internal.engine.Engine;
import dlm.client.internal.engine.Label;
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
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * The thread that owns the engine and the sockets.
 *
 * <p>It runs no application code, and shares no lock with callers: a virtual thread that is next in
 * line for one may not be scheduled for any length of time. Calls that arrive together leave in one
 * frame.
 */
final class EventLoop implements Effects, Connection.Listener {
  /** Looks up all addresses of a host. */
  interface Resolver {
    InetAddress[] resolve(String host) throws UnknownHostException;
  }

  /** How often to look for new credentials, and for a suspend. */
  private static final long TICK = 500 * MILLISECOND;

  /** Keeps a flood of calls from delaying a renewal. */
  private static final int COMMANDS_PER_ITERATION = 1024;

  final LeaseClock clock = new LeaseClock(System::nanoTime, System::currentTimeMillis);
  private final Helpers helpers = new Helpers();
  private final Queue<Consumer<Engine>> commands = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean sleeping = new AtomicBoolean();
  private final Map<Dial, Connection> connections = new HashMap<>();
  private final CredentialSource credentials;
  private final Resolver resolver;
  private final Connection.Dialer dialer;
  private final Selector selector;
  private final Engine engine;
  private final Thread thread = Helpers.daemon("dlm-client", this::run);
  private long nextReload;
  private volatile boolean stopped;

  EventLoop(
      List<String> servers,
      CredentialSource credentials,
      Resolver resolver,
      Connection.Dialer dialer,
      Label label,
      long retryFor) {
    this.credentials = credentials;
    this.resolver = resolver;
    this.dialer = dialer;
    nextReload = credentials.canChange() ? TICK : FOREVER;
    try {
      selector = Selector.open();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    engine = new Engine(servers, credentials.current(), label, retryFor, new SecureRandom(), this);
  }

  void start() {
    thread.start();
  }

  void post(Consumer<Engine> command) {
    commands.add(command);
    if (stopped) {
      runLateCommands();
    } else if (sleeping.compareAndSet(true, false)) {
      selector.wakeup();
    }
  }

  /**
   * Starts a call. Its future completes on this thread, so applications must not get it: see {@link
   * Futures}.
   */
  <T> CompletableFuture<T> call(BiConsumer<Engine, CompletableFuture<T>> command) {
    CompletableFuture<T> result = new CompletableFuture<>();
    post(target -> command.accept(target, result));
    return result;
  }

  /**
   * Runs a task on a helper thread. Callers go through this thread, because the pool has a lock.
   */
  void dispatch(Runnable task) {
    if (Thread.currentThread().equals(thread)) {
      helpers.execute(task);
    } else {
      post(unused -> helpers.execute(task));
    }
  }

  /** Withdraws a call, and returns false if it already has its outcome. */
  boolean abandon(CompletableFuture<?> call) {
    boolean cancelled = call.cancel(false);
    if (cancelled) {
      post(target -> target.abandon(call));
    }
    return cancelled;
  }

  void close() {
    post(Engine::close);
    boolean interrupted = false;
    long deadline = clock.now() + 5 * SECOND;
    while (thread.isAlive() && clock.now() < deadline) {
      try {
        TimeUnit.NANOSECONDS.timedJoin(thread, deadline - clock.now());
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  private void run() {
    try (selector) {
      for (long due = step(); !engine.isFinished(); due = step()) {
        poll(due);
      }
    } catch (IOException | RuntimeException | Error e) {
      helpers.log(Level.ERROR, "the client has failed", e);
      engine.abort("the client has failed: " + e);
    } finally {
      connections.values().forEach(Connection::close);
      stopped = true;
      runLateCommands();
      helpers.retire();
    }
  }

  private long step() {
    for (int i = 0; i < COMMANDS_PER_ITERATION && !commands.isEmpty(); i++) {
      engine.advance(clock.now());
      commands.remove().accept(engine);
    }
    long now = clock.now();
    if (now >= nextReload) {
      nextReload = FOREVER;
      helpers.execute(this::reloadCredentials);
    }
    helpers.summon();
    engine.advance(now);
    return Math.min(engine.flush(), nextReload);
  }

  private void poll(long due) throws IOException {
    Thread.interrupted(); // a stray interrupt would keep the selector from waiting
    long wait = Math.min(due - clock.now(), TICK);
    sleeping.set(true);
    if (wait > 0 && commands.isEmpty()) {
      selector.select(this::onReady, wait / MILLISECOND + 1);
    } else {
      selector.selectNow(this::onReady);
    }
    sleeping.set(false);
  }

  private void onReady(SelectionKey key) {
    sleeping.set(false);
    ((Connection) key.attachment()).onReady();
  }

  /** A finished engine answers every call at once. */
  private synchronized void runLateCommands() {
    for (var command = commands.poll(); command != null; command = commands.poll()) {
      command.accept(engine);
    }
  }

  private void reloadCredentials() {
    try {
      credentials
          .reload(problem -> log(Level.WARNING, problem))
          .ifPresent(next -> post(target -> target.router.credentialsChanged(next)));
    } finally {
      post(unused -> nextReload = clock.now() + TICK);
    }
  }

  @Override
  public void resolve(String server) {
    helpers.execute(
        () -> {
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
    engine.advance(clock.now());
    engine.receive(dial, frame);
  }

  @Override
  public void onEnd(Dial dial, Disconnect why) {
    connections.remove(dial);
    post(target -> target.router.ended(dial, why));
  }

  @Override
  public void resume(Connection connection) {
    post(unused -> connection.onReady());
  }
}
