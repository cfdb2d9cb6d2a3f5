package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import dlm.client.ClusterMismatchException;
import dlm.client.Loss;
import dlm.client.ServerTooOldException;
import dlm.client.UnavailableException;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Hello;
import dlm.v1.Dlm.Reason;
import dlm.v1.Dlm.Request;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Situations that drawn programs do not reach or do not judge. */
class EngineTest {
  private static final long TTL = 30 * SECOND;
  private static final Hello OTHER_CLUSTER =
      Simulation.HELLO.toBuilder().setClusterId(ByteString.copyFromUtf8("B")).build();

  private final Simulation world = new Simulation(1, 1024);

  private Throwable failureOfAcquire() {
    return assertThrows(CompletionException.class, () -> world.hold("a", TTL)).getCause();
  }

  private static Hello helloOfFormat(long version) {
    return Simulation.HELLO.toBuilder().setBatchVersion(version).build();
  }

  @Test
  void oldClusterIsRefusedUntilItIsUpgraded() {
    world.greeting = dial -> helloOfFormat(8);
    Throwable refusal = assertInstanceOf(ServerTooOldException.class, failureOfAcquire());
    assertTrue(refusal.getMessage().contains("log format is below 9; upgrade all members"));
    assertEquals(2, world.sent.size());
    assertTrue(world.sent.get(0).hasOpen() && world.sent.get(1).hasClose());

    world.announce(helloOfFormat(9));
    assertTrue(world.isHeld(world.hold("a", TTL)));
  }

  @Test
  void idleClusterThatSwitchesItsFormatWithTheOpenIsNotRefused() {
    world.greeting = dial -> helloOfFormat(8);
    world.stalls = Request::hasClose;
    var result = world.acquire(Acquire.newBuilder().setLock("a"), TTL, FOREVER);
    world.run(SECOND / 10);
    assertTrue(world.sent.stream().anyMatch(Request::hasClose));

    world.announce(Simulation.HELLO);
    world.run(SECOND / 100);
    world.stalls = request -> false;
    world.deliverStalled();
    assertTrue(world.isHeld(world.await(result).orElseThrow()));
  }

  @Test
  void addressesOfTwoClustersGetNoRequest() {
    world.greeting =
        dial -> dial.endpoint.server().equals("c:1") ? OTHER_CLUSTER : Simulation.HELLO;
    assertInstanceOf(ClusterMismatchException.class, failureOfAcquire());
    assertInstanceOf(ClusterMismatchException.class, failureOfAcquire());
    assertEquals(List.of(), world.sent);
  }

  @Test
  void outageEndsACallAndKeepsFewConnections() {
    world.partitioned = true;
    assertInstanceOf(UnavailableException.class, failureOfAcquire());
    assertTrue(world.connections.size() <= 9);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void restoreOrRollbackEndsHolds(boolean restored) {
    Grant grant = world.hold("a", TTL);
    if (restored) {
      world.greeting = dial -> OTHER_CLUSTER;
    } else {
      world.cluster.holds.clear();
    }
    world.breakConnections();
    assertEquals(Loss.Cause.SESSION_ENDED, world.await(grant.lost).cause());
  }

  @Test
  void revocationThatOvertakesItsGrantCounts() {
    world.withheld =
        frame -> frame.getAnswersList().stream().anyMatch(answer -> answer.getToken() != 0);
    var call = world.acquire(Acquire.newBuilder().setLock("a"), TTL, FOREVER);
    world.run(SECOND);
    long revoked = world.cluster.holds.keySet().iterator().next();
    world.cluster.revoke(revoked);
    world.run(TTL / 2);
    world.withheld = frame -> false;
    assertTrue(world.await(call).orElseThrow().token > revoked);
  }

  @Test
  void longWaitDoesNotShortenAHoldLimit() {
    Grant first = world.hold("a", TTL);
    var next =
        world.acquire(Acquire.newBuilder().setLock("a").setHoldLimitNanos(SECOND), TTL, FOREVER);
    world.run(3 * TTL);
    world.release(first);
    assertTrue(world.await(next).orElseThrow().end() - world.localTime() > 800 * MILLISECOND);
  }

  /** The lease counts from the first send of the Open, so the outage uses it up. */
  @ParameterizedTest
  @ValueSource(ints = {40, 60, 80, 98, 120})
  void slowOpenLeavesTimeForARenewal(int percentOfTtl) {
    long ttl = 10 * SECOND;
    world.leaderless = true;
    world.stalls = request -> true;
    var call = world.acquire(Acquire.newBuilder().setLock("a"), ttl, FOREVER);
    world.run(ttl * percentOfTtl / 100);
    world.leaderless = false;
    world.stalls = Request::hasKeepAlive;
    world.deliverStalled();
    Grant grant = world.await(call).orElseThrow();
    world.run(ttl / 4);
    assertTrue(world.isHeld(grant));
  }

  @Test
  void sessionThatAnOverloadedServerAdmitsLateIsKept() {
    long ttl = 10 * SECOND;
    long admission = world.localTime() + ttl * 6 / 10;
    world.denial =
        (dial, request) -> {
          if (!request.hasOpen() || world.localTime() >= admission) {
            return Optional.empty();
          }
          var refusal = Answer.newBuilder().setReason(Reason.REASON_OVERLOADED);
          return Optional.of(refusal.setKey(request.getOpen().getKey()));
        };
    var call = world.acquire(Acquire.newBuilder().setLock("a"), ttl, FOREVER);
    Grant grant = world.await(call).orElseThrow();
    world.run(ttl);
    assertTrue(world.isHeld(grant));
    assertTrue(world.sent.stream().noneMatch(Request::hasClose));
  }

  @Test
  void slownessCausesLittleMoreWork() {
    Grant anchor = world.hold("anchor", TTL);
    world.latency = SECOND;
    for (int pair = 0; pair < 20; pair++) {
      world.await(world.release(world.hold("a", TTL)));
    }
    assertTrue(world.isHeld(anchor));
    assertTrue(world.sent.stream().filter(Request::hasAcquire).count() <= 23);
    assertTrue(world.dials <= 10);
  }

  @Test
  void overlappingCallsBesideWaitersShareOneListOfThem() {
    Simulation small = new Simulation(1, 64);
    small.hold("taken", TTL);
    for (int i = 0; i < 30; i++) {
      small.acquire(Acquire.newBuilder().setLock("taken"), TTL, FOREVER);
    }
    for (int round = 0; round < 50; round++) {
      small.acquire(Acquire.newBuilder().setLock("taken"), TTL, 0);
      var free = small.acquire(Acquire.newBuilder().setLock("free"), TTL, 0);
      small.release(small.await(free).orElseThrow());
    }
    var listing = small.sent.stream().filter(request -> request.getAwaitedCount() > 0).toList();
    Set<List<Long>> built = Collections.newSetFromMap(new IdentityHashMap<>());
    listing.forEach(request -> built.add(request.getAwaitedList()));
    assertTrue(listing.size() > 100);
    assertEquals(1, built.size());
  }

  /** Redisson 7272. */
  @Test
  void renewalsEndAfterTheRelease() {
    world.await(world.release(world.hold("a", TTL)));
    world.run(12 * TTL); // the session idles for five minutes
    world.sent.clear();
    world.run(2 * TTL);
    assertEquals(List.of(), world.sent);
    assertEquals(1, world.connections.size());
  }

  /** Curator 727. */
  @Test
  void holderLearnsOfItsExpiryWithoutAnyMessage() {
    Grant grant = world.hold("a", TTL);
    world.partitioned = true;
    assertEquals(Loss.Cause.LEASE_EXPIRED, world.await(grant.lost).cause());
    assertTrue(world.cluster.holds.containsKey(grant.token));
  }

  @Test
  void closedClientRenewsUntilTheRelease() {
    Grant grant = world.hold("a", TTL);
    world.engine.close();
    world.run(5 * TTL);
    assertTrue(world.cluster.holds.containsKey(grant.token));
  }

  @Test
  void refusedTokenFallsBackToTheEarlierOne() {
    Grant grant = world.hold("a", TTL);
    world.refusal =
        dial ->
            Optional.of(new Disconnect(Disconnect.Kind.UNAUTHENTICATED, "unknown"))
                .filter(why -> dial.credentials.token().equals("second"));
    world.engine.router.credentialsChanged(new Credentials("second", null));
    world.breakConnections();
    world.run(3 * TTL);
    assertTrue(world.isHeld(grant));
  }

  @Test
  void denialUnderAnEarlierNameSaysWhatToDo() {
    Grant grant = world.hold("leader", TTL);
    long session = world.cluster.holds.get(grant.token).owner().id;
    world.denial =
        (dial, request) -> {
          Answer.Builder denied = Answer.newBuilder().setReason(Reason.REASON_DENIED).setIndex(1);
          return dial.credentials.token().equals("first")
              ? Optional.of(denied.setSessionDeadline(1)).filter(d -> request.hasAcquire())
              : Optional.of(denied).filter(d -> request.getSession() == session);
        };
    world.engine.router.credentialsChanged(new Credentials("second", null));
    world.run(2 * TTL);
    assertTrue(failureOfAcquire().getMessage().contains("release them, or restart"));
    assertTrue(world.isHeld(grant));
    assertEquals(1, world.connections.size());
    world.await(world.release(grant));
    assertTrue(world.isHeld(world.hold("a", TTL)));
  }

  @ParameterizedTest
  @CsvSource({"41, false", "42, true", "'', true"})
  void onlyItsOwnClustersMarkEndsASession(String cluster, boolean held) {
    Grant grant = world.hold("a", TTL);
    world.refusal =
        dial ->
            Optional.of(new Disconnect(Disconnect.Kind.UNAUTHENTICATED, "expired", true, cluster));
    world.breakConnections();
    world.run(TTL / 2);
    assertEquals(held, world.isHeld(grant));
  }
}
