package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Append;
import dlm.v1.Dlm.Delete;
import dlm.v1.Dlm.Ending;
import dlm.v1.Dlm.Notice;
import dlm.v1.Dlm.Open;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.ReadAnswer;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Release;
import dlm.v1.Dlm.Renew;
import dlm.v1.Dlm.Request;
import dlm.v1.Dlm.ServerFrame;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * A small model of a cluster with exclusive locks, written from dlm.proto. It fails the test if a
 * client breaks the protocol.
 */
final class ModelCluster {
  static final class Lease {
    long id;
    long ttl;
    long deadline;
    long highest;
    Answer opened;
    boolean ended;
    boolean isRevoked;
    boolean mayIdle; // as its latest renewal, or else its open, has said
    Consumer<ServerFrame.Builder> stream;
    final Map<Long, Request> seen = new HashMap<>();
    final Map<Long, Answer> answers = new HashMap<>();
    final Set<Long> discarded = new HashSet<>();
    final Map<Long, String> revoked = new TreeMap<>();
  }

  record Held(String lock, Lease owner, long deadline) {}

  final Map<Long, Held> holds = new TreeMap<>();
  final List<Request> waiters = new ArrayList<>();
  final Map<Long, Ending> endings = new HashMap<>();
  final StringBuilder file = new StringBuilder();
  final Map<Long, Lease> sessions = new TreeMap<>();
  private final Map<ByteString, Lease> byKey = new HashMap<>();
  private final Map<Request, Long> waitEnds = new HashMap<>();
  private final int window;
  private long now;
  private long lastId;

  /** The data of appends, the files of deletes and the limits of renewals, as they took effect. */
  final StringBuilder effects = new StringBuilder();

  /** Ignores behind_own, as a cluster does near a quota. */
  boolean nearQuota;

  boolean allowsIdling = true;
  long defaultTtl = 30 * Nanos.SECOND;
  long maxTtl = FOREVER;

  /** The holds that have ended with their session. */
  final List<Held> orphans = new ArrayList<>();

  ModelCluster(int window) {
    this.window = window;
  }

  void advance(long time) {
    now = time;
    sessions.values().forEach(lease -> lease.ended |= lease.deadline <= now);
    for (Held held : holds.values()) {
      if (held.owner.ended) {
        orphans.add(held);
      }
    }
    holds.values().removeIf(held -> held.owner.ended || held.deadline <= now);
    Set<String> taken = new HashSet<>();
    holds.values().forEach(held -> taken.add(held.lock));
    for (Request waiter : List.copyOf(waiters)) {
      List<String> locks = locksOf(waiter.getAcquire());
      if (sessions.get(waiter.getSession()).ended) {
        finish(waiter, result(Reason.REASON_SESSION_EXPIRED));
      } else if (Collections.disjoint(taken, locks)) {
        finish(waiter, grant(waiter));
      } else if (waitEnds.get(waiter) <= now) {
        finish(waiter, result(Reason.REASON_WAIT_TIMEOUT));
      }
      taken.addAll(locks);
    }
  }

  private static List<String> locksOf(Acquire acquire) {
    return Stream.concat(Stream.of(acquire.getLock()), acquire.getAlsoList().stream()).toList();
  }

  private Answer.Builder result(Reason reason) {
    return Answer.newBuilder().setReason(reason).setIndex(1).setStamp(now);
  }

  private Answer.Builder grant(Request request) {
    long limit = request.getAcquire().getHoldLimitNanos();
    Answer.Builder answer =
        result(Reason.REASON_OK).setToken(lastId + 1).setHoldDeadline(limit == 0 ? 0 : now + limit);
    for (String lock : locksOf(request.getAcquire())) {
      holds.put(
          ++lastId,
          new Held(lock, sessions.get(request.getSession()), limit == 0 ? FOREVER : now + limit));
      answer.addHolds(dlm.v1.Dlm.Hold.newBuilder().setLock(lock).setToken(lastId));
    }
    return answer;
  }

  private void finish(Request request, Answer.Builder answer) {
    Lease lease = sessions.get(request.getSession());
    waiters.removeIf(
        waiter -> waiter.getSession() == lease.id && waiter.getSequence() == request.getSequence());
    lease.answers.put(
        request.getSequence(),
        answer.setSession(lease.id).setSequence(request.getSequence()).build());
    lease.stream.accept(ServerFrame.newBuilder().addAnswers(answer));
  }

  void revoke(long token) {
    Held held = holds.get(token);
    held.owner.revoked.put(token, held.lock);
    holds.put(token, new Held(held.lock, held.owner, Math.min(held.deadline, held.owner.deadline)));
    held.owner.stream.accept(
        ServerFrame.newBuilder()
            .addNotices(
                Notice.newBuilder()
                    .setKind(Notice.Kind.KIND_LOCK_LOST)
                    .setSession(held.owner.id)
                    .setLock(held.lock)
                    .setToken(token)
                    .setReason(Reason.REASON_LOCK_REVOKED)));
  }

  /** The session keeps its locks until it is closed or expires, and accepts only a Close. */
  void revokeSession(Lease lease) {
    lease.isRevoked = true;
    lease.stream.accept(
        ServerFrame.newBuilder()
            .addNotices(
                Notice.newBuilder()
                    .setKind(Notice.Kind.KIND_SESSION_LOST)
                    .setSession(lease.id)
                    .setReason(Reason.REASON_SESSION_REVOKED)));
  }

  void receive(Request request, Consumer<ServerFrame.Builder> stream) {
    if (request.getOpen().getTtlNanos() > maxTtl) {
      Answer.Builder refusal = result(Reason.REASON_INVALID).setLimit(maxTtl);
      stream.accept(
          ServerFrame.newBuilder().addAnswers(refusal.setKey(request.getOpen().getKey())));
      return;
    }
    Lease lease = request.hasOpen() ? open(request.getOpen()) : sessions.get(request.getSession());
    lease.stream = stream;
    long sequence = request.getSequence();
    if (request.hasOpen()) {
      stream.accept(ServerFrame.newBuilder().addAnswers(lease.opened));
    } else if (lease.ended) {
      finish(request, result(Reason.REASON_SESSION_EXPIRED).setKey(request.getAttach().getKey()));
    } else if (lease.isRevoked && !request.hasClose()) {
      finish(request, result(Reason.REASON_SESSION_REVOKED).setKey(request.getAttach().getKey()));
    } else if (request.hasAttach()) {
      finish(
          request,
          state(lease).setKey(request.getAttach().getKey()).setNextSequence(lease.highest + 1));
    } else if (lease.discarded.contains(sequence)) {
      finish(request, result(Reason.REASON_TOO_OLD));
    } else {
      receiveNumbered(lease, request);
    }
  }

  private Lease open(Open open) {
    if (!byKey.containsKey(open.getKey()) || byKey.get(open.getKey()).ended) {
      Lease lease = new Lease();
      lease.id = ++lastId;
      lease.ttl = open.getTtlNanos() == 0 ? defaultTtl : open.getTtlNanos();
      lease.deadline = now + lease.ttl;
      lease.opened =
          renewal(lease)
              .setSession(lease.id)
              .setKey(open.getKey())
              .setTtlNanos(lease.ttl)
              .setLimit(window)
              .build();
      sessions.put(lease.id, lease);
      byKey.put(open.getKey(), lease);
    }
    return byKey.get(open.getKey());
  }

  private Answer.Builder renewal(Lease lease) {
    lease.mayIdle = allowsIdling;
    return state(lease).setMayIdle(allowsIdling);
  }

  /** Returns the open sessions that hold no lock. It omits those that only a late Open has made. */
  List<Lease> idleSessions() {
    return sessions.values().stream()
        .filter(lease -> !lease.ended && lease.highest > 0)
        .filter(lease -> holds.values().stream().noneMatch(held -> held.owner == lease))
        .toList();
  }

  private Answer.Builder state(Lease lease) {
    Answer.Builder answer = result(Reason.REASON_OK).setSessionDeadline(lease.deadline);
    lease.revoked.forEach((token, lock) ->
        answer.addLosses(
            dlm.v1.Dlm.Loss.newBuilder()
                .setLock(lock)
                .setToken(token)
                .setReason(Reason.REASON_LOCK_REVOKED)));
    holds.forEach((token, held) -> {
      if (held.owner == lease && !lease.revoked.containsKey(token)) {
        answer.addHolds(
            dlm.v1.Dlm.Hold.newBuilder()
                .setToken(token)
                .setHoldDeadline(held.deadline == FOREVER ? 0 : held.deadline));
      }
    });
    return answer;
  }

  /** Answers a ListHolds, with one hold on each page. */
  ReadAnswer.Builder listHolds(Read read) {
    var rest =
        state(sessions.get(read.getListHolds().getSession())).getHoldsList().stream()
            .filter(hold -> hold.getToken() > read.getListHolds().getAfter().getToken())
            .toList();
    return ReadAnswer.newBuilder()
        .setId(read.getId())
        .addAllHolds(rest.stream().limit(1).toList())
        .setMore(rest.size() > 1);
  }

  private void receiveNumbered(Lease lease, Request request) {
    long sequence = request.getSequence();
    applyWatermark(lease, request);
    Request content = request.toBuilder().clearWatermark().clearAwaited().build();
    Request earlier = lease.seen.put(sequence, content);
    assertTrue(earlier == null || earlier.equals(content), "a sequence number was reused");
    if (lease.answers.containsKey(sequence)) {
      finish(request, lease.answers.get(sequence).toBuilder());
      return;
    }
    if (earlier == null) {
      lease.deadline = now + lease.ttl;
      execute(lease, request);
      advance(now);
    }
    if (!lease.answers.containsKey(sequence)) {
      lease.stream.accept(
          ServerFrame.newBuilder()
              .addNotices(
                  Notice.newBuilder()
                      .setKind(Notice.Kind.KIND_QUEUED)
                      .setSession(lease.id)
                      .setSequence(sequence)));
    }
  }

  private void applyWatermark(Lease lease, Request request) {
    assertTrue(
        request.getSequence() <= lease.highest + window, "a sequence number is too far ahead");
    lease.highest = Math.max(lease.highest, request.getSequence());
    LongStream.range(1, request.getWatermark())
        .filter(old -> !request.getAwaitedList().contains(old))
        .forEach(lease.discarded::add);
    assertTrue(lease.highest - lease.discarded.size() <= window, "the window is overfull");
  }

  private void execute(Lease lease, Request request) {
    switch (request.getOpCase()) {
      case KEEP_ALIVE -> finish(request, renewal(lease));
      case ACQUIRE -> enqueue(lease, request);
      case CANCEL ->
          finish(
              request,
              cancel(
                  lease,
                  request.toBuilder().setSequence(request.getCancel().getSequence()).build()));
      case RELEASE -> finish(request, release(lease, request.getRelease()));
      case RENEW -> finish(request, renew(lease, request.getRenew()));
      case APPEND -> finish(request, append(lease, request.getAppend()));
      case DELETE -> finish(request, delete(lease, request.getDelete()));
      case CLOSE -> {
        lease.ended = true;
        finish(request, result(Reason.REASON_OK));
      }
      default -> throw new AssertionError(request);
    }
  }

  private void enqueue(Lease lease, Request request) {
    Acquire acquire = request.getAcquire();
    if (nearQuota
        && holds.values().stream()
            .anyMatch(held -> held.owner == lease && locksOf(acquire).contains(held.lock))) {
      finish(request, result(Reason.REASON_ALREADY_HELD));
      return;
    }
    waiters.add(request);
    waitEnds.put(request, acquire.hasWaitNanos() ? now + acquire.getWaitNanos() : FOREVER);
  }

  private Answer.Builder cancel(Lease lease, Request acquire) {
    if (lease.discarded.contains(acquire.getSequence())) {
      return result(Reason.REASON_TOO_OLD);
    }
    if (!lease.answers.containsKey(acquire.getSequence())) {
      finish(acquire, result(Reason.REASON_CANCELLED));
    }
    Answer outcome = lease.answers.get(acquire.getSequence());
    return outcome.toBuilder()
        .setStamp(now)
        .setReason(Reason.REASON_OK)
        .setCancelled(outcome.getReason());
  }

  private Answer.Builder fence(Lease lease, long token) {
    if (lease.revoked.containsKey(token)) {
      return result(Reason.REASON_LOCK_REVOKED);
    }
    return result(holds.containsKey(token) ? Reason.REASON_OK : Reason.REASON_STALE_TOKEN);
  }

  private Answer.Builder release(Lease lease, Release release) {
    Answer.Builder answer = fence(lease, release.getToken());
    if (answer.getReason() == Reason.REASON_OK) {
      endings.put(release.getToken(), release.getEnding());
    }
    lease.revoked.remove(release.getToken());
    holds.remove(release.getToken());
    return answer;
  }

  private Answer.Builder renew(Lease lease, Renew renew) {
    Answer.Builder answer =
        fence(lease, renew.getToken()).setHoldDeadline(now + renew.getHoldLimitNanos());
    if (answer.getReason() == Reason.REASON_OK) {
      holds.put(renew.getToken(), new Held(renew.getLock(), lease, answer.getHoldDeadline()));
      effects.append("(" + renew.getHoldLimitNanos() + ")");
    }
    return answer;
  }

  private Answer.Builder append(Lease lease, Append append) {
    Answer.Builder answer = fence(lease, append.getToken()).setOffset(file.length());
    if (answer.getReason() == Reason.REASON_OK) {
      file.append(append.getData().toStringUtf8());
      effects.append(append.getData().toStringUtf8());
    }
    return answer;
  }

  private Answer.Builder delete(Lease lease, Delete delete) {
    Answer.Builder answer = fence(lease, delete.getToken());
    if (answer.getReason() == Reason.REASON_OK) {
      effects.append(delete.getFile());
    }
    return answer;
  }
}
