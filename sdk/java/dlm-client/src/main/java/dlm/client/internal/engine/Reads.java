package dlm.client.internal.engine;

import dlm.client.DlmException;
import dlm.v1.Dlm.ClientFrame;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.ReadAnswer;
import dlm.v1.Dlm.Reason;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The unanswered reads. They need no session. */
final class Reads {
  private final Engine engine;
  private final Map<Long, Query> pending = new LinkedHashMap<>();
  private long lastId;

  Reads(Engine engine) {
    this.engine = engine;
  }

  Query start(
      Read.Builder read,
      long timeout,
      Consumer<ReadAnswer> onSuccess,
      Consumer<DlmException> onFailure) {
    Query query = new Query(read.setId(++lastId).build(), onSuccess, onFailure);
    pending.put(lastId, query);
    query.deadline.after(timeout);
    engine.outbox.add(query);
    return query;
  }

  void resend() {
    pending.values().forEach(engine.outbox::add);
  }

  void failAll(Supplier<DlmException> why) {
    List.copyOf(pending.values()).forEach(query -> query.fail(why.get()));
  }

  void onAnswer(ReadAnswer answer) {
    Query query = pending.get(answer.getId());
    if (query == null) {
      return;
    }
    Reason reason = answer.getReason();
    if (Reasons.isTransient(reason)
        || engine.awaitsNewToken(reason, answer.getLimit(), query.firstSent())) {
      query.onRefused(reason, answer.getLimit(), answer.getDetail());
    } else if (reason != Reason.REASON_OK) {
      query.fail(engine.failure(reason, answer.getLimit(), answer.getDetail()));
    } else if (answer.getWaits()) {
      query.onQueued();
    } else {
      query.onAnswered();
      query.drop();
      query.onSuccess.accept(answer);
    }
  }

  final class Query extends Exchange {
    private final Read read;
    private final Consumer<ReadAnswer> onSuccess;
    private final Consumer<DlmException> onFailure;
    private final Timers.Timer deadline;

    private Query(Read read, Consumer<ReadAnswer> onSuccess, Consumer<DlmException> onFailure) {
      super(engine);
      this.read = read;
      this.onSuccess = onSuccess;
      this.onFailure = onFailure;
      deadline = engine.timers.createTimeout(() -> fail(timeout()));
    }

    @Override
    boolean isUrgent() {
      return false;
    }

    @Override
    int addTo(ClientFrame.Builder frame) {
      frame.addReads(read);
      return read.getSerializedSize();
    }

    private void fail(DlmException failure) {
      drop();
      onFailure.accept(failure);
    }

    void drop() {
      finish();
      deadline.cancel();
      pending.remove(read.getId());
    }
  }
}
