package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_LOCK_REVOKED;
import static dlm.v1.Dlm.Reason.REASON_STALE_TOKEN;

import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Notice;
import dlm.v1.Dlm.Open;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.ServerFrame;
import java.time.Duration;
import java.util.BitSet;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/** A session's waits and holds, and the way to its client. */
final class Session {
  private static final long DEFAULT_TTL = Duration.ofSeconds(30).toNanos();

  /** Granted whatever the TTL, so that neither a slow machine nor a debugger costs a lock. */
  private static final long LEASE = Duration.ofDays(365).toNanos();

  final long id;
  final String label;
  final long ttl;

  /** By sequence number. */
  final Map<Long, Claim> waits = new TreeMap<>();

  /** By token, without the kept ones. */
  final Map<Long, Grant> holds = new TreeMap<>();

  private final BitSet seen = new BitSet();
  private final Deadlines deadlines;
  private final Consumer<ServerFrame.Builder> client;

  Session(long id, Open open, Deadlines deadlines, Consumer<ServerFrame.Builder> client) {
    this.id = id;
    this.deadlines = deadlines;
    this.client = client;
    label = open.getLabel();
    ttl = open.getTtlNanos() == 0 ? DEFAULT_TTL : open.getTtlNanos();
  }

  /** Records a request, and returns whether this is its first copy. */
  boolean markSeen(long sequence) {
    int bit = Math.toIntExact(sequence);
    boolean first = !seen.get(bit);
    seen.set(bit);
    return first;
  }

  Grant hold(long token) {
    Grant hold = holds.get(token);
    if (hold == null) {
      throw new Rejection(REASON_STALE_TOKEN, "the hold has ended");
    }
    return hold;
  }

  Grant currentHold(long token) {
    Grant hold = hold(token);
    if (!hold.isCurrent()) {
      throw new Rejection(REASON_LOCK_REVOKED, "the lock was revoked");
    }
    return hold;
  }

  void answer(long sequence, Answer.Builder answer) {
    answer.setSession(id).setSequence(sequence);
    answer.setStamp(deadlines.now()).setSessionDeadline(deadlines.now() + LEASE);
    answer.setIndex(1); // there is no log, but 0 would ask for a retry
    client.accept(ServerFrame.newBuilder().addAnswers(answer));
  }

  void reportQueued(long sequence) {
    push(Notice.newBuilder().setKind(Notice.Kind.KIND_QUEUED).setSequence(sequence));
  }

  void reportLoss(Grant hold, Reason reason, String why) {
    push(
        Notice.newBuilder()
            .setKind(Notice.Kind.KIND_LOCK_LOST)
            .setLock(hold.lock.name)
            .setToken(hold.token)
            .setReason(reason)
            .setWhy(why));
  }

  private void push(Notice.Builder notice) {
    client.accept(ServerFrame.newBuilder().addNotices(notice.setSession(id)));
  }
}
