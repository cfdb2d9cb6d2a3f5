package dlm.client.internal.engine;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import dlm.client.DlmException;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Append;
import dlm.v1.Dlm.Delete;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The appends and deletes of a grant. One request is in flight at a time, which keeps their order
 * (R11). The appends that gather meanwhile share the next one.
 */
final class Writes {
  private static final int MERGED_BYTES = 256 << 10;

  private record Write(
      String lock, String file, @Nullable ByteString data, CompletableFuture<Long> result) {}

  private final Engine engine;
  private final Grant grant;
  private final Deque<Write> queue = new ArrayDeque<>(0);
  private final Timers.Timer deadline;
  private Window.@Nullable Operation inFlight;

  /** How many writes go one by one, because they have failed together. */
  private int unmerged;

  Writes(Engine engine, Grant grant) {
    this.engine = engine;
    this.grant = grant;
    deadline = engine.timers.createTimeout(() -> failAll(requireNonNull(inFlight)::timeout));
  }

  boolean isEmpty() {
    return queue.isEmpty();
  }

  void add(String lock, String file, @Nullable ByteString data, CompletableFuture<Long> result) {
    queue.add(new Write(lock, file, data, result));
    if (inFlight == null) {
      sendNext();
    }
  }

  private void sendNext() {
    Write first = queue.element();
    long token = requireNonNull(grant.tokens.get(first.lock));
    List<ByteString> pieces = leadingAppends(first);
    Request.Builder request = Request.newBuilder();
    if (pieces.isEmpty()) {
      request.setDelete(
          Delete.newBuilder().setFile(first.file).setLock(first.lock).setToken(token));
    } else {
      request.setAppend(
          Append.newBuilder()
              .setFile(first.file)
              .setLock(first.lock)
              .setToken(token)
              .setData(ByteString.copyFrom(pieces)));
    }
    int count = Math.max(1, pieces.size());
    inFlight = grant.session.window.submit(request, (sent, answer) -> onAnswer(count, answer));
    deadline.after(engine.retryFor);
  }

  private List<ByteString> leadingAppends(Write first) {
    List<ByteString> pieces = new ArrayList<>();
    int bytes = 0;
    for (Write write : queue) {
      if (write.data == null || !write.file.equals(first.file) || !write.lock.equals(first.lock)) {
        break;
      }
      bytes += write.data.size();
      if (!pieces.isEmpty() && (unmerged > 0 || bytes > MERGED_BYTES)) {
        break;
      }
      pieces.add(write.data);
    }
    return pieces;
  }

  private void onAnswer(int count, Answer answer) {
    inFlight = null;
    deadline.cancel();
    if (grant.isLostBy(answer)) {
      return;
    }
    unmerged = Math.max(0, unmerged - 1);
    if (Reasons.isOk(answer)) {
      succeed(count, answer.getOffset());
    } else if (count > 1 && mayBeTooLarge(answer)) {
      unmerged = count;
    } else {
      for (int i = 0; i < count; i++) {
        queue.remove().result.completeExceptionally(engine.failure(answer));
      }
    }
    if (queue.isEmpty()) {
      grant.releaseIfReady();
    } else {
      sendNext();
    }
  }

  private static boolean mayBeTooLarge(Answer answer) {
    return answer.getReason() == Reason.REASON_INVALID || answer.getReason() == Reason.REASON_LIMIT;
  }

  private void succeed(int count, long firstOffset) {
    long offset = firstOffset;
    for (int i = 0; i < count; i++) {
      Write write = queue.remove();
      write.result.complete(offset);
      offset += write.data == null ? 0 : write.data.size();
    }
  }

  void failAll(Supplier<DlmException> why) {
    deadline.cancel();
    if (inFlight != null) {
      inFlight.drop();
    }
    inFlight = null;
    queue.forEach(write -> write.result.completeExceptionally(why.get()));
    queue.clear();
    grant.releaseIfReady();
  }
}
