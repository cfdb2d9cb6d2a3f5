package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static java.util.Objects.requireNonNull;

import dlm.client.DlmException;
import dlm.client.Leader;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.ReadAnswer;
import dlm.v1.Dlm.WatchLocks;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Waits for a change of leader. Only reads of the present state count, one at a time, so a late
 * answer cannot bring an earlier leader back. A watch says when to read, and so does a timer,
 * because a silent watch does not prove that the cluster is reachable.
 */
final class LeaderWatch {
  private final Engine engine;
  private final WatchLocks lock;
  private final long within;
  private final Predicate<Optional<Leader>> isKnown;
  private final CompletableFuture<Optional<Leader>> result;
  private final Timers.Timer nextRead;
  private Reads.@Nullable Query read;
  private Reads.@Nullable Query watch;
  private long confirmed;

  LeaderWatch(
      Engine engine,
      String name,
      long within,
      Predicate<Optional<Leader>> isKnown,
      CompletableFuture<Optional<Leader>> result) {
    this.engine = engine;
    this.within = within;
    this.isKnown = isKnown;
    this.result = result;
    lock = WatchLocks.newBuilder().setLock(name).setHolders(true).build();
    nextRead = engine.timers.create(this::readState);
    confirmed = engine.now();
  }

  void readState() {
    if (read == null) {
      read =
          engine.reads.start(
              Read.newBuilder().setWatchLocks(lock),
              confirmed + within - engine.now(),
              this::onState,
              this::fail);
    }
  }

  private void onState(ReadAnswer answer) {
    confirmed = requireNonNull(read).firstSent();
    read = null;
    Optional<Leader> leader = leaderIn(answer);
    if (!isKnown.test(leader)) {
      end();
      result.complete(leader);
      return;
    }
    nextRead.at(confirmed + within / 3);
    if (watch == null) {
      Read.Builder changes =
          Read.newBuilder().setWatchLocks(lock.toBuilder().setAfter(answer.getResume()));
      watch = engine.reads.start(changes, FOREVER, changed -> onChange(), this::fail);
    }
  }

  private void onChange() {
    watch = null;
    readState();
  }

  private static Optional<Leader> leaderIn(ReadAnswer answer) {
    return answer.getLocksList().stream()
        .flatMap(info -> info.getHoldersList().stream())
        .filter(holder -> !holder.getRevoked() && !holder.getKept())
        .findFirst()
        .map(holder ->
            new Leader(holder.getToken(), holder.getValue().toStringUtf8(), holder.getLabel()));
  }

  private void fail(DlmException failure) {
    end();
    result.completeExceptionally(failure);
  }

  @SuppressWarnings("CollectionUndefinedEquality") // identity is meant
  void end() {
    engine.watches.remove(result);
    nextRead.cancel();
    if (read != null) {
      read.drop();
    }
    if (watch != null) {
      watch.drop();
    }
  }
}
