package dlm.client.internal.engine;

import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** A session's unanswered requests, and their sequence numbers (R10). */
final class Window {
  /** Each priority leaves part of the window to those before it. */
  private enum Priority {
    RENEWAL,
    RELEASE,
    ORDINARY
  }

  private final Engine engine;
  private final NavigableMap<Long, Operation> awaited = new TreeMap<>();

  /** The requests that have no number yet. */
  private final Map<Priority, Set<Operation>> waiting = new TreeMap<>();

  private long session;
  private long size;
  private long next = 1;
  private long highestLogged;
  private int queuedCount;

  /**
   * The least watermark of new requests. It is above each change that has ended without a result,
   * so a late copy of that fails (R11). It is 0 again once the server has seen it.
   */
  private long fence;

  /**
   * Only a watermark, and all awaited numbers below it. Requests share it while it is current,
   * because listing hundreds of waiters anew would cost more than the rest of a call.
   */
  private @Nullable Request listed;

  Window(Engine engine) {
    this.engine = engine;
  }

  void open(Answer answer) {
    session = answer.getSession();
    size = answer.getLimit();
  }

  /** Returns how many acquires may be pending. Holders need the rest to finish their work. */
  long acquireLimit() {
    return Math.max(1, limit(Priority.ORDINARY) * 3 / 4);
  }

  /** Returns how many acquires may be pending, if those beyond the other limit are tries. */
  long tryLimit() {
    return acquireLimit() + Math.max(1, (limit(Priority.ORDINARY) - acquireLimit()) / 2);
  }

  /** Returns how many requests wait in the cluster's queues. */
  int queuedCount() {
    return queuedCount;
  }

  private long limit(Priority priority) {
    return switch (priority) {
      case RENEWAL -> size;
      case RELEASE -> size - 1;
      case ORDINARY -> size - 1 - Math.max(1, size / 64);
    };
  }

  /**
   * Sends a request when there is room. The handler gets its result, unless it is dropped first.
   */
  Operation submit(Request.Builder request, BiConsumer<Operation, Answer> handler) {
    Operation operation = new Operation(request, handler);
    waitingWith(operation.priority).add(operation);
    return operation;
  }

  private Set<Operation> waitingWith(Priority priority) {
    return waiting.computeIfAbsent(priority, _ -> new LinkedHashSet<>());
  }

  void admit() {
    waiting.forEach((priority, operations) -> {
      Iterator<Operation> each = operations.iterator();
      while (each.hasNext() && hasRoom(limit(priority))) {
        Operation operation = each.next();
        each.remove();
        operation.sequence = next++;
        operation.leastWatermark = fence;
        awaited.put(operation.sequence, operation);
        engine.outbox.add(operation);
      }
    });
  }

  private boolean hasRoom(long limit) {
    return awaited.size() < limit && next <= highestLogged + limit;
  }

  /**
   * Returns whether dropped requests have used up the numbers, so that only a renewal can go on.
   */
  boolean isStuck() {
    return next > highestLogged + limit(Priority.ORDINARY)
        && awaited.higherKey(highestLogged) == null;
  }

  /** Like {@link #isStuck}, when not even a release can go on. */
  boolean blocksReleases() {
    return isStuck() && next > highestLogged + limit(Priority.RELEASE);
  }

  /** Returns whether nothing can be sent until a request with a number is logged. */
  boolean isOutOfNumbers() {
    return next > highestLogged + limit(Priority.RENEWAL);
  }

  @Nullable Operation find(long sequence) {
    return awaited.get(sequence);
  }

  void onLogged(long sequence) {
    highestLogged = Math.max(highestLogged, sequence);
  }

  void resend() {
    awaited.values().forEach(engine.outbox::add);
  }

  /** Returns how many requests have no result yet. */
  int requestCount() {
    return awaited.size() + waiting.values().stream().mapToInt(Set::size).sum();
  }

  boolean isEmpty() {
    return requestCount() == 0;
  }

  /** Gives every request the same result, including those that the handlers submit. */
  void completeAll(Answer answer) {
    while (!isEmpty()) {
      List<Operation> all = new ArrayList<>(awaited.values());
      waiting.values().forEach(all::addAll);
      all.forEach(operation -> operation.complete(answer));
    }
  }

  /** A request with a sequence number. */
  final class Operation extends Exchange {
    private final Request.Builder request;
    private final BiConsumer<Operation, Answer> handler;
    private final Priority priority;
    private long sequence;
    private long leastWatermark;
    private boolean dropped;

    private Operation(Request.Builder request, BiConsumer<Operation, Answer> handler) {
      super(engine);
      this.request = request;
      this.handler = handler;
      priority =
          switch (request.getOpCase()) {
            case KEEP_ALIVE -> Priority.RENEWAL;
            case RELEASE, CANCEL, CLOSE, RENEW -> Priority.RELEASE;
            default -> Priority.ORDINARY;
          };
    }

    long sequence() {
      return sequence;
    }

    @Override
    boolean isUrgent() {
      return priority == Priority.RENEWAL;
    }

    @Override
    long longestPause() {
      return request.hasRenew() ? engine.sessions.longestPause() : super.longestPause();
    }

    @Override
    int addTo(ClientFrame.Builder frame) {
      request.setSession(session).setInstance(1).setSequence(sequence).clearAwaited();
      long oldest = awaited.firstKey();
      if (allowsWatermark(oldest, 0)) {
        request.setWatermark(oldest);
      } else {
        listOlder();
      }
      Request message = request.build();
      frame.addRequests(message);
      return message.getSerializedSize();
    }

    /** Returns whether it can be sent with a watermark, and so many listed requests below that. */
    private boolean allowsWatermark(long watermark, int listedCount) {
      boolean fits = sequence - watermark + listedCount < limit(Priority.ORDINARY);
      return fits && watermark >= leastWatermark && watermark <= sequence;
    }

    private void listOlder() {
      Long watermark = listed == null ? null : awaited.ceilingKey(listed.getWatermark());
      if (listed != null
          && watermark != null
          && allowsWatermark(watermark, listed.getAwaitedCount())) {
        request.mergeFrom(listed).setWatermark(watermark); // shares the list
      } else {
        listed = newList();
        request.mergeFrom(listed);
      }
    }

    /**
     * Leaves out the requests in flight if it can, because their answers would outdate the list.
     */
    private Request newList() {
      Request.Builder list = Request.newBuilder();
      for (Operation older : awaited.headMap(sequence).values()) {
        if (!older.isQueued() && allowsWatermark(older.sequence, list.getAwaitedCount())) {
          return list.setWatermark(older.sequence).build();
        }
        list.addAwaited(older.sequence);
      }
      return list.setWatermark(sequence).build();
    }

    /** Takes the notice that it waits in a queue. */
    void enqueue() {
      if (!isQueued()) {
        queuedCount++;
      }
      onQueued();
    }

    void complete(Answer answer) {
      if (dropped) {
        return;
      }
      if (Reasons.isOk(answer) && sequence >= fence) {
        fence = 0;
      }
      if (answer.getReason() == Reason.REASON_DENIED) {
        drop(); // a copy with other credentials is judged anew
      } else {
        remove();
      }
      handler.accept(this, answer);
    }

    /** Stops sending it. A copy that was sent may still take effect. */
    void drop() {
      if (wasSent() && isChange()) {
        fence = next;
      }
      remove();
    }

    private boolean isChange() {
      return request.hasAppend() || request.hasDelete() || request.hasRenew();
    }

    private void remove() {
      if (isQueued() && !dropped) {
        queuedCount--;
      }
      dropped = true;
      finish();
      if (sequence == 0) {
        waitingWith(priority).remove(this);
      } else {
        awaited.remove(sequence);
        if (listed != null && sequence < listed.getWatermark()) {
          listed = null;
        }
      }
    }
  }
}
