package dlm.client;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FeaturesTest extends ServerTestBase {
  @Test
  void exclusiveHoldExcludesItsOwnClientToo() throws Exception {
    Hold first = request.value("ü").acquire();
    assertTaken();
    assertEquals(Optional.empty(), request.tryAcquire());
    assertThrows(NotAcquiredException.class, request.waitAtMost(Duration.ofMillis(20))::acquire);
    assertEquals("ü", rival.lookup(name).holders().get(0).value());
    assertTrue(rival.check(name, first.token()));
    CompletableFuture<Hold> next = request.acquireAsync();
    untilWaiters(1);
    first.close();
    assertFalse(first.isHeld());
    assertThrows(IllegalStateException.class, first::check);
    try (Hold second = next.get()) {
      assertTrue(second.token() > first.token());
    }
  }

  @Test
  void sharedHoldsSemaphoresAndPools() throws Exception {
    try (Hold one = request.shared().acquire();
        Hold two = request.shared().acquire()) {
      assertNotEquals(one.token(), two.token());
      assertTaken();
    }
    try (Hold heavy = dlm.semaphore(name, 3).weight(2).acquire()) {
      assertEquals(List.of(0, 1), heavy.slots());
      assertThrows(InvalidArgumentException.class, rival.semaphore(name, 4)::acquire);
    }
    assertThrows(NotFoundException.class, dlm.pool(name)::acquire);
    server.dlm("pools set " + name + " --size 1");
    try (Hold slot = dlm.pool(name).acquire()) {
      assertEquals(List.of(0), slot.slots());
    }
  }

  @Test
  void severalLocksAreExtendedAndLostTogether() throws Exception {
    List<String> names = List.of("z", name, "a");
    Hold all = dlm.lockAll(names).holdLimit(HOUR).acquire();
    assertEquals(names, List.copyOf(all.tokens().keySet()));
    all.extend();
    server.dlm("revoke a");
    assertEquals(Loss.Cause.LOCK_REVOKED, all.whenLost().get().cause());
    assertTaken();
    assertThrows(LockLostException.class, all::close);
  }

  @Test
  void holdLimitGrowsAndShrinks() throws Exception {
    Hold hold = request.holdLimit(Duration.ofMinutes(5)).acquire();
    hold.extend(HOUR);
    assertTrue(hold.remaining().toMinutes() > 5);
    assertThrows(InvalidArgumentException.class, () -> hold.extend(Duration.ofDays(400)));
    hold.extendAsync(Duration.ofMillis(1));
    assertEquals(Loss.Cause.HOLD_LIMIT, hold.whenLost().get().cause());
    assertThrows(LockLostException.class, hold::close);
  }

  @Test
  void releaseNamesItsOwnMinimum() throws Exception {
    request.holdAtLeast(HOUR).acquire().release(Duration.ZERO);
    request.acquire().release(HOUR);
    assertTaken();
    server.dlm("revoke " + name);
    request.holdAtLeast(HOUR).acquire().close();
    assertTrue(rival.lookup(name).holders().get(0).kept());
    server.dlm("revoke " + name);
  }

  @Test
  void keepWhenLostOutlastsAnOutage() throws Exception {
    Hold hold = request.ttl(Duration.ofSeconds(2)).holdAtLeast(HOUR).keepWhenLost().acquire();
    server.close();
    hold.whenLost().get();
    assertThrows(LockLostException.class, () -> hold.release(Duration.ZERO));
    server.start();
    until(() -> dlm.lookup(name).holders().get(0).kept());
    server.dlm("revoke " + name);
  }

  @Test
  void observerFollowsAnElection() throws Exception {
    LeaderObserver observer = rival.observe(name, HOUR);
    assertEquals(Optional.empty(), observer.next());
    observer.nextAsync().cancel(true);
    CompletableFuture<Optional<Leader>> next = observer.nextAsync();
    try (Hold hold = dlm.lead(name, "here").acquire()) {
      assertEquals(Optional.of(new Leader(hold.token(), "here", "client")), next.get());
    }
    assertEquals(Optional.empty(), observer.next());
  }

  @Test
  void appendsKeepTheirOrderAndPrecedeTheRelease() throws Exception {
    byte[] content = new byte[700_000];
    new Random(1).nextBytes(content);
    Map<Long, CompletableFuture<Long>> offsets = new HashMap<>();
    try (Hold hold = request.acquire()) {
      for (int at = 0; at < content.length; at += 1000) {
        offsets.put((long) at, hold.appendAsync(name, Arrays.copyOfRange(content, at, at + 1000)));
      }
    }
    offsets.forEach((expected, actual) -> assertEquals(expected, actual.join()));
    assertEquals(List.of(new StoredFile(name, name, content.length)), rival.files(name));
    assertArrayEquals(content, rival.read(name).readAllBytes());

    try (InputStream begun = rival.read(name);
        Hold hold = request.acquire()) {
      hold.delete(name);
      hold.append(name, content);
      assertInstanceOf(
          NotFoundException.class, assertThrows(IOException.class, begun::readAllBytes).getCause());
    }
  }

  @Test
  void moreWaitersThanAWindowLeaveOtherLocksUsable() throws Exception {
    Hold blocker = rival.lock(name).acquire();
    var waiters =
        Stream.generate(() -> request.shared().acquireAsync().thenCompose(Hold::releaseAsync))
            .limit(1500)
            .toList();
    untilWaiters(waiters.size());
    dlm.lock("free").ttl(HOUR).acquire().close();
    blocker.close();
    waiters.forEach(CompletableFuture::join);
  }

  @Test
  void onlyADefaultLabelIsShortenedToTheLimit() throws Exception {
    server.dlm("limits set text-bytes 11");
    try (Dlm unnamed = server.client().build();
        Dlm named = server.client().label("a label that is too long").build();
        Hold hold = unnamed.lock(name).acquire()) {
      assertTrue(
          dlm.lookup(hold.name())
              .holders()
              .get(0)
              .label()
              .endsWith("pid " + ProcessHandle.current().pid()));
      assertThrows(InvalidArgumentException.class, named.lock(name)::tryAcquire);
    } finally {
      server.dlm("limits set text-bytes 256");
    }
  }

  @Test
  void badInputCostsNoOtherLock() throws Exception {
    try (Hold hold = request.acquire()) {
      for (String bad :
          List.of("", "line\n", "a/../b", "\ud800", "x".repeat(256), "x".repeat(5 << 20))) {
        assertThrows(InvalidArgumentException.class, () -> dlm.lock(bad).ttl(HOUR).acquire());
      }
      assertThrows(InvalidArgumentException.class, request.ttl(Duration.ofMillis(1))::acquire);
      assertThrows(InvalidArgumentException.class, () -> request.holdLimit(Duration.ZERO));
      assertThrows(InvalidArgumentException.class, () -> hold.append(name, new byte[2 << 20]));
      assertTrue(rival.check(name, hold.token()));
    }
  }

  @Test
  void closeEndsWaitsButKeepsHoldsUntilTheirRelease() throws Exception {
    Hold hold = request.acquire();
    CompletableFuture<Hold> waiter = request.acquireAsync();
    untilWaiters(1);
    CompletableFuture<Void> closing = CompletableFuture.runAsync(dlm::close);
    assertEquals(Loss.Cause.CLIENT_CLOSED, hold.whenLost().get().cause());
    assertInstanceOf(
        LockLostException.class, assertThrows(ExecutionException.class, waiter::get).getCause());
    untilWaiters(0);
    assertTaken();
    assertThrows(LockLostException.class, hold::close);
    closing.get();
    assertThrows(LockLostException.class, request::acquire);

    rival.close();
    until(() ->
        Thread.getAllStackTraces().keySet().stream()
            .noneMatch(thread -> thread.getName().startsWith("dlm-")));
    connect();
  }
}
