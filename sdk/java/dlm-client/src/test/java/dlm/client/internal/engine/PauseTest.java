package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import dlm.client.Loss;
import dlm.client.UnavailableException;
import dlm.v1.Dlm.Acquire;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A pause of the process counts against its leases, but not against the servers. */
class PauseTest {
  private static final long TTL = 30 * SECOND;
  private static final long PAUSE = 100 * SECOND;

  private final Simulation world = new Simulation(1, 1024);

  @ParameterizedTest
  @ValueSource(longs = {0, SECOND, FOREVER})
  void acquireOutlastsAPauseThatEndsItsSession(long wait) {
    Grant earlier = world.hold("a", TTL);
    var call = world.acquire(Acquire.newBuilder().setLock("b"), TTL, wait);
    world.freeze(PAUSE);
    assertEquals(Loss.Cause.LEASE_EXPIRED, earlier.lost.getNow(null).cause());
    assertTrue(world.isHeld(world.await(call).orElseThrow()));
  }

  @Test
  void callsOfAHoldOutlastAPause() {
    Grant grant = world.hold("a", 10 * PAUSE);
    CompletableFuture<Long> write = new CompletableFuture<>();
    CompletableFuture<Void> extension = new CompletableFuture<>();
    grant.write("a", "file", ByteString.copyFromUtf8("x"), write);
    grant.extend(10 * PAUSE, extension);
    world.freeze(PAUSE);
    world.await(extension);
    assertEquals(0, world.await(write));
  }

  @Test
  void outageIsStillReported() {
    world.partitioned = true;
    var call = world.acquire(Acquire.newBuilder().setLock("a"), TTL, 0);
    world.freeze(PAUSE);
    world.run(6 * SECOND);
    Throwable failure = assertThrows(CompletionException.class, () -> call.getNow(null));
    assertInstanceOf(UnavailableException.class, failure.getCause());
  }
}
