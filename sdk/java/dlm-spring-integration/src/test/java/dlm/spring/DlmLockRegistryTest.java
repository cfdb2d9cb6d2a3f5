package dlm.spring;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.Server;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.LockRegistry;

@Tag("servers")
class DlmLockRegistryTest {
  Server server;
  Dlm dlm;
  DlmLockRegistry registry;

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    server = new Server(directory, "");
    dlm = server.client().build();
    registry = new DlmLockRegistry(dlm, "app", Duration.ofHours(1));
  }

  @AfterEach
  void stop() {
    dlm.close();
    server.close();
  }

  @Test
  void springCanReflectOnItInBothVersions() {
    boolean generic = LockRegistry.class.getTypeParameters().length > 0;
    assertEquals(Integer.getInteger("springIntegration", 6), generic ? 7 : 6);
    assertEquals(LockRegistry.class, DlmLockRegistry.class.getGenericInterfaces()[0]);
  }

  @Test
  void reentersAndExcludesOtherThreads() throws Exception {
    registry.executeLocked(
        "a",
        () -> {
          assertEquals(
              2, (int) registry.executeLocked("a", () -> registry.obtain("a").getHoldCount()));
          assertTrue(dlm.check("app/a", registry.obtain("a").hold().token()));
          CompletableFuture.runAsync(
                  () -> {
                    assertThrows(
                        TimeoutException.class,
                        () -> registry.executeLocked("a", Duration.ZERO, () -> {}));
                    assertThrows(
                        TimeoutException.class,
                        () -> registry.executeLocked("a", Duration.ZERO, () -> 1));
                    assertThrows(IllegalMonitorStateException.class, registry.obtain("a")::unlock);
                  })
              .get();
        });
    until(() -> dlm.lookup("app/a").holders().isEmpty());
  }

  @Test
  void keyInsideALockAllHasItsOwnTokenAndSparesTheOuterHold() throws Exception {
    FencedLock outer = dlm.lockAll(List.of("app/a", "app/b")).asLock();
    outer.lock();
    long token = registry.executeLocked("b", () -> registry.obtain("b").hold().token());
    assertTrue(dlm.check("app/b", token));
    assertTrue(outer.isHeldByCurrentThread());

    registry.obtain("b").lock();
    outer.unlock();
    assertTrue(dlm.check("app/b", token));
    registry.obtain("b").unlock();
    until(() -> dlm.lookup("app/a").holders().isEmpty());
  }

  @Test
  void unlockSparesAReadLockThatWasTakenInside() throws Exception {
    FencedLock reader = dlm.lock("app/a").shared().asLock();
    registry.executeLocked("a", () -> reader.lock());
    assertTrue(dlm.check("app/a", reader.hold().token()));
    reader.unlock();
    until(() -> dlm.lookup("app/a").holders().isEmpty());
  }

  @Test
  void distinctKeysAreDistinctLocks() {
    String tooLong = "é".repeat(126);
    String hashed = new LockNames("app").of(tooLong).substring("app/".length());
    List<FencedLock> locks = new ArrayList<>();
    for (String key :
        List.of(
            "",
            ".",
            "..",
            "%2E.",
            "../a",
            "a/b",
            "a%2Fb",
            "Aa",
            "BB",
            "\n",
            "\u0085",
            "?",
            "$1\\",
            "\ud800",
            "\udc00",
            "\ud800\udc00",
            "\ud800\udc01",
            "x".repeat(251),
            "x".repeat(252),
            tooLong,
            hashed,
            tooLong + "?",
            tooLong + "\ud800")) {
      locks.add(registry.obtain(key));
    }
    locks.add(new DlmLockRegistry(dlm, "app/a").obtain("b"));
    for (FencedLock lock : locks) {
      lock.lock();
      assertEquals(1, lock.getHoldCount(), lock.toString());
    }
    locks.forEach(FencedLock::unlock);
  }

  @Test
  void namesNeverChange() {
    LockNames names = new LockNames("app");
    assertEquals("app/größe 1.0%2F%25%0A%uD800", names.of("größe 1.0/%\n\ud800"));
    assertEquals("app/%2E.", names.of(".."));
    assertEquals(
        "app/%sha256-d4e4680fda132078b04db757a09faeee1e9824a84057a627f366d0bd317f01b0",
        names.of("x".repeat(252)));
  }

  @Test
  void refusesBadArguments() {
    assertThrows(IllegalArgumentException.class, () -> registry.obtain(1));
    assertThrows(IllegalArgumentException.class, () -> registry.obtain(null));
    assertThrows(
        IllegalArgumentException.class, () -> new DlmLockRegistry(dlm, "a", Duration.ZERO));
    for (String namespace : List.of("", "a/..", "a\n", "x".repeat(129))) {
      assertThrows(IllegalArgumentException.class, () -> new DlmLockRegistry(dlm, namespace));
    }
  }

  @Test
  void reportsALossAndDoesNotAcquireAgain() throws Exception {
    FencedLock lock = registry.obtain("a");
    lock.lock();
    server.dlm("revoke --all --now app/a");
    lock.hold().whenLost().get();
    assertThrows(LockLostException.class, registry.obtain("a")::tryLock);
    assertEquals(List.of(), dlm.lookup("app/a").holders());
    assertThrows(LockLostException.class, lock::unlock);
    lock.lock();
    lock.unlock();
  }

  @Test
  void unlockDoesNotWaitBeyondTheHold() {
    List<String> calls = new ArrayList<>();
    Object cutOff =
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {FencedLock.class, Hold.class},
            (self, method, arguments) -> {
              calls.add(method.getName());
              return switch (method.getName()) {
                case "getHoldCount" -> 1;
                case "hold" -> self;
                case "remaining" -> Duration.ofMillis(1);
                case "loss" -> Optional.empty();
                case "releaseAsync" -> new CompletableFuture<Void>();
                default -> null;
              };
            });
    new RegistryLock((FencedLock) cutOff, () -> (FencedLock) cutOff, false).unlock();
    calls.retainAll(List.of("releaseAsync", "unlock"));
    assertEquals(List.of("releaseAsync", "unlock"), calls);
  }

  @Test
  void leadershipPassesOnRevocationYieldAndStop() throws Exception {
    try (Contender first = new Contender(registry)) {
      first.expect("granted");
      try (Contender second = new Contender(registry)) {
        untilOneWaits();
        assertFalse(second.initiator.getContext().isLeader());
        server.dlm("revoke app/leader");
        first.expect("revoked");
        second.expect("granted");

        untilOneWaits();
        second.initiator.getContext().yield();
        second.expect("revoked");
        first.expect("granted");

        first.initiator.stop();
        first.expect("revoked");
        second.expect("granted");
      }
    }
    until(() -> dlm.lookup("app/leader").holders().isEmpty());
  }

  @Test
  void aLeaderStepsDownInAnOutageAndReturns() throws Exception {
    try (Contender only = new Contender(new DlmLockRegistry(dlm, "app", Duration.ofSeconds(2)))) {
      only.expect("granted");
      server.close();
      only.expect("revoked");
      server.start();
      only.expect("granted");
    }
  }

  private void untilOneWaits() throws Exception {
    until(() -> dlm.lookup("app/leader").waiters().size() == 1);
  }

  /** Waits for an hour at a time, so that it keeps its place in the queue. */
  private static final class Contender extends DefaultCandidate implements AutoCloseable {
    static final long HOUR_MILLIS = 3_600_000;
    final BlockingQueue<String> events = new LinkedBlockingQueue<>();
    final LockRegistryLeaderInitiator initiator;

    Contender(DlmLockRegistry registry) {
      super(UUID.randomUUID().toString(), "leader");
      initiator = new LockRegistryLeaderInitiator(registry, this);
      initiator.setHeartBeatMillis(HOUR_MILLIS);
      initiator.start();
    }

    @Override
    public void onGranted(Context context) {
      initiator.setHeartBeatMillis(20);
      events.add("granted");
    }

    @Override
    public void onRevoked(Context context) {
      initiator.setHeartBeatMillis(HOUR_MILLIS);
      events.add("revoked");
    }

    void expect(String event) throws InterruptedException {
      assertEquals(event, events.take());
    }

    @Override
    public void close() {
      initiator.destroy();
    }
  }
}
