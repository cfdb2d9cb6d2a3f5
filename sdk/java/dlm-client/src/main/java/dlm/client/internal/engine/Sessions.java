package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;

import dlm.client.DlmException;
import dlm.client.ServerTooOldException;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Notice;
import dlm.v1.Dlm.Reason;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Gives each acquire a session with its TTL. A further one is opened only when waiters fill the
 * others, because a free lock must not wait behind those. A try needs none.
 *
 * <p>Of the sessions without users that the cluster allows to idle, the one that was used last is
 * kept for long.
 */
final class Sessions {
  static final String ROLLED_BACK = "the cluster has restarted from older data";
  static final String OTHER_NAME = "the client's credentials have another name";
  private static final String TOO_OLD =
      "the cluster is too old for this library: its log format is below 9; "
          + "upgrade all members to 0.12 or later, without --compatible-with";
  private static final int MAX_PER_TTL = 64;

  final TtlNegotiation negotiation;
  private final Engine engine;
  private final List<Session> all = new ArrayList<>();

  /** The acquires that wait for a session, by TTL. */
  private final Map<Ttl, Set<Acquisition>> backlog = new LinkedHashMap<>();

  /** The part of the backlog that may not wait for its lock, or no longer. */
  private final Map<Ttl, Set<Acquisition>> tries = new HashMap<>();

  /**
   * The acquires that the server would not queue behind their session's own, by lock and then by
   * demand.
   */
  private final Map<String, Map<LockOptions.Demand, Set<Acquisition>>> parked = new HashMap<>();

  /** Runs after the cluster has refused a further session. */
  private final Timers.Timer atLimit;

  private long latestStamp;

  Sessions(Engine engine) {
    this.engine = engine;
    negotiation = new TtlNegotiation(engine.effects);
    atLimit = engine.timers.create(() -> {});
  }

  boolean isEmpty() {
    return all.isEmpty();
  }

  boolean mayExist() {
    return all.stream().anyMatch(session -> !session.isGone() && session.mayExist());
  }

  long latestStamp() {
    return latestStamp;
  }

  long shortestTtl() {
    long shortest = FOREVER;
    for (Session session : all) {
      if (session.isLive()) {
        shortest = Math.min(shortest, session.ttl());
      }
    }
    return shortest;
  }

  /** Covers all sessions, because one thread may extend the holds of several in turn. */
  long longestPause() {
    long pause = FOREVER;
    for (Session session : all) {
      if (session.isLive() && !session.grants.isEmpty()) {
        pause = Math.min(pause, session.unstoppable.longestPause());
      }
    }
    return pause;
  }

  /** Adds a call to the backlog, in which it keeps any place that it has. */
  void enqueue(Acquisition call) {
    backlog.computeIfAbsent(call.options.ttl(), ttl -> new LinkedHashSet<>()).add(call);
    if (call.isTry()) {
      tries.computeIfAbsent(call.options.ttl(), ttl -> new LinkedHashSet<>()).add(call);
    }
  }

  void park(Acquisition call) {
    parked
        .computeIfAbsent(call.options.name(), name -> new LinkedHashMap<>())
        .computeIfAbsent(call.options.demand(), demand -> new LinkedHashSet<>())
        .add(call);
  }

  void remove(Acquisition call) {
    removeFrom(backlog, call.options.ttl(), call);
    removeFrom(tries, call.options.ttl(), call);
    Map<LockOptions.Demand, Set<Acquisition>> queues = parked.get(call.options.name());
    if (queues != null) {
      removeFrom(queues, call.options.demand(), call);
      if (queues.isEmpty()) {
        parked.remove(call.options.name());
      }
    }
  }

  private static <K> void removeFrom(Map<K, Set<Acquisition>> queues, K key, Acquisition call) {
    Set<Acquisition> queue = queues.get(key);
    if (queue != null && queue.remove(call) && queue.isEmpty()) {
      queues.remove(key);
    }
  }

  void onReleased(String lock) {
    Map<LockOptions.Demand, Set<Acquisition>> queues = parked.get(lock);
    if (queues != null) {
      List.copyOf(queues.values()).forEach(queue -> queue.iterator().next().start());
    }
  }

  void settle() {
    if (engine.router.usesEarlierName()
        && all.stream().allMatch(Session::isUnused)
        && !engine.isClosed()) {
      forgetAll(OTHER_NAME);
      engine.router.adoptNewName();
    }
    if (engine.router.link() != null) {
      backlog.forEach(this::place);
      backlog.values().removeIf(Set::isEmpty);
    }
    Session kept = sessionToKeep();
    all.forEach(session -> session.settle(session == kept));
    all.removeIf(Session::isGone);
  }

  /** New credentials may have another name, which the next acquire must not miss. */
  private @Nullable Session sessionToKeep() {
    if (engine.isDropped() || !engine.router.usesNewestCredentials()) {
      return null;
    }
    Session latest = null;
    for (Session session : all) {
      if (session.mayIdle()
          && (latest == null || session.unneededSince() > latest.unneededSince())) {
        latest = session;
      }
    }
    return latest;
  }

  private void place(Ttl ttl, Set<Acquisition> queue) {
    for (Session session : all) {
      while (!queue.isEmpty() && session.hasRoom() && session.requestedTtl.equals(ttl)) {
        send(queue.iterator().next(), session, queue);
      }
    }
    Set<Acquisition> impatient = tries.getOrDefault(ttl, Set.of());
    for (Session session : all) {
      while (!impatient.isEmpty()
          && session.takesTryBesideWaiters()
          && session.requestedTtl.equals(ttl)) {
        send(impatient.iterator().next(), session, queue);
      }
    }
    if (!queue.isEmpty() && needsAnother(usable(ttl))) {
      all.add(new Session(engine, ttl, negotiation.takeOffer(ttl)));
    }
  }

  private void send(Acquisition call, Session session, Set<Acquisition> queue) {
    queue.remove(call);
    removeFrom(tries, call.options.ttl(), call);
    call.sendIn(session);
  }

  private List<Session> usable(Ttl ttl) {
    return all.stream()
        .filter(s -> s.requestedTtl.equals(ttl))
        .filter(s -> s.isLive() || s.isOpening() || s.isCheckingVersion())
        .toList();
  }

  private boolean needsAnother(List<Session> present) {
    if (present.isEmpty()) {
      return true;
    }
    boolean allowed = present.size() < MAX_PER_TTL && !atLimit.isSet();
    return allowed && present.stream().allMatch(Session::isFullOfWaiters);
  }

  boolean hasLive(Ttl ttl) {
    return usable(ttl).stream().anyMatch(Session::isLive);
  }

  DlmException openTimeout(Ttl ttl) {
    return usable(ttl).stream()
        .findFirst()
        .map(Session::openTimeout)
        .orElseGet(engine::unavailable);
  }

  void onOpenFailed(Ttl ttl, Answer answer) {
    if (answer.getReason() == Reason.REASON_LIMIT && hasLive(ttl)) {
      atLimit.after(5 * SECOND);
      return;
    }
    List.copyOf(backlog.getOrDefault(ttl, Set.of())).forEach(call -> call.onFailure(answer));
  }

  void onClusterTooOld(Ttl ttl) {
    List.copyOf(backlog.getOrDefault(ttl, Set.of()))
        .forEach(call -> call.fail(new ServerTooOldException(TOO_OLD)));
  }

  void onLinked() {
    all.forEach(Session::onLinked);
  }

  void onDriftRaised(double factor) {
    all.forEach(session -> session.onDriftRaised(factor));
  }

  boolean haveGrants() {
    return all.stream().anyMatch(session -> !session.grants.isEmpty());
  }

  void onAnswer(Answer answer) {
    boolean keyed = !answer.getKey().isEmpty();
    for (Session session : all) {
      if (keyed && session.key.equals(answer.getKey())) {
        session.onHandshakeAnswer(answer);
      } else if (!keyed && session.id() == answer.getSession()) {
        session.onAnswer(answer);
      }
    }
  }

  void onNotice(Notice notice) {
    for (Session session : all) {
      if (session.id() == notice.getSession()) {
        session.onNotice(notice);
      }
    }
  }

  /**
   * Ends all sessions, and returns true, if a result shows that cluster time has gone back (R13).
   */
  boolean detectRollback(Exchange sent, Answer answer) {
    if (!Reasons.isOk(answer)) {
      return false;
    }
    if (answer.getStamp() < sent.stampBefore()) {
      forgetAll(ROLLED_BACK);
      return true;
    }
    latestStamp = Math.max(latestStamp, answer.getStamp());
    return false;
  }

  void forgetAll(String why) {
    latestStamp = 0;
    all.forEach(session -> session.forget(why));
  }

  void onClientClosed() {
    all.forEach(session -> session.grants.values().forEach(Grant::onClientClosed));
  }
}
