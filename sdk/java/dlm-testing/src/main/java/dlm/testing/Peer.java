package dlm.testing;

import static dlm.v1.Dlm.Reason.REASON_CANCELLED;
import static dlm.v1.Dlm.Reason.REASON_UNSUPPORTED;

import com.google.protobuf.ByteString;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Append;
import dlm.v1.Dlm.CheckToken;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.Hello;
import dlm.v1.Dlm.Open;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.ReadAnswer;
import dlm.v1.Dlm.Request;
import dlm.v1.Dlm.ServerFrame;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Answers one client, with the part of dlm.proto that the Java client uses.
 *
 * <p>The connection loses and reorders nothing. So a repeated request needs no second answer, a
 * notice suffices to report a loss, and the outcome of an acquire arrives before that of its
 * Cancel.
 */
final class Peer {
  private static final long BATCH_VERSION = 10;
  private static final long WINDOW = 1024;

  private final LockTable locks;
  private final FileStore files;
  private final Deadlines deadlines;
  private final Consumer<ServerFrame.Builder> client;
  private final Set<ByteString> sessionKeys = new HashSet<>();
  private final Map<Long, Session> sessions = new TreeMap<>();
  private final Set<Long> waitingWatches = new HashSet<>();

  Peer(
      LockTable locks, FileStore files, Deadlines deadlines, Consumer<ServerFrame.Builder> client) {
    this.locks = locks;
    this.files = files;
    this.deadlines = deadlines;
    this.client = client;
  }

  void greet() {
    Hello.Builder hello =
        Hello.newBuilder()
            .setClusterId(ByteString.copyFrom(new byte[16]))
            .setBatchVersion(BATCH_VERSION)
            .setWindow(WINDOW);
    client.accept(ServerFrame.newBuilder().setHello(hello));
  }

  void receive(ClientFrame frame) {
    for (Request request : frame.getRequestsList()) {
      if (request.hasOpen()) {
        open(request.getOpen());
      } else {
        onRequest(session(request.getSession()), request);
      }
    }
    frame.getReadsList().forEach(this::onRead);
  }

  void disconnect() {
    sessions.values().forEach(session -> locks.endSession(session, session.ttl));
  }

  private Session session(long id) {
    return Objects.requireNonNull(sessions.get(id), "the session is of another connection");
  }

  private void open(Open open) {
    if (sessionKeys.add(open.getKey())) {
      Session session = new Session(sessionKeys.size(), open, deadlines, client);
      sessions.put(session.id, session);
      session.answer(
          0, Answer.newBuilder().setKey(open.getKey()).setTtlNanos(session.ttl).setLimit(WINDOW));
    }
  }

  private void onRequest(Session session, Request request) {
    long sequence = request.getSequence();
    if (session.markSeen(sequence)) {
      execute(session, request);
      locks.serveQueues();
    }
    if (session.waits.containsKey(sequence)) {
      session.reportQueued(sequence);
    }
  }

  private void execute(Session session, Request request) {
    try {
      if (request.hasAcquire()) {
        locks.acquire(session, request);
      } else {
        session.answer(request.getSequence(), executeAtOnce(session, request));
      }
    } catch (Rejection e) {
      session.answer(request.getSequence(), e.answer());
    }
  }

  private Answer.Builder executeAtOnce(Session session, Request request) {
    Answer.Builder answer = Answer.newBuilder();
    switch (request.getOpCase()) {
      case KEEP_ALIVE -> {}
      case CLOSE -> locks.endSession(session, 0);
      case CANCEL -> {
        Claim claim = session.waits.get(request.getCancel().getSequence());
        if (claim != null) {
          locks.refuse(claim, REASON_CANCELLED);
        }
        answer.setCancelled(REASON_CANCELLED);
      }
      case RELEASE -> {
        Grant hold = session.hold(request.getRelease().getToken());
        answer.setReason(locks.release(hold, request.getRelease().getEnding()));
      }
      case RENEW -> {
        Grant hold = session.currentHold(request.getRenew().getToken());
        locks.restartLimit(hold, request.getRenew().getHoldLimitNanos());
        answer.setHoldDeadline(hold.holdDeadline());
      }
      case SET_VALUE -> {
        Grant hold = session.currentHold(request.getSetValue().getToken());
        hold.setValue(request.getSetValue().getValue());
      }
      case APPEND -> {
        Append append = request.getAppend();
        Grant hold = session.currentHold(append.getToken());
        answer.setOffset(files.append(hold, append.getFile(), append.getData()));
      }
      case DELETE -> {
        Grant hold = session.currentHold(request.getDelete().getToken());
        files.delete(hold, request.getDelete().getFile());
      }
      default -> throw unsupported(request.getOpCase());
    }
    return answer;
  }

  private void onRead(Read read) {
    ReadAnswer.Builder answer;
    try {
      answer = query(read);
    } catch (Rejection e) {
      answer = ReadAnswer.newBuilder().setReason(e.reason).setDetail(e.detail);
    }
    answer.setId(read.getId()).setStamp(deadlines.now());
    client.accept(ServerFrame.newBuilder().addReads(answer));
  }

  /** Each list fits on one page, because frames in memory have no size limit. */
  private ReadAnswer.Builder query(Read read) {
    ReadAnswer.Builder answer = ReadAnswer.newBuilder();
    return switch (read.getOpCase()) {
      case GET_LOCK -> answer.setLock(locks.get(read.getGetLock().getLock()).describe());
      case CHECK_TOKEN -> {
        CheckToken check = read.getCheckToken();
        yield answer.setCurrent(locks.get(check.getLock()).isHeldWith(check.getToken()));
      }
      case LIST_HOLDS -> {
        Stream<Grant> holds = session(read.getListHolds().getSession()).holds.values().stream();
        yield answer.addAllHolds(
            holds.filter(Grant::isCurrent).map(Grant::describeToOwner).toList());
      }
      case LIST_POOLS ->
          answer.addPools(locks.get(read.getListPools().getPool()).requirePool().describe());
      case LIST_FILES -> answer.addAllFiles(files.list(read.getListFiles().getPrefix()));
      case READ_FILE -> files.read(read.getReadFile());
      case WATCH_LOCKS -> watch(read);
      default -> throw unsupported(read.getOpCase());
    };
  }

  private ReadAnswer.Builder watch(Read read) {
    Lock lock = locks.get(read.getWatchLocks().getLock());
    if (read.getWatchLocks().getAfter() < lock.version()) {
      waitingWatches.remove(read.getId());
      return ReadAnswer.newBuilder().addLocks(lock.describe()).setResume(lock.version());
    }
    if (waitingWatches.add(read.getId())) {
      lock.watchOnce(() -> onRead(read));
    }
    return ReadAnswer.newBuilder().setWaits(true);
  }

  private static Rejection unsupported(Enum<?> operation) {
    return new Rejection(REASON_UNSUPPORTED, "the fake does not support " + operation);
  }
}
