package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;

import com.google.protobuf.ByteString;
import dlm.client.DlmException;
import dlm.client.Leader;
import dlm.client.UnavailableException;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.ReadAnswer;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.ServerFrame;
import dlm.v1.Dlm.WatchLocks;
import java.lang.System.Logger.Level;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * The client as a state machine. One thread calls {@link #advance}, then any inputs, including
 * those of {@link Router} and {@link Grant}, and then {@link #flush}.
 */
public final class Engine {
  /** Long enough for a replaced token file to be noticed. */
  static final long TOKEN_WAIT = SECOND;

  /** Long enough to connect again after a pause, and to get an answer. */
  private static final long MAX_PAUSE_GRACE = 5 * SECOND;

  /** NTP can slow the local clock by a tenth. */
  private static final double SLOWEST_CLOCK = 0.9;

  private static final String EARLIER_NAME =
      "; this client still has holds under its earlier name: release them, or restart it, to use"
          + " the new credentials";

  private static final String WITHHELD_TOKEN =
      "; the inherited access token was withheld, because the client uses neither the inherited"
          + " addresses nor the inherited CA; to send it, name its file with tokenFile";

  public final Router router;
  final Timers timers = new Timers();
  final Effects effects;
  final Label label;
  final long retryFor;
  final Outbox outbox;
  final Sessions sessions;
  final Reads reads;

  /** The calls that can be abandoned, by their results. */
  @SuppressWarnings("UndefinedEquals") // identity is meant
  final Map<CompletableFuture<?>, Acquisition> acquisitions = new LinkedHashMap<>();

  /** Each watch has the action that ends it. */
  @SuppressWarnings("UndefinedEquals") // identity is meant
  final Map<CompletableFuture<?>, Runnable> watches = new HashMap<>();

  /** The holds whose user may still wait for a loss or a release. */
  final Set<Grant> unfinished = new LinkedHashSet<>();

  private final RandomGenerator random;
  private final boolean withholdsToken;
  private boolean closed;
  private boolean dropped;
  private boolean playsOutage;

  /** Why the engine was aborted. */
  private @Nullable String aborted;

  public Engine(
      List<String> servers,
      Credentials credentials,
      Label label,
      long retryFor,
      RandomGenerator random,
      Effects effects) {
    this.effects = effects;
    this.label = label;
    this.retryFor = retryFor;
    this.random = random;
    withholdsToken = credentials.withholdsToken();
    outbox = new Outbox(this);
    sessions = new Sessions(this);
    reads = new Reads(this);
    router = new Router(this, servers, credentials);
  }

  /** Sets the time. Leases that have expired end here, before an answer could renew them (R2). */
  public void advance(long now) {
    timers.advance(now);
  }

  /**
   * Takes a period in which the process did not run, before {@link #advance} gets its end. It
   * counts against leases, but no call times out before the servers had a chance to answer.
   */
  public void onPause(long from, long to) {
    long length = to - from;
    timers.deferTimeouts(to + Math.min(length, MAX_PAUSE_GRACE));
    if (sessions.haveGrants() && length > sessions.shortestTtl() / 3) {
      effects.log(
          Level.WARNING,
          "this process was paused, and renewed no lease, for " + length / MILLISECOND + " ms");
    }
  }

  /** Sends what is ready, and returns the time at which the engine next has work of its own. */
  public long flush() {
    timers.advance(now());
    sessions.settle();
    Dial link = router.link();
    if (isFinished()) {
      router.disconnect();
    } else if (link != null) {
      outbox.flush(link);
    }
    return timers.next();
  }

  /** Acquires a lock. If the wait passes, onBusy gets the reason, and then the result is empty. */
  public void acquire(
      LockOptions options,
      long wait,
      Consumer<String> onBusy,
      CompletableFuture<Optional<Grant>> result) {
    if (admits(result)) {
      Acquisition call = new Acquisition(this, options, wait, onBusy, result);
      acquisitions.put(result, call);
      call.start();
    }
  }

  /** Returns whether an acquire waits in the cluster's queue, and its session is being renewed. */
  @SuppressWarnings("CollectionUndefinedEquality") // identity is meant
  public boolean isQueued(CompletableFuture<?> result) {
    Acquisition call = acquisitions.get(result);
    return call != null && call.isQueued() && !call.isRenewalOverdue();
  }

  public void read(Read.Builder read, CompletableFuture<ReadAnswer> result) {
    if (admits(result)) {
      reads.start(read, retryFor, result::complete, result::completeExceptionally);
    }
  }

  /** Waits until the leader of an election is not the known one. */
  public void watch(
      String name,
      long within,
      Predicate<Optional<Leader>> isKnown,
      CompletableFuture<Optional<Leader>> result) {
    if (admits(result)) {
      LeaderWatch watch = new LeaderWatch(this, name, within, isKnown, result);
      watches.put(result, watch::end);
      watch.readState();
    }
  }

  /** Waits until a lock's holders change after a log index, and returns the index to pass next. */
  @SuppressWarnings("CollectionUndefinedEquality") // identity is meant
  public void awaitChange(String name, long after, CompletableFuture<Long> result) {
    if (admits(result)) {
      WatchLocks.Builder watch =
          WatchLocks.newBuilder().setLock(name).setHolders(true).setAfter(after);
      Reads.Query query =
          reads.start(
              Read.newBuilder().setWatchLocks(watch),
              FOREVER,
              answer -> {
                watches.remove(result);
                result.complete(answer.getResume());
              },
              failure -> {
                watches.remove(result);
                result.completeExceptionally(failure);
              });
      watches.put(result, query::drop);
    }
  }

  private boolean admits(CompletableFuture<?> result) {
    if (closed || aborted != null) {
      result.completeExceptionally(refusal());
    } else if (!failsInOutage(result)) {
      router.connect();
    }
    return !result.isDone();
  }

  /** For the fake: makes calls fail at once, as if no server had answered them in time. */
  public void playOutage(boolean on) {
    playsOutage = on;
    if (on && aborted == null) {
      List.copyOf(acquisitions.values()).forEach(call -> call.fail(playedOutage()));
      reads.failAll(Engine::playedOutage);
    }
  }

  boolean failsInOutage(CompletableFuture<?> call) {
    if (playsOutage) {
      call.completeExceptionally(playedOutage());
    }
    return playsOutage;
  }

  private static DlmException playedOutage() {
    return new UnavailableException("no server answered: the test has begun an outage");
  }

  /** Withdraws the acquire or watch whose result was cancelled. */
  @SuppressWarnings("CollectionUndefinedEquality") // identity is meant
  public void abandon(CompletableFuture<?> result) {
    Optional.ofNullable(acquisitions.get(result)).ifPresent(Acquisition::end);
    Optional.ofNullable(watches.remove(result)).ifPresent(Runnable::run);
  }

  /** Learns that the application can make no further acquire. Its holds and waits go on. */
  public void onDropped() {
    dropped = true;
  }

  public boolean isDropped() {
    return dropped;
  }

  /** Ends all waits and signals a loss to all holds, which stay taken until they are released. */
  public void close() {
    closed = true;
    if (aborted != null) {
      return;
    }
    List.copyOf(acquisitions.values()).forEach(call -> call.fail(Reasons.closed()));
    reads.failAll(Reasons::closed);
    sessions.onClientClosed();
  }

  /**
   * Ends every hold after an error, without telling the cluster. It relies on no step having
   * finished, and may be repeated if it fails itself. Later calls are refused. The caller must end
   * the open ones, and pass on no further time or frames.
   */
  public void abort(String why) {
    aborted = why;
    acquisitions.clear();
    watches.clear();
    while (!unfinished.isEmpty()) {
      unfinished.iterator().next().abort(why);
    }
  }

  /** Returns the error for a call of a closed or aborted engine. */
  public DlmException refusal() {
    return closed || aborted == null ? Reasons.closed() : new UnavailableException(aborted);
  }

  /** Returns whether the engine is closed, and has nothing left to do. */
  public boolean isFinished() {
    return closed && (aborted != null || sessions.isEmpty());
  }

  public void receive(Dial from, ServerFrame frame) {
    if (frame.hasHello()) {
      router.onHello(from, frame.getHello());
      timers.advance(now()); // a higher drift bound may have ended a lease
    }
    if (from == router.link()) {
      judgeLink(frame);
      frame.getNoticesList().forEach(sessions::onNotice);
      frame.getAnswersList().forEach(sessions::onAnswer);
      frame.getReadsList().forEach(reads::onAnswer);
    } else if (router.isRetired(
        from)) { // its failures may concern only that server, or its credentials
      frame.getAnswersList().stream().filter(Reasons::isOk).forEach(sessions::onAnswer);
      frame.getReadsList().stream()
          .filter(read -> read.getReason() == Reason.REASON_OK)
          .forEach(reads::onAnswer);
    }
  }

  private void judgeLink(ServerFrame frame) {
    boolean refused = false;
    for (Answer answer : frame.getAnswersList()) {
      refused |= Reasons.needsOtherServer(answer.getReason());
    }
    for (ReadAnswer answer : frame.getReadsList()) {
      refused |= Reasons.needsOtherServer(answer.getReason());
    }
    if (refused) {
      router.search();
    } else if (frame.getAnswersCount() + frame.getReadsCount() + frame.getNoticesCount() > 0) {
      router.onServed();
    }
  }

  void onLinked() {
    sessions.onLinked();
    reads.resend();
  }

  /**
   * Fails the calls that no retry can help. Holds and queued acquires last as long as their leases.
   */
  void failUnserved(Supplier<DlmException> why) {
    for (Acquisition call : List.copyOf(acquisitions.values())) {
      if (!call.isQueued()) {
        call.fail(why.get());
      }
    }
    reads.failAll(why);
  }

  /** Returns whether a call was denied to an expired token that may be about to be replaced. */
  boolean awaitsNewToken(Reason reason, long limit, long since) {
    if (!Reasons.isExpiredToken(reason, limit)) {
      return false;
    }
    return now() - since < (router.expectsBetterCredentials() ? retryFor : TOKEN_WAIT);
  }

  String explainDenial(String message) {
    return withholdsToken ? message + WITHHELD_TOKEN : message;
  }

  DlmException failure(Answer answer) {
    return failure(answer.getReason(), answer.getLimit(), answer.getDetail());
  }

  /** Returns the error for a reason, with advice if the new credentials might work. */
  DlmException failure(Reason reason, long limit, String detail) {
    boolean unverified = reason == Reason.REASON_OVERLOADED && limit == 1;
    boolean aboutCredentials = reason == Reason.REASON_DENIED || unverified;
    boolean advises = aboutCredentials && router.usesEarlierName() && sessions.haveGrants();
    String message = advises ? detail + EARLIER_NAME : detail;
    DlmException failure =
        Reasons.exception(
            reason, reason == Reason.REASON_DENIED ? explainDenial(message) : message);
    if (Reasons.isExpiredToken(reason, limit)) {
      failure.initCause(new ExpiredToken());
    }
    return failure;
  }

  public boolean isClosed() {
    return closed;
  }

  long now() {
    return timers.now();
  }

  /** Returns the least local time in which cluster time can advance by so much (R1). */
  long localDuration(long nanos) {
    return (long) (Math.min(nanos, FOREVER) * SLOWEST_CLOCK / router.rho());
  }

  /** Returns the most local time that this can take while the cluster has a leader. */
  long longestLocalDuration(long nanos) {
    return Math.min((long) (nanos * router.rho() / SLOWEST_CLOCK), FOREVER);
  }

  long jitter(long limit) {
    return random.nextLong(limit + 1);
  }

  /** Returns between half and all of a pause that doubles with each attempt. */
  long backoff(long first, int attempts, long limit) {
    long pause = Math.min(first << Math.min(attempts, 16), limit);
    return pause - jitter(pause / 2);
  }

  ByteString newKey() {
    byte[] key = new byte[16];
    random.nextBytes(key);
    return ByteString.copyFrom(key);
  }

  public DlmException unavailable() {
    return new UnavailableException("no server answered in time: " + router.describeFailures());
  }
}
