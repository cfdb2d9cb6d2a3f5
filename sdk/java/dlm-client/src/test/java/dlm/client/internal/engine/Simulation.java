package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.Hello;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import dlm.v1.Dlm.ServerFrame;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Predicate;

/** An engine, a model cluster and a faulty network between them, in virtual time. */
final class Simulation implements Effects {
  static final Hello HELLO =
      Hello.newBuilder()
          .setClusterId(ByteString.copyFromUtf8("A"))
          .setBatchVersion(10)
          .setDriftPpm(10_000)
          .build();
  private static final long STEP = 10 * MILLISECOND;

  private record Event(long time, long order, Runnable action) {}

  final Random random;
  final ModelCluster cluster;
  final Engine engine;
  final Set<Dial> connections = new LinkedHashSet<>();
  final List<Request> sent = new ArrayList<>();
  final List<String> warnings = new ArrayList<>();
  long latency = MILLISECOND;
  int dials;
  int reads;

  /** The probability of each fault, for each message. */
  double faultRate;

  /** The requests that a proxy keeps until {@link #deliverStalled}. */
  Predicate<Request> stalls = request -> false;

  /** Stops cluster time, as the lack of a leader does. */
  boolean leaderless;

  boolean partitioned;
  Predicate<ServerFrame> withheld = frame -> false;
  Function<Dial, Hello> greeting = dial -> HELLO;
  Function<Dial, Optional<Disconnect>> refusal = dial -> Optional.empty();
  BiFunction<Dial, Request, Optional<Answer.Builder>> denial = (dial, request) -> Optional.empty();
  Runnable invariant = () -> {};
  private final Queue<Event> events =
      new PriorityQueue<>(Comparator.comparingLong(Event::time).thenComparingLong(Event::order));
  private final List<Runnable> stalled = new ArrayList<>();
  private long now = SECOND;
  private long missed;
  private long downtime;
  private long scheduled;

  Simulation(long seed, int window) {
    this(seed, window, 30 * SECOND);
  }

  Simulation(long seed, int window, long retryFor) {
    random = new Random(seed);
    cluster = new ModelCluster(window);
    engine =
        new Engine(
            List.of("a:1", "b:1", "c:1"),
            new Credentials("first", null),
            Label.chosen(""),
            retryFor,
            random,
            this);
    engine.advance(localTime());
  }

  /** The client's clock is as slow as NTP can make it. */
  long localTime() {
    return (now - missed) / 10 * 9;
  }

  /** Pauses the client's machine, whose clock misses that time. */
  void miss(long duration) {
    missed += duration;
    pause(duration);
  }

  /** Pauses the client's process, which notices that afterwards. */
  void freeze(long duration) {
    engine.flush();
    long from = localTime();
    now += duration;
    engine.onPause(from, localTime());
    pause(0);
  }

  /** Sends a further hello on every connection. */
  void announce(Hello hello) {
    greeting = dial -> hello;
    connections.forEach(dial -> reply(dial, ServerFrame.newBuilder().setHello(hello)));
  }

  void run(long duration) {
    for (long end = now + duration; now < end; ) {
      engine.flush();
      pause(STEP);
      while (!events.isEmpty() && events.peek().time <= now) {
        events.remove().action.run();
        invariant.run();
      }
    }
  }

  /** Lets time pass in which the engine does not run. */
  void pause(long duration) {
    now += duration;
    if (leaderless) {
      downtime += duration;
    }
    cluster.advance(now - downtime);
    invariant.run();
    engine.advance(localTime());
  }

  CompletableFuture<Optional<Grant>> acquire(Acquire.Builder acquire, long ttl, long wait) {
    CompletableFuture<Optional<Grant>> result = new CompletableFuture<>();
    engine.acquire(new LockOptions(acquire.build(), ttl, false, false), wait, why -> {}, result);
    return result;
  }

  Grant hold(String lock, long ttl) {
    return await(acquire(Acquire.newBuilder().setLock(lock), ttl, FOREVER)).orElseThrow();
  }

  CompletableFuture<Void> release(Grant grant) {
    CompletableFuture<Void> result = new CompletableFuture<>();
    grant.release(0, result);
    return result;
  }

  /** Takes and releases a free lock, and returns whether that needed a new session. */
  boolean opensForAPair(long ttl) {
    int before = sent.size();
    await(release(hold("occasional", ttl)));
    return sent.stream().skip(before).anyMatch(Request::hasOpen);
  }

  boolean isHeld(Grant grant) {
    return grant.lossAt(localTime()) == null;
  }

  <T> T await(CompletableFuture<T> call) {
    for (long end = now + 100 * SECOND; !call.isDone(); run(STEP)) {
      assertTrue(now < end, "a call does not end");
    }
    return call.join();
  }

  void deliverStalled() {
    stalled.forEach(this::transmit);
    stalled.clear();
  }

  void breakConnections() {
    List.copyOf(connections)
        .forEach(dial -> end(dial, new Disconnect(Disconnect.Kind.BROKEN, "reset")));
  }

  private void end(Dial dial, Disconnect why) {
    if (connections.remove(dial)) {
      engine.router.ended(dial, why);
    }
  }

  private boolean fault() {
    return random.nextDouble() < faultRate;
  }

  private void after(long delay, Runnable action) {
    events.add(new Event(now + delay, scheduled++, action));
  }

  private void transmit(Runnable arrival) {
    if (partitioned || fault()) {
      return;
    }
    after(fault() ? random.nextLong(3 * SECOND) : latency, arrival);
    if (fault()) {
      after(random.nextLong(10 * SECOND), arrival);
    }
  }

  private void reply(Dial dial, ServerFrame.Builder builder) {
    ServerFrame frame = builder.build();
    transmit(() -> {
      if (connections.contains(dial) && !withheld.test(frame)) {
        engine.receive(dial, frame);
      }
    });
  }

  @Override
  public void resolve(String server) {
    after(0, () -> engine.router.resolved(server, List.of(InetAddress.getLoopbackAddress())));
  }

  @Override
  public void dial(Dial dial) {
    dials++;
    connections.add(dial);
    transmit(() ->
        refusal
            .apply(dial)
            .ifPresentOrElse(
                why -> end(dial, why),
                () -> reply(dial, ServerFrame.newBuilder().setHello(greeting.apply(dial)))));
  }

  @Override
  public boolean hasRoom(Dial dial) {
    return !fault();
  }

  @Override
  public void send(Dial dial, ClientFrame frame) {
    for (Read read : frame.getReadsList()) {
      reads++;
      transmit(() -> reply(dial, ServerFrame.newBuilder().addReads(cluster.listHolds(read))));
    }
    for (Request request : frame.getRequestsList()) {
      sent.add(request);
      Runnable arrival = () -> cluster.receive(request, answer -> reply(dial, answer));
      Optional<Answer.Builder> denied = denial.apply(dial, request);
      if (denied.isPresent()) {
        denied.get().setSession(request.getSession()).setSequence(request.getSequence());
        reply(dial, ServerFrame.newBuilder().addAnswers(denied.get()));
      } else if (stalls.test(request)) {
        stalled.add(arrival);
      } else if (fault()) {
        refuse(dial, request);
      } else {
        transmit(arrival);
      }
    }
  }

  private void refuse(Dial dial, Request request) {
    reply(
        dial,
        ServerFrame.newBuilder()
            .addAnswers(
                Answer.newBuilder()
                    .setSession(request.getSession())
                    .setSequence(request.getSequence())
                    .setKey(request.getOpen().getKey().concat(request.getAttach().getKey()))
                    .setReason(
                        random.nextBoolean()
                            ? Reason.REASON_OVERLOADED
                            : Reason.REASON_NOT_LEADER)));
  }

  @Override
  public void hangUp(Dial dial) {
    connections.remove(dial);
  }

  @Override
  public void log(Level level, String message) {
    if (level == Level.WARNING) {
      warnings.add(message);
    }
  }
}
