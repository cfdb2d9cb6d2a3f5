package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dlm.client.Loss;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Ending;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** What the engine sends for named slots in rare situations (R18, R19). */
class NamedSlotsTest {
  private static final long TTL = 30 * SECOND;

  private final Simulation world = new Simulation(1, 1024);
  private final Grant grant = world.hold("a", TTL);

  private Ending releaseMarked(long keep) {
    grant.marks.markClean();
    grant.marks.markDisabled("broken");
    grant.release(keep, new CompletableFuture<>());
    world.run(SECOND / 10);
    return world.sent.get(world.sent.size() - 1).getRelease().getEnding();
  }

  private static Ending.Builder disabling() {
    return Ending.newBuilder().setDisable(true).setWhy("broken");
  }

  @Test
  void lostHoldIsDisabledButNotClean() {
    grant.lose(Loss.Cause.HOLD_LIMIT, "");
    assertEquals(disabling().setKind(Ending.Kind.KIND_HOLD_LIMIT).build(), releaseMarked(0));
  }

  @Test
  void marksSurviveAnInvalidMinimumHoldTime() {
    var invalid = Optional.of(Answer.newBuilder().setReason(Reason.REASON_INVALID));
    world.denial =
        (dial, request) ->
            request.getRelease().getEnding().getKeepNanos() > 0 ? invalid : Optional.empty();
    assertEquals(disabling().setClean(true).build(), releaseMarked(FOREVER));
  }

  @Test
  void releaseWakesOneCallerOfEachSelector() {
    world.cluster.nearQuota = true;
    for (String selector : List.of("os=ios", "os=ios", "os=android")) {
      world.acquire(Acquire.newBuilder().setLock("a").setSelector(selector), TTL, FOREVER);
    }
    world.run(SECOND / 10);
    world.sent.clear();
    world.release(grant);
    world.run(SECOND / 10);
    var acquires = world.sent.stream().filter(Request::hasAcquire).map(Request::getAcquire);
    assertEquals(List.of("os=ios", "os=android"), acquires.map(Acquire::getSelector).toList());
  }
}
