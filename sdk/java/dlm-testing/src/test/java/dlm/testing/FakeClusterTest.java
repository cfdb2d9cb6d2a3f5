package dlm.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.client.NotFoundException;
import dlm.client.UnavailableException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** What the conformance scenarios for fakes leave out. */
class FakeClusterTest {
  static final Duration HOUR = Duration.ofHours(1);

  final FakeCluster fake = new FakeCluster(8);
  final Dlm app = fake.client("app");
  final Dlm rival = fake.client("rival");

  @AfterEach
  void close() {
    fake.close();
  }

  @Test
  void eachMethodSeesEarlierCallsAndHasTakenEffectWhenItReturns() throws Exception {
    Hold bystander = app.lock("other").acquire();
    for (int i = 0; i < 50; i++) {
      Hold hold = app.lock("job").holdAtLeast(HOUR).acquire();
      try (Dlm newcomer = fake.client("new")) {
        var waiter = newcomer.lock("job").acquireAsync();
        assertEquals(List.of("new"), fake.waiters("job"));
        fake.lose("job");
        assertEquals(Loss.Cause.SESSION_EXPIRED, hold.loss().orElseThrow().cause());
        assertThrows(LockLostException.class, hold::close);
        assertEquals(List.of("new"), fake.holders("job"));
        waiter.get().close();
      }
    }
    assertTrue(bystander.isHeld());
  }

  @Test
  void aLeaseOutlastsAPause() throws Exception {
    Hold hold = app.lock("job").ttl(Duration.ofSeconds(1)).stopEarly().acquire();
    assertTrue(hold.remaining().compareTo(HOUR) > 0);
  }

  @Test
  void onlyALossStartsTheLockDelay() throws Exception {
    app.lock("job").lockDelay(HOUR).acquire().close();
    app.lock("job").lockDelay(Duration.ofMillis(20)).tryAcquire().orElseThrow();
    fake.lose("job");
    Hold hold = app.lock("job").lockDelay(HOUR).acquire();
    fake.revoke("job", "maintenance");
    assertTrue(
        assertThrows(LockLostException.class, hold::close).getMessage().contains("maintenance"));
    assertEquals(List.of(), fake.holders("job"));
    assertEquals(Optional.empty(), rival.lock("job").tryAcquire());
  }

  @Test
  void aCancelledWaiterLetsTheNextOneIn() throws Exception {
    app.lock("job").shared().acquire();
    var writer = app.lock("job").acquireAsync();
    assertEquals(List.of("app"), fake.waiters("job"));
    rival.lock("job").shared().acquireAsync();
    assertEquals(List.of("app", "rival"), fake.waiters("job"));
    writer.cancel(false);
    assertEquals(List.of("app", "rival"), fake.holders("job"));
  }

  @Test
  void aSemaphoreCanCountBytes() throws Exception {
    var memory = app.semaphore("memory", Integer.MAX_VALUE);
    memory.weight(Integer.MAX_VALUE - 1).acquire();
    assertEquals(Optional.empty(), memory.weight(2).tryAcquire());
    assertEquals(List.of(Integer.MAX_VALUE - 1), memory.acquire().slots());
  }

  @Test
  void countsTheWaitersThatAPoolRejects() {
    fake.setPool("gpus", 0);
    app.pool("gpus").weight(3).acquireAsync();
    rival.pool("gpus").acquireAsync();
    assertEquals(1, fake.setPool("gpus", 2));
    assertEquals(List.of("rival"), fake.holders("gpus"));
    assertThrows(InvalidArgumentException.class, () -> fake.removePool("gpus"));
  }

  @Test
  void anOutageFailsCallsAndKeepsHolds() throws Exception {
    Hold hold = app.lock("job").acquire();
    var waiter = rival.lock("job").acquireAsync();
    var observer = rival.observe("job");
    observer.next();
    var change = observer.nextAsync();

    fake.beginOutage();
    assertInstanceOf(
        UnavailableException.class, assertThrows(ExecutionException.class, waiter::get).getCause());
    assertInstanceOf(
        UnavailableException.class, assertThrows(ExecutionException.class, change::get).getCause());
    assertThrows(UnavailableException.class, () -> fake.client().lock("other").acquire());
    assertThrows(UnavailableException.class, () -> app.lookup("job"));
    assertThrows(UnavailableException.class, () -> hold.append("file", new byte[1]));
    assertThrows(UnavailableException.class, () -> hold.extend(HOUR));
    assertTrue(hold.isHeld());
    hold.close();
    assertEquals(List.of(), fake.holders("job"));

    fake.endOutage();
    assertEquals(0, rival.lock("job").acquire().append("file", new byte[1]));
  }

  @Test
  void reportsMistakes() throws Exception {
    assertThrows(InvalidArgumentException.class, () -> new FakeCluster(0));
    assertThrows(InvalidArgumentException.class, () -> fake.lose("free"));
    assertThrows(InvalidArgumentException.class, () -> fake.revoke("free"));
    assertThrows(InvalidArgumentException.class, () -> fake.setPool("gpus", 1001));
    assertThrows(NotFoundException.class, () -> fake.disableSlot("gpus", 0));
    Hold hold = app.lock("job").acquire();
    hold.append("file", new byte[8]);
    assertThrows(InvalidArgumentException.class, () -> hold.append("file", new byte[9]));
    assertEquals(8, fake.read("file").length);
  }

  @Test
  void closingAClientSignalsItsHoldsAndReleasesNone() throws Exception {
    Hold hold = app.lock("job").acquire();
    app.close();
    assertEquals(Loss.Cause.CLIENT_CLOSED, hold.loss().orElseThrow().cause());
    assertEquals(List.of("app"), fake.holders("job"));
    assertThrows(LockLostException.class, hold::close);
    assertEquals(List.of(), fake.holders("job"));
  }

  @Test
  void closingTheClusterEndsHoldsWaitsAndThreads() throws Exception {
    Hold hold = app.lock("job").holdLimit(HOUR).acquire();
    var waiter = rival.lock("job").acquireAsync();
    fake.close();
    assertFalse(hold.isHeld());
    assertInstanceOf(
        LockLostException.class, assertThrows(ExecutionException.class, waiter::get).getCause());
    assertThrows(IllegalStateException.class, fake::client);
    for (Thread thread : Thread.getAllStackTraces().keySet()) {
      if (thread.getName().startsWith("dlm-")) {
        thread.join();
      }
    }
  }
}
