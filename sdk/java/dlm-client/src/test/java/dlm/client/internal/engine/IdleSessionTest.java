package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Which session stays open without locks, and what that may cost the next acquire. */
class IdleSessionTest {
  private static final long TTL = 30 * SECOND;
  private static final long HOUR = 3600 * SECOND;

  /** Longer than other sessions are kept. */
  private static final long MINUTE = 60 * SECOND;

  private final Simulation world = new Simulation(1, 1024);

  @AfterEach
  void requireNoWarning() {
    assertEquals(List.of(), world.warnings);
  }

  private List<Long> idleTtls() {
    return world.cluster.idleSessions().stream().map(lease -> lease.ttl).toList();
  }

  private ModelCluster.Lease idleFor(long time, long ttl) {
    world.opensForAPair(ttl);
    world.run(time);
    return world.cluster.idleSessions().getFirst();
  }

  /** Takes a lock with a try, which has the least patience, and requires that it lasts. */
  private void requireLastingHold(long ttl) {
    Grant grant =
        world.await(world.acquire(Acquire.newBuilder().setLock("a"), ttl, 0)).orElseThrow();
    world.run(TTL);
    assertTrue(world.isHeld(grant));
  }

  @ParameterizedTest
  @ValueSource(longs = {TTL, HOUR})
  void sessionStaysForFiveMinutesAfterEachUse(long ttl) {
    assertTrue(world.opensForAPair(ttl));
    for (int use = 0; use < 2; use++) {
      world.run(330 * SECOND); // the client's clock is a tenth slower
      assertFalse(world.opensForAPair(ttl));
    }
    world.run(335 * SECOND);
    assertEquals(List.of(), idleTtls());
    assertTrue(world.sent.getLast().hasClose());
  }

  @Test
  void onlyTheSessionThatWasUsedLastStays() {
    Grant longest = world.hold("a", HOUR);
    world.opensForAPair(TTL);
    world.opensForAPair(2 * TTL);
    world.run(MINUTE);
    assertEquals(List.of(2 * TTL), idleTtls());

    world.await(world.release(longest));
    world.run(MINUTE);
    assertEquals(List.of(HOUR), idleTtls());
  }

  @ParameterizedTest
  @CsvSource({"false, false", "false, true", "true, false"})
  void latestAnswerDecides(boolean atOpen, boolean atRenewals) {
    world.cluster.allowsIdling = atOpen;
    world.opensForAPair(TTL);
    world.cluster.allowsIdling = atRenewals;
    world.run(MINUTE);
    assertEquals(atRenewals ? List.of(TTL) : List.of(), idleTtls());
  }

  @Test
  void keptSessionClosesAtTheRenewalThatForbidsIt() {
    idleFor(MINUTE, TTL);
    world.cluster.allowsIdling = false;
    world.run(TTL / 2);
    assertEquals(List.of(), idleTtls());
  }

  @Test
  void unansweredReleaseEndsItsSessionAsEarlyAsEver() {
    Grant grant = world.hold("a", TTL);
    world.stalls = Request::hasRelease;
    world.release(grant);
    world.run(MINUTE + TTL);
    assertFalse(world.cluster.holds.containsKey(grant.token));
  }

  @Test
  void droppedClientKeepsItsHoldsButNoIdleSession() {
    Grant grant = world.hold("a", HOUR);
    idleFor(MINUTE, TTL);
    world.engine.onDropped();
    world.run(SECOND);
    assertEquals(List.of(), idleTtls());
    assertTrue(world.isHeld(grant));
  }

  @Test
  void closedClientClosesItAtOnce() {
    idleFor(MINUTE, TTL);
    world.engine.close();
    world.run(SECOND);
    assertEquals(List.of(), idleTtls());
    assertTrue(world.engine.isFinished());
  }

  @Test
  void unnoticedExpiryCostsNoError() {
    idleFor(MINUTE, TTL);
    world.miss(2 * TTL);
    requireLastingHold(TTL);
  }

  @Test
  void pauseOfTheProcessCostsNoError() {
    idleFor(MINUTE, TTL);
    world.freeze(2 * TTL);
    requireLastingHold(TTL);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void revocationCostsNoError(boolean noticed) {
    ModelCluster.Lease idle = idleFor(MINUTE, HOUR);
    world.withheld = frame -> !noticed && frame.getNoticesCount() > 0;
    world.cluster.revokeSession(idle);
    world.run(SECOND);
    requireLastingHold(HOUR);
    assertTrue(idle.ended);
  }

  /** Some of these outages end just before the lease does, and some after it. */
  @ParameterizedTest
  @ValueSource(ints = {5, 15, 20, 22, 24, 26, 28, 30, 100})
  void outageCostsNoError(int seconds) {
    idleFor(MINUTE, TTL);
    world.partitioned = true;
    world.breakConnections();
    world.run(seconds * SECOND);
    world.partitioned = false;
    requireLastingHold(TTL);
  }

  @ParameterizedTest
  @CsvSource({"false, false", "false, true", "true, false", "true, true"})
  void nextAcquireHasTheNameOfANewToken(boolean inOutage, boolean earlierTokenIsRevoked) {
    long earlier = idleFor(MINUTE, HOUR).id;
    List<String> acquiredWith = new ArrayList<>();
    world.denial =
        (dial, request) -> {
          String token = dial.credentials.token();
          if (request.hasAcquire()) {
            acquiredWith.add(token);
          }
          boolean foreign = token.equals("second") && request.getSession() == earlier;
          return Optional.of(Answer.newBuilder().setReason(Reason.REASON_DENIED).setIndex(1))
              .filter(denied -> foreign);
        };
    world.refusal =
        dial ->
            Optional.of(new Disconnect(Disconnect.Kind.UNAUTHENTICATED, "revoked"))
                .filter(why -> earlierTokenIsRevoked && dial.credentials.token().equals("first"));
    if (inOutage) {
      world.partitioned = true;
      world.breakConnections();
    }
    world.engine.router.credentialsChanged(new Credentials("second", null));
    world.run(SECOND);
    var call = world.acquire(Acquire.newBuilder().setLock("a"), HOUR, FOREVER);
    world.partitioned = false;
    Grant grant = world.await(call).orElseThrow();
    world.run(TTL);
    assertTrue(world.isHeld(grant));
    assertEquals(List.of("second"), acquiredWith);
    assertEquals(
        List.of("second"),
        world.connections.stream().map(dial -> dial.credentials.token()).toList());
  }

  @Test
  void sessionStaysAgainUnderTheNewToken() {
    idleFor(MINUTE, TTL);
    world.engine.router.credentialsChanged(new Credentials("second", null));
    world.run(SECOND);
    assertEquals(List.of(), idleTtls());
    idleFor(MINUTE, TTL);
    assertFalse(world.opensForAPair(TTL));
  }
}
