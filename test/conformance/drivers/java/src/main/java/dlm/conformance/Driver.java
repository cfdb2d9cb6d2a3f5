package dlm.conformance;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import com.google.gson.Gson;
import com.google.gson.JsonParser;
import dlm.client.AccessDeniedException;
import dlm.client.Dlm;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LeaderObserver;
import dlm.client.LockLostException;
import dlm.client.LockRequest;
import dlm.client.LockState;
import dlm.client.NotAcquiredException;
import dlm.client.NotFoundException;
import dlm.client.ServerTooOldException;
import dlm.client.StoredFile;
import dlm.client.TlsException;
import dlm.client.UnavailableException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The conformance driver for the Java client. Go's package protocol describes the commands. */
public class Driver {
  // A starved machine must not look like an outage.
  private static final Duration RETRY_FOR = Duration.ofMinutes(2);
  private static final Duration OBSERVE_WITHIN = Duration.ofSeconds(45);

  private static final List<String> CAPABILITIES =
      List.of(
          "stream",
          "wait",
          "cancel",
          "shared",
          "semaphores",
          "pools",
          "named-slots",
          "comparisons",
          "several-locks",
          "hold-limit",
          "extend",
          "timeouts",
          "at-least",
          "lock-delay",
          "elections",
          "early-notice",
          "append",
          "files",
          "lookup",
          "tokens",
          "tls",
          "certificates",
          "managed-sessions",
          "behind-own",
          "ordered-writes",
          "fake",
          "fake-outages",
          "awaits-unlock",
          "checked-release",
          "limited-waits",
          "lasting-release",
          "pool-tries",
          "thread-locks",
          "fleets",
          "fleet-health",
          "inherited-token",
          "expiry-field",
          "strict-threads",
          "libc");

  private static final Map<Class<?>, String> ERRORS =
      Map.ofEntries(
          Map.entry(NotAcquiredException.class, "busy"),
          Map.entry(InterruptedException.class, "cancelled"),
          Map.entry(CancellationException.class, "cancelled"),
          Map.entry(LockLostException.class, "lost"),
          Map.entry(UnavailableException.class, "unavailable"),
          Map.entry(AccessDeniedException.class, "refused"),
          Map.entry(TlsException.class, "refused"),
          Map.entry(ServerTooOldException.class, "too_old"),
          Map.entry(NotFoundException.class, "not_found"),
          Map.entry(InvalidArgumentException.class, "invalid"));

  private final Gson json = new Gson();
  private final Misbehavior misbehavior = new Misbehavior();
  private final Map<Long, Dlm> clients = new ConcurrentHashMap<>();
  private final Map<Long, Acquire> acquires = new ConcurrentHashMap<>();
  private final Map<Long, Hold> holds = new ConcurrentHashMap<>();
  private final Map<Long, Runnable> unlocks = new ConcurrentHashMap<>();
  private final Map<Long, LeaderObserver> observers = new ConcurrentHashMap<>();
  private final Map<Long, Worker> workers = new ConcurrentHashMap<>();

  Driver() {}

  public static void main(String[] args) throws IOException {
    new Driver().serve();
  }

  final void serve() throws IOException {
    try (BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8))) {
      in.lines()
          .forEach(line -> dispatch(new Command(JsonParser.parseString(line).getAsJsonObject())));
    }
  }

  private void dispatch(Command command) {
    if (command.op().equals("held")) {
      run(command); // at once, to get ahead of the library's thread after a pause
      return;
    }
    if (command.op().equals("acquire")) {
      acquires.put(command.id(), new Acquire()); // before a cancel can look for it
    }
    Thread thread = new Thread(() -> run(command));
    thread.setDaemon(true);
    thread.start();
  }

  private void run(Command command) {
    Map<String, Object> reply = new HashMap<>(Map.of("id", command.id()));
    try {
      perform(command, reply);
    } catch (ExecutionException | CompletionException | IOException wrapper) {
      describe(requireNonNull(wrapper.getCause()), reply);
    } catch (InterruptedException | RuntimeException e) {
      describe(e, reply);
    }
    System.out.writeBytes((json.toJson(reply) + "\n").getBytes(UTF_8));
    System.out.flush();
  }

  private static void describe(Throwable failure, Map<String, Object> reply) {
    reply.put("error", ERRORS.getOrDefault(failure.getClass(), "other"));
    reply.put("message", failure.toString());
  }

  void perform(Command command, Map<String, Object> reply)
      throws InterruptedException, ExecutionException, IOException {
    switch (command.op()) {
      case "ping" -> {}
      case "capabilities" -> reply.put("capabilities", CAPABILITIES);
      case "connect" -> clients.put(command.id(), connect(command));
      case "close" -> client(command).close();
      case "acquire" -> acquire(command, reply);
      case "cancel" -> requireNonNull(acquires.get(command.number("hold"))).cancel();
      case "held" -> reply.put("held", hold(command).isHeld());
      case "slots" -> reply.put("slots", hold(command).slots());
      case "named_slots" -> reply.put("named_slots", hold(command).namedSlots());
      case "mark_clean" -> hold(command).markClean();
      case "mark_disabled" -> hold(command).markDisabled(command.text("text"));
      case "lost" -> awaitLoss(hold(command));
      case "append" ->
          reply.put(
              "offset",
              hold(command).append(command.text("file"), command.text("text").getBytes(UTF_8)));
      case "appends" -> reply.put("offsets", offsets(beginAppends(command)));
      case "delete" -> hold(command).delete(command.text("file"));
      case "extend" -> hold(command).extend(command.duration("hold_limit"));
      case "release" -> release(command);
      case "finish" -> finish(command, reply);
      case "read" -> reply.put("value", read(command));
      case "list" ->
          reply.put(
              "files",
              client(command).files(command.text("text")).stream().map(StoredFile::name).toList());
      case "lookup" -> lookUp(command, reply);
      case "check" ->
          reply.put("held", client(command).check(command.text("lock"), command.number("token")));
      case "observe" ->
          observers.put(
              command.id(), client(command).observe(command.text("lock"), OBSERVE_WITHIN));
      case "next" -> nextLeader(command, reply);
      case "divide" -> workers.put(command.id(), Worker.start(client(command), command));
      case "status" -> reply.put("value", worker(command).state());
      case "leave" -> worker(command).leave();
      case "divided" -> worker(command).await();
      case "relock" -> relock(command, reply);
      case "reenter" -> reenter(command);
      case "timed_get" -> timedGet(command);
      case "misbehave" -> misbehavior.begin(command.text("text"));
      case "interrupt" -> Misbehavior.interruptJobs(client(command), command);
      default -> throw new UnsupportedOperationException(command.op());
    }
  }

  private Dlm client(Command command) {
    return requireNonNull(clients.get(command.number("client")));
  }

  private Hold hold(Command command) {
    return requireNonNull(holds.get(command.number("hold")));
  }

  private Worker worker(Command command) {
    return requireNonNull(workers.get(command.number("hold")));
  }

  Dlm connect(Command command) {
    Dlm.Builder builder =
        Dlm.builder()
            .environment(command.environment())
            .label(command.text("label"))
            .retryFor(command.has("retry_for") ? command.duration("retry_for") : RETRY_FOR);
    return (command.has("servers") ? builder.servers(command.text("servers")) : builder).build();
  }

  private void acquire(Command command, Map<String, Object> reply)
      throws InterruptedException, ExecutionException {
    boolean blocking = command.id() % 2 == 0;
    Hold hold =
        requireNonNull(acquires.get(command.id()))
            .run(Acquire.request(client(command), command), blocking);
    holds.put(command.id(), hold);
    reply.put("token", Long.toString(hold.token()));
    reply.put("tokens", hold.tokens().values().stream().map(String::valueOf).toList());
  }

  @SuppressWarnings("LockNotBeforeTry") // the first entry is never unlocked, on purpose
  private void relock(Command command, Map<String, Object> reply) throws InterruptedException {
    FencedLock lock = Acquire.request(client(command), command).asLock();
    lock.lock();
    long first = lock.hold().token();
    awaitLoss(lock.hold());
    reply.put("held", lock.isHeldByCurrentThread());
    lock.lock();
    try {
      reply.put("tokens", List.of(Long.toString(first), Long.toString(lock.hold().token())));
    } finally {
      lock.unlock();
    }
  }

  @SuppressWarnings("LockNotBeforeTry") // a later command unlocks
  private void reenter(Command command) throws InterruptedException, ExecutionException {
    FencedLock lock = Acquire.request(client(command), command).asLock();
    ExecutorService owner =
        Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().factory());
    unlocks.put(command.id(), () -> CompletableFuture.runAsync(lock::unlock, owner).join());
    owner
        .submit(() -> {
          lock.lock();
          awaitLoss(lock.hold());
          tryAsHelper(lock);
          tryAsHelper(lock);
          return true;
        })
        .get();
  }

  private static void tryAsHelper(FencedLock lock) {
    try {
      if (lock.tryLock()) {
        lock.unlock();
      }
    } catch (LockLostException expected) {
      // A helper may catch it, and try again.
    }
  }

  private void release(Command command) {
    unlocks.getOrDefault(command.number("hold"), () -> hold(command).close()).run();
  }

  /** Does nothing after the timeout, so only the library can withdraw the acquire. */
  private void timedGet(Command command) throws InterruptedException, ExecutionException {
    LockRequest request = Acquire.request(client(command), command).waitAtMost(Duration.ofHours(1));
    CompletableFuture<Hold> future =
        switch (command.text("text")) {
          case "acquire" -> request.acquireAsync();
          case "dependent" -> request.acquireAsync().thenApply(hold -> hold);
          default -> throw new UnsupportedOperationException(command.text("text"));
        };
    try {
      future.get(command.duration("wait").toNanos(), TimeUnit.NANOSECONDS).close();
    } catch (TimeoutException e) {
      throw new NotAcquiredException(e.toString());
    }
  }

  private static void awaitLoss(Hold hold) throws InterruptedException {
    CountDownLatch lost = new CountDownLatch(1);
    hold.onLost(loss -> lost.countDown());
    lost.await();
  }

  private List<CompletableFuture<Long>> beginAppends(Command command) {
    return command.texts("texts").stream()
        .map(text -> hold(command).appendAsync(command.text("file"), text.getBytes(UTF_8)))
        .toList();
  }

  private static List<Long> offsets(List<CompletableFuture<Long>> appends) {
    return appends.stream().map(CompletableFuture::join).toList();
  }

  private void finish(Command command, Map<String, Object> reply) {
    List<CompletableFuture<Long>> appends = beginAppends(command);
    hold(command).close();
    try {
      reply.put("offsets", offsets(appends));
    } catch (CompletionException e) {
      reply.put(
          "value",
          e.getCause() instanceof LockLostException lost
              ? lost.loss().cause().name().toLowerCase(Locale.ROOT)
              : e.toString());
    }
  }

  private String read(Command command) throws InterruptedException, IOException {
    try (InputStream in = client(command).read(command.text("file"))) {
      return new String(in.readAllBytes(), UTF_8);
    }
  }

  private void lookUp(Command command, Map<String, Object> reply) throws InterruptedException {
    LockState state = client(command).lookup(command.text("lock"));
    reply.put("holders", state.holders().stream().map(LockState.Holder::label).toList());
    reply.put("waiters", state.waiters().stream().map(LockState.Waiter::label).toList());
  }

  private void nextLeader(Command command, Map<String, Object> reply) throws InterruptedException {
    LeaderObserver observer = requireNonNull(observers.get(command.number("observer")));
    observer
        .next()
        .ifPresent(leader ->
            reply.putAll(Map.of("token", Long.toString(leader.token()), "value", leader.value())));
  }
}
