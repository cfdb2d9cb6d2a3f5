package dlm.shedlock;

import static dlm.client.Server.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.Dlm;
import dlm.client.Hold;
import dlm.client.InvalidArgumentException;
import dlm.client.LockState;
import dlm.client.Server;
import dlm.client.UnavailableException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("servers")
class DlmLockProviderTest {
  static final Duration HOUR = Duration.ofHours(1);
  static final Duration NONE = Duration.ZERO;

  Server server;
  Dlm dlm;
  DlmLockProvider provider;

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    server = new Server(directory, "");
    dlm = server.client().build();
    provider = DlmLockProvider.create(dlm, "app");
  }

  @AfterEach
  void stop() {
    dlm.close();
    server.close();
  }

  static LockConfiguration job(Duration atMost, Duration atLeast) {
    return new LockConfiguration(Instant.now(), "job", atMost, atLeast);
  }

  SimpleLock lock(Duration atMost, Duration atLeast) {
    return provider.lock(job(atMost, atLeast)).orElseThrow();
  }

  void assertTaken() {
    assertEquals(Optional.empty(), provider.lock(job(HOUR, NONE)));
  }

  void untilFree() throws Exception {
    until(() -> dlm.lookup("app/job").holders().isEmpty());
  }

  void assertKept() throws Exception {
    until(() -> dlm.lookup("app/job").holders().stream().allMatch(LockState.Holder::kept));
    assertTaken();
  }

  /** A slow machine can only make this time longer. */
  void assertFreeNoSoonerThan(long start, Duration time) throws Exception {
    untilFree();
    assertTrue(System.nanoTime() - start >= time.toNanos() * 0.99);
  }

  @Test
  void excludesUntilUnlockedAndGivesOnlyTheJobItsToken() throws Exception {
    SimpleLock lock = lock(HOUR, NONE);
    assertTaken();
    assertTrue(dlm.check("app/job", provider.hold("job").token()));
    CompletableFuture.runAsync(
            () -> {
              assertThrows(IllegalStateException.class, () -> provider.hold("job"));
              lock.extend(HOUR, NONE).orElseThrow().unlock();
            })
        .get();
    assertThrows(IllegalStateException.class, () -> provider.hold("job"));
    assertThrows(IllegalStateException.class, lock::unlock);
    assertThrows(IllegalStateException.class, () -> lock.extend(HOUR, NONE));
    untilFree();
  }

  @Test
  void worksInAnInterruptedThread() throws Exception {
    Thread.currentThread().interrupt();
    lock(HOUR, NONE).extend(HOUR, NONE).orElseThrow().unlock();
    assertTrue(Thread.interrupted());
    untilFree();
  }

  @Test
  void keepsTheLockForItsMinimum() throws Exception {
    long start = System.nanoTime();
    lock(HOUR, Duration.ofMillis(500)).unlock();
    assertFreeNoSoonerThan(start, Duration.ofMillis(500));
    lock(HOUR, HOUR).unlock();
    assertKept();
  }

  @Test
  void keepsAnEqualMinimumAfterTheClientCountsTheHoldAsLost() throws Exception {
    Duration time = Duration.ofSeconds(2);
    lock(HOUR, NONE).unlock(); // connects
    untilFree();
    long start = System.nanoTime();
    SimpleLock lock = lock(time, time);
    provider.hold("job").whenLost().get();
    lock.unlock();
    assertFreeNoSoonerThan(start, time);
  }

  @Test
  void anExtensionCountsFromNow() throws Exception {
    Duration time = Duration.ofMillis(500);
    SimpleLock lock = lock(HOUR, NONE);
    Thread.sleep(time.toMillis());
    long start = System.nanoTime();
    SimpleLock extended = lock.extend(Duration.ofDays(1), time).orElseThrow();
    extended.unlock();
    assertFreeNoSoonerThan(start, time);
  }

  @Test
  void anExtensionReplacesTheLimit() throws Exception {
    SimpleLock lock = lock(HOUR, NONE);
    assertThrows(InvalidArgumentException.class, () -> lock.extend(Duration.ofDays(400), NONE));
    SimpleLock shortened = lock.extend(Duration.ofMillis(300), NONE).orElse(lock);
    untilFree();
    shortened.unlock();
  }

  @Test
  void anOverrunLeavesTheSuccessorAlone() throws Exception {
    SimpleLock late = lock(NONE, NONE);
    untilFree();
    SimpleLock successor = lock(HOUR, NONE);
    assertEquals(Optional.empty(), late.extend(HOUR, NONE));
    late.unlock();
    assertTrue(dlm.check("app/job", provider.hold("job").token()));
    successor.unlock();
  }

  @Test
  void aJobSeesItsFailedExtension() {
    Runnable task =
        () -> {
          provider.hold("job").whenLost().join();
          LockExtender.extendActiveLock(HOUR, NONE);
        };
    assertThrows(
        LockExtender.LockCanNotBeExtendedException.class,
        () -> new DefaultLockingTaskExecutor(provider).executeWithLock(task, job(NONE, NONE)));
  }

  @Test
  void aJobThatWasCutOffKeepsOthersOutAfterItsEnd(@TempDir Path directory) throws Exception {
    stop();
    server = new Server(directory, "");
    dlm = server.client().build();
    provider = DlmLockProvider.create(dlm, "app", Duration.ofSeconds(3));
    SimpleLock lock = lock(HOUR, NONE);
    server.close();
    provider.hold("job").whenLost().get();
    server.start();
    assertTaken();
    lock.unlock();
    assertKept();
  }

  @Test
  void closingTheClientReleasesNothing() throws Exception {
    SimpleLock lock = lock(HOUR, NONE);
    Hold hold = provider.hold("job");
    dlm.close();
    dlm = server.client().build();
    assertTrue(dlm.check("app/job", hold.token()));
    lock.unlock();
    untilFree();
  }

  @ParameterizedTest
  @CsvSource({"default-ttl 30s, 60", "default-ttl 3h, 180", "max-ttl 25m, 25"})
  void createRespectsTheLimitsOfTheCluster(String limit, long ttlMinutes) throws Exception {
    server.dlm("limits set " + limit);
    provider = DlmLockProvider.create(dlm, "app");
    SimpleLock lock = lock(Duration.ofHours(12), NONE);
    long lease = provider.hold("job").remaining().toMinutes();
    assertTrue(lease > ttlMinutes / 2 && lease < ttlMinutes, lease + " minutes");
    lock.unlock();
  }

  @Test
  void anExtensionWaitsBeyondRetryFor() throws Exception {
    dlm.close();
    dlm = server.client().retryFor(Duration.ofMillis(300)).build();
    provider = DlmLockProvider.create(dlm, "app");
    SimpleLock lock = lockDespiteTimeouts();
    Hold hold = provider.hold("job");
    server.close();
    var extension = CompletableFuture.supplyAsync(() -> lock.extend(HOUR, NONE));
    for (int i = 0; i < 2; i++) {
      assertThrows(UnavailableException.class, hold::extend); // takes retryFor
    }
    server.start();
    extension.get().orElseThrow().unlock();
    lockDespiteTimeouts().unlock();
  }

  /** A slow machine may exceed a short retryFor. */
  private SimpleLock lockDespiteTimeouts() {
    Optional<SimpleLock> lock = Optional.empty();
    while (lock.isEmpty() && !Thread.currentThread().isInterrupted()) {
      try {
        lock = provider.lock(job(HOUR, NONE));
      } catch (UnavailableException e) {
        // Try again.
      }
    }
    return lock.orElseThrow();
  }

  @Test
  void anOutageIsAnError() {
    server.close();
    try (Dlm impatient = server.client().retryFor(Duration.ofMillis(100)).build()) {
      assertThrows(
          UnavailableException.class,
          () -> DlmLockProvider.create(impatient, "app").lock(job(HOUR, NONE)));
    }
  }
}
