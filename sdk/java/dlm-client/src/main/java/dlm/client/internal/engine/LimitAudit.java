package dlm.client.internal.engine;

import dlm.client.Loss;
import dlm.v1.Dlm.Hold;
import dlm.v1.Dlm.ListHolds;
import dlm.v1.Dlm.Read;
import dlm.v1.Dlm.ReadAnswer;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Reads a session's hold limits when the client cannot know them (R17): an extension has no result,
 * or a new link's leader may have forgotten one. R13 misses that if a request overtakes the Attach.
 */
final class LimitAudit {
  private final Engine engine;
  private final Session session;

  /** The grants that the running audit covers, with their deadlines as of its start. */
  private final Map<Grant, LimitDeadline> audited = new LinkedHashMap<>();

  private final Map<Long, Long> deadlineByToken = new HashMap<>();
  private Reads.@Nullable Query query;
  private int link;

  LimitAudit(Engine engine, Session session) {
    this.engine = engine;
    this.session = session;
  }

  /** Follows each renewal, which also repeats an audit that has failed. */
  void startIfNeeded() {
    if (query != null) {
      return;
    }
    link = session.links();
    for (Grant grant : session.grants.values()) {
      if (grant.isCurrent() && grant.limit.needsAudit(link)) {
        audited.put(grant, grant.limit.deadline());
      }
    }
    if (!audited.isEmpty()) {
      readAfter(Hold.getDefaultInstance());
    }
  }

  private void readAfter(Hold last) {
    ListHolds.Builder list = ListHolds.newBuilder().setSession(session.id()).setAfter(last);
    query =
        engine.reads.start(
            Read.newBuilder().setListHolds(list), session.ttl(), this::onPage, failure -> end());
  }

  private void onPage(ReadAnswer page) {
    page.getHoldsList()
        .forEach(hold -> deadlineByToken.put(hold.getToken(), hold.getHoldDeadline()));
    if (page.getMore()) {
      readAfter(page.getHolds(page.getHoldsCount() - 1));
      return;
    }
    audited.forEach(this::judge);
    end();
  }

  private void judge(Grant grant, LimitDeadline deadline) {
    if (grant.limit.deadline() != deadline || !session.grants.containsKey(grant.token)) {
      return; // it was extended or released meanwhile
    }
    for (long token : grant.tokens.values()) {
      Long listed = deadlineByToken.get(token);
      if (listed == null) {
        grant.lose(Loss.Cause.STALE_TOKEN, "the cluster no longer has the hold");
        return;
      }
      deadline.lowerTo(listed);
    }
    grant.limit.onAudited(link);
  }

  void end() {
    if (query != null) {
      query.drop();
    }
    query = null;
    audited.clear();
    deadlineByToken.clear();
  }
}
