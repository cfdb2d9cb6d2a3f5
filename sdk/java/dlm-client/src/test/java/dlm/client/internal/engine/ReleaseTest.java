package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Request;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** When a lock passes on, and what its release reports, after revocations and in outages. */
class ReleaseTest {
  private static final long TTL = 30 * SECOND;

  private enum Revoked {
    LOCK(Loss.Cause.LOCK_REVOKED),
    SESSION(Loss.Cause.SESSION_REVOKED);

    final Loss.Cause cause;

    Revoked(Loss.Cause cause) {
      this.cause = cause;
    }
  }

  private final Simulation world = new Simulation(1, 1024);
  private final Grant grant = world.hold("a", TTL);

  private void revoke(Revoked what) {
    if (what == Revoked.LOCK) {
      world.cluster.revoke(grant.token);
    } else {
      world.cluster.revokeSession(world.cluster.holds.get(grant.token).owner());
    }
  }

  private boolean isTaken() {
    return world.cluster.holds.containsKey(grant.token);
  }

  private Loss.Cause lossOf(CompletableFuture<Void> release) {
    Throwable failure = assertThrows(CompletionException.class, () -> world.await(release));
    return assertInstanceOf(LockLostException.class, failure.getCause()).loss().cause();
  }

  private void setOutage(boolean on) {
    world.partitioned = on;
    world.leaderless = on;
  }

  @ParameterizedTest
  @EnumSource
  void revokedLockPassesOnAtItsRelease(Revoked what) {
    revoke(what);
    world.run(TTL * 9 / 10);
    assertFalse(world.isHeld(grant));
    assertTrue(isTaken());
    assertEquals(what.cause, lossOf(world.release(grant)));
    world.run(100 * MILLISECOND);
    assertFalse(isTaken());
  }

  @ParameterizedTest
  @EnumSource
  void forgottenReleaseShutsTheClientOutForOneTtl(Revoked what) {
    world.cluster.nearQuota = true; // the client then waits for its own release
    revoke(what);
    world.run(100 * MILLISECOND);
    var next = world.acquire(Acquire.newBuilder().setLock("a"), TTL, FOREVER);
    world.run(TTL * 9 / 10);
    assertFalse(next.isDone());
    world.run(TTL / 4);
    assertTrue(next.getNow(null).isPresent());
  }

  @ParameterizedTest
  @EnumSource
  void answerToTheReleaseShowsAMissedRevocation(Revoked what) {
    world.withheld = frame -> frame.getNoticesCount() > 0;
    revoke(what);
    world.run(SECOND);
    assertTrue(world.isHeld(grant));
    assertEquals(what.cause, lossOf(world.release(grant)));
  }

  @ParameterizedTest
  @EnumSource
  void noticeFailsAReleaseThatGetsNoAnswer(Revoked what) {
    world.stalls = Request::hasRelease;
    revoke(what);
    assertEquals(what.cause, lossOf(world.release(grant)));
  }

  @Test
  void answerToTheReleaseShowsAnExpiryThatTheClockHasMissed() {
    world.miss(2 * TTL);
    assertTrue(world.isHeld(grant));
    assertEquals(Loss.Cause.SESSION_EXPIRED, lossOf(world.release(grant)));
  }

  @Test
  void holdLimitThatPassesAfterTheWorkIsNoLoss() {
    var acquire = Acquire.newBuilder().setLock("b").setHoldLimitNanos(SECOND);
    Grant brief = world.await(world.acquire(acquire, TTL, FOREVER)).orElseThrow();
    world.stalls = Request::hasRelease;
    var release = world.release(brief);
    world.run(2 * SECOND);
    world.deliverStalled();
    world.run(100 * MILLISECOND);
    assertTrue(release.isDone() && !release.isCompletedExceptionally());
  }

  @Test
  void releaseOutlastsAnyOutage() {
    setOutage(true);
    world.await(world.release(grant));
    world.run(100 * TTL);
    setOutage(false);
    world.run(5 * SECOND);
    assertFalse(isTaken());
  }

  @Test
  void closeOfARevokedSessionOutlastsAnyOutage() {
    revoke(Revoked.SESSION);
    world.stalls = Request::hasClose;
    lossOf(world.release(grant));
    setOutage(true);
    world.stalls = request -> false;
    world.run(100 * TTL);
    setOutage(false);
    world.run(10 * SECOND);
    assertFalse(isTaken());
  }

  @Test
  void closedClientGivesUpItsRelease() {
    setOutage(true);
    world.await(world.release(grant));
    world.run(10 * TTL);
    world.engine.close();
    world.run(35 * SECOND);
    assertTrue(world.engine.isFinished());
    assertEquals(Set.of(), world.connections);
  }
}
