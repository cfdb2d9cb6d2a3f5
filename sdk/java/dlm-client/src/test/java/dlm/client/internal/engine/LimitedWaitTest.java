package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import dlm.client.UnavailableException;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Answer;
import dlm.v1.Dlm.Reason;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A limited wait ends in time, and calls a lock busy only if the cluster does. */
class LimitedWaitTest {
  private static final long TTL = 30 * SECOND;

  private final Simulation world = new Simulation(1, 16);

  private CompletableFuture<Optional<Grant>> acquire(String lock, long wait) {
    return world.acquire(Acquire.newBuilder().setLock(lock), TTL, wait);
  }

  private void refuseSessions(Answer.Builder refusal) {
    world.denial =
        (dial, request) ->
            request.hasOpen()
                ? Optional.of(refusal.setKey(request.getOpen().getKey()))
                : Optional.empty();
  }

  private void assertUnavailableAfterTheGrace(long waitSeconds) {
    long start = world.localTime();
    var call = acquire("free", waitSeconds * SECOND);
    Throwable failure = assertThrows(CompletionException.class, () -> world.await(call));
    assertInstanceOf(UnavailableException.class, failure.getCause());
    assertEquals((waitSeconds + 5) * SECOND, world.localTime() - start, 20.0 * MILLISECOND);
  }

  @ParameterizedTest
  @CsvSource({"0, false", "0, true", "2, false", "2, true"})
  void outageEndsTheWait(long waitSeconds, boolean hasSession) {
    if (hasSession) {
      world.hold("other", TTL);
    }
    world.partitioned = true;
    assertUnavailableAfterTheGrace(waitSeconds);
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 2})
  void restoredClusterThatRefusesSessionsIsUnavailable(long waitSeconds) {
    world.hold("other", TTL);
    var restored = Simulation.HELLO.toBuilder().setClusterId(ByteString.copyFromUtf8("B")).build();
    world.greeting = dial -> restored;
    refuseSessions(Answer.newBuilder().setReason(Reason.REASON_OVERLOADED));
    world.breakConnections();
    assertUnavailableAfterTheGrace(waitSeconds);
  }

  @ParameterizedTest
  @CsvSource({"0, REASON_LIMIT, 1", "2, REASON_LIMIT, 1", "0, REASON_OVERLOADED, 0"})
  void waitersInAllSessionsDoNotFailATry(long waitSeconds, Reason reason, long index) {
    world.hold("taken", TTL);
    refuseSessions(Answer.newBuilder().setReason(reason).setIndex(index));
    for (int i = 0; i < 40; i++) {
      acquire("taken", FOREVER);
    }
    world.run(SECOND);
    long start = world.localTime();
    var free = acquire("free", waitSeconds * SECOND);
    var alsoFree = acquire("also free", waitSeconds * SECOND);
    var taken = acquire("taken", waitSeconds * SECOND);
    assertTrue(world.await(free).isPresent());
    assertTrue(world.await(alsoFree).isPresent());
    assertEquals(Optional.empty(), world.await(taken));
    assertTrue(world.localTime() - start < waitSeconds * SECOND + 200 * MILLISECOND);
  }
}
