package dlm.testing;

import dlm.client.internal.Selector;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Mode;
import dlm.v1.Dlm.Request;
import dlm.v1.Dlm.Waiter;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One acquire. It waits in the queues of all its locks, and then gets a hold of each. */
final class Claim {
  final Session session;
  final long sequence;
  final Acquire acquire;
  final Selector selector;
  final List<Lock> locks;
  final long since;
  final List<Grant> holds = new ArrayList<>();
  Deadlines.@Nullable Deadline timeout;

  Claim(Session session, Request request, List<Lock> locks, long since) {
    this.session = session;
    this.locks = locks;
    this.since = since;
    sequence = request.getSequence();
    acquire = request.getAcquire();
    selector = Selector.parse(acquire.getSelector()); // the client has checked it
  }

  boolean isShared() {
    return acquire.getMode() == Mode.MODE_SHARED;
  }

  /** In a pool, the permits only bound the numbers of the claim's slots. */
  long permits() {
    return acquire.getPool() ? Pool.MAX_SLOTS : acquire.getPermits();
  }

  boolean takesSlots() {
    return permits() > 0;
  }

  long weight() {
    return takesSlots() ? Math.max(1, acquire.getWeight()) : 0;
  }

  boolean isGrantable() {
    return locks.stream().allMatch(lock -> lock.admits(this));
  }

  Waiter describe() {
    return Waiter.newBuilder()
        .setLabel(session.label)
        .setMode(acquire.getMode())
        .setSince(since)
        .build();
  }
}
