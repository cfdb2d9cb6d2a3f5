package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_HOLD_LIMIT;
import static dlm.v1.Dlm.Reason.REASON_LOCK_REVOKED;
import static dlm.v1.Dlm.Reason.REASON_NOT_ACQUIRED;
import static dlm.v1.Dlm.Reason.REASON_OK;
import static dlm.v1.Dlm.Reason.REASON_SESSION_CLOSED;
import static dlm.v1.Dlm.Reason.REASON_SESSION_EXPIRED;
import static dlm.v1.Dlm.Reason.REASON_WAIT_TIMEOUT;

import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Ending;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Grants and ends holds. A change takes full effect before {@link #serveQueues} grants anew. */
final class LockTable {
  private final Deadlines deadlines;
  private final Map<String, Lock> locks = new HashMap<>();

  /** The locks in which a waiter may have become grantable. */
  private final Deque<Lock> unserved = new ArrayDeque<>();

  private long lastToken;

  LockTable(Deadlines deadlines) {
    this.deadlines = deadlines;
  }

  Lock get(String name) {
    Validation.checkName("lock", name);
    return locks.computeIfAbsent(name, Lock::new);
  }

  /** Returns at least one hold. */
  List<Grant> holdersOf(String name) {
    List<Grant> holders = List.copyOf(get(name).holders);
    if (holders.isEmpty()) {
      throw Rejection.invalid("nobody holds \"" + name + "\"");
    }
    return holders;
  }

  Grant holdOfSlot(String name, int slot) {
    return holdersOf(name).stream()
        .filter(hold -> hold.hasSlot(slot))
        .findFirst()
        .orElseThrow(() -> Rejection.invalid("nobody holds slot " + slot + " of \"" + name + "\""));
  }

  /** Returns at least one hold, of any lock. */
  List<Grant> holdsOfClients(String label) {
    List<Grant> holds =
        locks.values().stream()
            .flatMap(lock -> lock.holders.stream())
            .filter(hold -> hold.claim.session.label.equals(label))
            .sorted(Comparator.comparingLong(hold -> hold.token))
            .toList();
    if (holds.isEmpty()) {
      throw Rejection.invalid("no client with the label \"" + label + "\" holds a lock");
    }
    return holds;
  }

  void acquire(Session session, Request request) {
    Acquire acquire = request.getAcquire();
    Stream<String> names =
        Stream.concat(Stream.of(acquire.getLock()), acquire.getAlsoList().stream());
    Claim claim = new Claim(session, request, names.map(this::get).toList(), deadlines.now());
    Validation.checkClaim(claim);
    claim.locks.forEach(lock -> lock.checkPermits(claim));

    session.waits.put(claim.sequence, claim);
    claim.locks.forEach(lock -> lock.waiters.add(claim));
    if (claim.isGrantable()) {
      grant(claim);
    } else if (acquire.hasWaitNanos() && acquire.getWaitNanos() == 0) {
      refuseAsBusy(claim, REASON_NOT_ACQUIRED);
    } else if (acquire.hasWaitNanos()) {
      claim.timeout = after(acquire.getWaitNanos(), () -> refuseAsBusy(claim, REASON_WAIT_TIMEOUT));
    }
  }

  void refuse(Claim claim, Reason reason) {
    endWait(claim, Answer.newBuilder().setReason(reason));
  }

  private void refuseAsBusy(Claim claim, Reason reason) {
    String obstacle = Obstacles.describe(claim, deadlines.now());
    endWait(claim, Answer.newBuilder().setReason(reason).setDetail(obstacle));
  }

  void endWait(Claim claim, Answer.Builder answer) {
    deadlines.cancel(claim.timeout);
    claim.locks.forEach(lock -> lock.waiters.remove(claim));
    unserved.addAll(claim.locks);
    claim.session.waits.remove(claim.sequence);
    claim.session.answer(claim.sequence, answer);
  }

  void markUnserved(Lock lock) {
    unserved.add(lock);
  }

  void serveQueues() {
    while (!unserved.isEmpty()) {
      unserved.remove().nextGrantable().ifPresent(this::grant);
    }
  }

  private void grant(Claim claim) {
    Answer.Builder answer = Answer.newBuilder();
    for (Lock lock : claim.locks) {
      Grant hold = new Grant(claim, lock, ++lastToken, deadlines.now());
      restartLimit(hold, 0);
      claim.holds.add(hold);
      claim.session.holds.put(hold.token, hold);
      lock.holders.add(hold);
      if (lock.pool != null) {
        lock.pool.markDirty(hold);
      }
      lock.onChanged();
      answer.addHolds(hold.describeToOwner());
    }
    Grant first = claim.holds.get(0);
    answer.setToken(first.token).setHoldDeadline(first.holdDeadline()).addAllSlots(first.slots);
    endWait(claim, answer);
  }

  /** A limit of 0 selects that of the acquire. */
  void restartLimit(Grant hold, long nanos) {
    long limit = nanos != 0 ? nanos : hold.claim.acquire.getHoldLimitNanos();
    deadlines.cancel(hold.end);
    hold.end = limit == 0 ? null : after(limit, () -> lose(hold, REASON_HOLD_LIMIT, ""));
  }

  Reason release(Grant hold, Ending ending) {
    long keepFor = hold.granted + ending.getKeepNanos() - deadlines.now();
    boolean revoked = hold.state == Grant.State.REVOKED;
    if (!revoked && hold.lock.pool != null) {
      hold.lock.pool.mark(hold, ending);
      unserved.add(hold.lock); // a disabled slot can end a claim, even if the hold is kept
    }
    if (revoked || ending.getKind() != Ending.Kind.KIND_FINISHED) {
      startLockDelay(hold);
      remove(hold);
    } else if (keepFor > 0) {
      keep(hold, keepFor);
    } else {
      remove(hold);
    }
    return revoked ? REASON_LOCK_REVOKED : REASON_OK;
  }

  private void keep(Grant hold, long nanos) {
    hold.state = Grant.State.KEPT;
    hold.claim.session.holds.remove(hold.token);
    deadlines.cancel(hold.end);
    hold.end = after(nanos, () -> remove(hold));
    hold.lock.onChanged();
  }

  void revoke(Grant hold, String why) {
    if (hold.state == Grant.State.KEPT) {
      remove(hold);
    } else if (hold.isCurrent()) {
      hold.state = Grant.State.REVOKED;
      hold.claim.session.reportLoss(hold, REASON_LOCK_REVOKED, why);
      hold.lock.onChanged();
    }
  }

  void expire(Claim claim) {
    for (Grant hold : List.copyOf(claim.holds)) {
      lose(hold, REASON_SESSION_EXPIRED, "the test has let its lease expire");
    }
  }

  private void lose(Grant hold, Reason reason, String why) {
    if (hold.state != Grant.State.KEPT) {
      hold.claim.session.reportLoss(hold, reason, why);
      startLockDelay(hold);
    }
    remove(hold);
  }

  private void startLockDelay(Grant hold) {
    Lock lock = hold.lock;
    long nanos = hold.claim.acquire.getLockDelayNanos();
    long left = lock.delay == null ? 0 : lock.delay.stamp() - deadlines.now();
    if (nanos > left) {
      deadlines.cancel(lock.delay);
      lock.delay = after(nanos, () -> endLockDelay(lock));
    }
  }

  private void endLockDelay(Lock lock) {
    lock.delay = null;
    unserved.add(lock);
  }

  private void remove(Grant hold) {
    deadlines.cancel(hold.end);
    hold.claim.holds.remove(hold);
    hold.claim.session.holds.remove(hold.token);
    hold.lock.holders.remove(hold);
    hold.lock.onChanged();
    unserved.add(hold.lock);
  }

  /** Ends a session's waits now, and its holds after a time. */
  void endSession(Session session, long nanos) {
    List.copyOf(session.waits.values()).forEach(claim -> refuse(claim, REASON_SESSION_CLOSED));
    session.holds.values().forEach(hold -> after(nanos, () -> expire(hold.claim)));
  }

  /** Serves the queues after each deadline, so that a late timer does not let a wait time out. */
  private Deadlines.Deadline after(long nanos, Runnable change) {
    return deadlines.after(
        nanos,
        () -> {
          change.run();
          serveQueues();
        });
  }
}
