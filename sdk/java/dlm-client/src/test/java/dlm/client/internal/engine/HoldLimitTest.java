package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.InvalidArgumentException;
import dlm.client.Loss;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Hold limits under missed pauses, rollbacks and a raised drift bound (R17). */
class HoldLimitTest {
  private static final long TTL = 30 * SECOND;

  private final Simulation world = new Simulation(1, 1024);

  private Grant hold(long limit) {
    Acquire.Builder acquire = Acquire.newBuilder().setLock("a").setHoldLimitNanos(limit);
    return world.await(world.acquire(acquire, TTL, FOREVER)).orElseThrow();
  }

  private static CompletableFuture<Void> extend(Grant grant, long limit) {
    CompletableFuture<Void> result = new CompletableFuture<>();
    grant.extend(limit, result);
    return result;
  }

  private void assertEndsJustInTime(Grant grant) {
    assertEquals(Loss.Cause.HOLD_LIMIT, world.await(grant.lost).cause());
    assertTrue(world.cluster.holds.containsKey(grant.token), "it has ended too late");
    world.run(2 * SECOND);
    assertEquals(null, world.cluster.holds.get(grant.token), "it has ended too early");
  }

  @Test
  void renewalsCorrectAMissedPause() {
    Grant grant = hold(3 * TTL);
    world.miss(TTL / 2);
    assertEndsJustInTime(grant);
    assertEquals(0, world.reads);
  }

  @Test
  void missedPauseAlsoCountsAgainstAnUnansweredExtension() {
    Grant grant = hold(0);
    world.withheld =
        frame -> frame.getAnswersList().stream().anyMatch(a -> a.getHoldDeadline() > 0);
    extend(grant, 3 * TTL);
    world.run(SECOND);
    world.miss(TTL / 2);
    assertEndsJustInTime(grant);
  }

  @Test
  void slowRenewalDoesNotShortenALimit() {
    Grant grant = hold(TTL + 2 * SECOND);
    world.stalls = Request::hasKeepAlive;
    world.run(25 * SECOND);
    world.stalls = request -> false;
    world.deliverStalled();
    assertEndsJustInTime(grant);
  }

  @Test
  void forgottenExtensionIsFound() {
    world.hold("on the first page", TTL);
    Grant grant = hold(2 * TTL);
    ModelCluster.Held before = world.cluster.holds.get(grant.token);
    world.await(extend(grant, 100 * TTL));
    world.cluster.holds.put(grant.token, before);
    world.breakConnections();
    assertEndsJustInTime(grant);
    assertEquals(2, world.reads);
  }

  @Test
  void holdWithoutALimitCostsNoRead() {
    hold(0);
    world.breakConnections();
    world.run(2 * TTL);
    assertEquals(0, world.reads);
  }

  @ParameterizedTest
  @ValueSource(strings = {"lease", "limit", "unanswered extension"})
  void raisedDriftBoundShortensWhatIsRunning(String running) {
    Grant grant = hold(running.equals("limit") ? TTL / 2 : 0);
    if (running.equals("unanswered extension")) {
      world.stalls = Request::hasRenew;
      extend(grant, TTL / 2);
    }
    long start = world.localTime();
    long before = grant.end() - start;
    world.announce(Simulation.HELLO.toBuilder().setDriftPpm(500_000).build());
    world.run(SECOND / 10);
    assertEquals(1.01 / 1.5, (double) (grant.end() - start) / before, 0.01);
  }

  @Test
  void unansweredExtensionAllowsForTheDriftBound() {
    raiseDriftBound();
    Grant grant = hold(0);
    world.stalls = Request::hasRenew;
    extend(grant, 10 * SECOND);
    assertEquals(6 * SECOND, grant.end() - world.localTime());
  }

  @Test
  void rejectedExtensionKeepsARaisedDriftBound() {
    Grant grant = hold(0);
    world.stalls = Request::hasRenew;
    world.await(extend(grant, 10 * TTL).exceptionally(unavailable -> null));
    var rejected = extend(grant, 20 * TTL);
    raiseDriftBound();
    long end = grant.limit.end();
    Answer.Builder invalid = Answer.newBuilder().setReason(Reason.REASON_INVALID);
    world.denial = (dial, request) -> request.hasRenew() ? Optional.of(invalid) : Optional.empty();
    assertInstanceOf(InvalidArgumentException.class, world.await(rejected.handle((ok, e) -> e)));
    assertEquals(end, grant.limit.end());
  }

  @Test
  void partlyAnsweredExtensionKeepsARaisedDriftBound() {
    Acquire.Builder both = Acquire.newBuilder().setLock("a").addAlso("b");
    Grant grant = world.await(world.acquire(both, TTL, FOREVER)).orElseThrow();
    world.stalls = request -> request.getRenew().getLock().equals("b");
    long start = world.localTime();
    var extension = extend(grant, 10 * SECOND);
    world.run(SECOND / 10);
    raiseDriftBound();
    world.deliverStalled();
    world.await(extension);
    assertEquals(6 * SECOND, grant.end() - start);
  }

  @Test
  void lostHoldIsLeftToItsLimitUnderAHighDriftBound() {
    raiseDriftBound();
    Grant grant = hold(40 * TTL);
    world.run(40 * TTL - SECOND);
    assertTrue(grant.lost.isDone());
    assertTrue(world.cluster.holds.containsKey(grant.token));
  }

  private void raiseDriftBound() {
    world.announce(Simulation.HELLO.toBuilder().setDriftPpm(500_000).build());
    world.run(SECOND / 10);
  }
}
