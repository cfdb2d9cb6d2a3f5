package dlm.client.internal;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.internal.engine.Credentials;
import dlm.client.internal.engine.Dial;
import dlm.client.internal.engine.Effects;
import dlm.client.internal.engine.Engine;
import dlm.client.internal.engine.Label;
import dlm.client.internal.net.Connection;
import dlm.v1.Dlm.ServerFrame;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.System.Logger.Level;
import java.lang.ref.WeakReference;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.SecureRandom;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The thread that owns the engine and the sockets.
 *
 * <p>It runs no application code, and shares no lock with callers: a virtual thread that is next in
 * line for one may not be scheduled for any length of time. Calls that arrive together leave in one
 * frame.
 *
 * <p>An error can strike anywhere, so it leaves the engine in no known state. The thread then ends
 * all holds and open calls, and starts a new engine. The cluster is told nothing: as after a crash,
 * the old sessions expire, which gives the work under their holds time to stop.
 */
final class EventLoop {
  /** Looks up all addresses of a host. */
  interface Resolver {
    InetAddress[] resolve(String host) throws UnknownHostException;
  }

  /** How often to look for new credentials, for a suspend, and for a dropped client. */
  private static final long TICK = 500 * MILLISECOND;

  /** Keeps a flood of calls from delaying a renewal. */
  private static final int COMMANDS_PER_ITERATION = 1024;

  /** If this thread is later than that, the process was paused. */
  private static final long LEAST_PAUSE = 250 * MILLISECOND;

  /** An engine that has run for this long resets the backoff. */
  private static final long STABLE_AFTER = 10 * SECOND;

  final LeaseClock clock = new LeaseClock(System::nanoTime, System::currentTimeMillis);
  final Cleanups cleanups = new Cleanups();
  private final Helpers helpers = new Helpers();
  private final Queue<Consumer<Engine>> commands = new ConcurrentLinkedQueue<>();
  private final OpenCalls calls = new OpenCalls();
  private final Consumer<Consumer<Engine>> lateRunner = this::runLate;
  private final Thread thread = Helpers.daemon("dlm-client", this::run);
  private final CredentialSource source;
  private final Supplier<Network> newNetwork;
  private final BiFunction<Credentials, Effects, Engine> newEngine;
  private volatile Network network;
  private volatile @Nullable WeakReference<Client> client;
  private Engine engine;
  private Credentials credentials;
  private boolean reloading;
  private long nextTick = TICK;

  /** When the engine last got the time. */
  private long advanced;

  /** For how long this thread has meant to sleep since then. */
  private long plannedSleep;

  /** What has ended the engine, until it is replaced. */
  private @Nullable Throwable failure;

  private int recentFailures;
  private long restarted;
  private volatile boolean closing;
  private volatile boolean stopped;

  EventLoop(
      List<String> servers,
      CredentialSource source,
      Resolver resolver,
      Connection.Dialer dialer,
      Label label,
      long retryFor) {
    Preload.run();
    this.source = source;
    SecureRandom random = new SecureRandom();
    newNetwork = () -> new Network(this, helpers, resolver, dialer);
    newEngine =
        (current, effects) -> new Engine(servers, current, label, retryFor, random, effects);
    credentials = source.current();
    network = newNetwork.get();
    engine = newEngine.apply(credentials, network);
    advanced = clock.now();
  }

  void start() {
    thread.start();
  }

  /** Has the engine learn when the application has dropped its client without closing it. */
  void watch(Client owner) {
    client = new WeakReference<>(owner);
  }

  void post(Consumer<Engine> command) {
    commands.add(command);
    if (stopped) {
      runLateCommands();
    } else {
      network.wakeUp();
    }
  }

  boolean hasCommands() {
    return !commands.isEmpty();
  }

  /**
   * Starts a call. Its future completes on this thread, so applications must not get it: see {@link
   * Futures}.
   */
  <T> CompletableFuture<T> call(BiConsumer<Engine, CompletableFuture<T>> command) {
    OpenCalls.Call<T> call = newCall(command);
    post(call);
    return call;
  }

  /** Creates a call that starts when it is posted. */
  <T> OpenCalls.Call<T> newCall(BiConsumer<Engine, CompletableFuture<T>> command) {
    return calls.new Call<>(command);
  }

  /**
   * Passes a task to {@link Helpers#execute}. Callers go through this thread, because the pool has
   * a lock.
   */
  void dispatch(Runnable task) {
    if (Thread.currentThread().equals(thread)) {
      helpers.execute(task);
    } else {
      post(_ -> helpers.execute(task));
    }
  }

  /** Logs without waiting for the logger. */
  void log(Level level, String message) {
    post(_ -> helpers.log(level, message, null));
  }

  /** Withdraws a call, and returns false if it already has its outcome. */
  boolean abandon(CompletableFuture<?> call) {
    boolean cancelled = call.cancel(false);
    if (cancelled) {
      post(target -> {
        calls.remove(call);
        target.abandon(call);
      });
    }
    return cancelled;
  }

  void close() {
    closing = true;
    post(Engine::close);
    Helpers.join(thread, System.nanoTime() + 5 * SECOND);
    if (!thread.isAlive()) {
      helpers.awaitEnd();
    }
  }

  private void run() {
    while (!stopped) {
      try {
        if (failure != null) {
          recover(failure);
        }
        serve();
        calls.failAll(engine::refusal); // a command may have aborted the engine
        network.close();
        stopped = true;
      } catch (Throwable e) {
        onFailure(e);
      }
    }
    helpers.retire();
    runLateCommands();
  }

  /** Must not allocate: nothing would catch that error. */
  private void onFailure(Throwable cause) {
    if (failure == null) {
      failure = cause;
    } else if (closing && !Retry.isTransient(cause)) {
      stopped = true; // the recovery cannot succeed, for example with a closed class loader
    } else {
      backOff();
    }
  }

  private void backOff() {
    helpers.summonAgain();
    Retry.pause(recentFailures++);
  }

  /** Replaces the engine. If this fails too, it is repeated from the start. */
  private void recover(Throwable cause) throws IOException {
    // With a lasting bug, each queued call would otherwise cost one backoff.
    int refused = Retry.isTransient(cause) ? 0 : commands.size();
    try {
      engine.abort("the client was reset after an error in this process: " + cause);
      calls.failAll(engine::refusal);
    } finally {
      network.close(); // its buffers may be the memory that the next attempt needs
    }
    answerQueued(refused);
    if (closing || engine.isClosed()) {
      engine.close();
    } else {
      backOff();
      restart();
    }
    helpers.log(Level.ERROR, "an error has ended the client's holds and open calls", cause);
    failure = null;
  }

  private void restart() {
    restarted = clock.now();
    advanced = restarted;
    try {
      network = newNetwork.get();
    } catch (UncheckedIOException e) {
      answerQueued(commands.size()); // the process may lack file descriptors for long
      throw e;
    }
    engine = newEngine.apply(credentials, network);
  }

  private void serve() throws IOException {
    while (!engine.isFinished()) {
      long due = step();
      if (!engine.isFinished()) {
        plannedSleep = Math.max(0, due - clock.now());
        network.poll(plannedSleep);
      }
    }
  }

  private long step() {
    cleanups.runRequested();
    for (int i = 0; i < COMMANDS_PER_ITERATION && hasCommands(); i++) {
      advance();
      // In this order, a call is always in the queue or in the set.
      if (commands.peek() instanceof OpenCalls.Call<?> call) {
        calls.add(call);
      }
      commands.remove().accept(engine);
    }
    advance();
    if (advanced >= nextTick) {
      tick();
    }
    helpers.summon();
    return Math.min(engine.flush(), nextTick);
  }

  private void advance() {
    long now = clock.now();
    if (now - advanced > plannedSleep + LEAST_PAUSE) {
      engine.onPause(advanced, now);
    }
    advanced = now;
    plannedSleep = 0;
    engine.advance(now);
  }

  void receive(Dial from, ServerFrame frame) {
    advance();
    engine.receive(from, frame);
  }

  private void tick() {
    nextTick = advanced + TICK;
    if (advanced - restarted > STABLE_AFTER) {
      recentFailures = 0;
    }
    helpers.summonAgain();
    WeakReference<Client> owner = client;
    if (owner != null && owner.refersTo(null)) {
      engine.onDropped();
    }
    if (source.canChange() && !reloading) {
      helpers.execute(this::reloadCredentials);
      reloading = true;
    }
  }

  private void runLateCommands() {
    answerQueued(Integer.MAX_VALUE);
    helpers.summonUntilServed();
  }

  /** A finished engine answers every call at once, and a repetition changes nothing. */
  private synchronized void answerQueued(int limit) {
    for (int i = 0; i < limit && hasCommands(); i++) {
      Retry.run(lateRunner, commands.remove());
    }
  }

  private void runLate(Consumer<Engine> command) {
    try {
      command.accept(engine);
    } catch (RuntimeException | LinkageError e) {
      if (command instanceof OpenCalls.Call<?> call) {
        call.completeExceptionally(e);
      }
    }
  }

  private void reloadCredentials() {
    try {
      source.reload(problem -> helpers.log(Level.WARNING, problem, null));
    } catch (RuntimeException | Error e) { // the next tick tries again
      helpers.log(Level.WARNING, "cannot reload the credentials", e);
    }
    Credentials found = source.current();
    post(_ -> onReloaded(found));
  }

  private void onReloaded(Credentials found) {
    reloading = false;
    if (!found.equals(credentials)) {
      credentials = found;
      engine.router.credentialsChanged(found);
    }
  }
}
