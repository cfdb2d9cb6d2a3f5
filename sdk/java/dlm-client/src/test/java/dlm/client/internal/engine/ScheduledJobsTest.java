package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dlm.client.LockLostException;
import dlm.client.Loss;
import dlm.client.UnavailableException;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Ending;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** The calls of dlm-shedlock under ShedLock's KeepAliveLockProvider, in outages and shutdowns. */
class ScheduledJobsTest {
  private static final long MINUTE = 60 * SECOND;
  private static final long HOUR = 60 * MINUTE;

  private Simulation world = new Simulation(1, 1024);

  // In the client's time, which decides about a loss.
  private long outageStart;
  private long outageEnd;
  private boolean serversDown;

  private final class Job {
    final long limit;
    final Grant grant;
    final long end;
    long nextExtension;

    Job(String name, long limit, long ttl, long duration) {
      this.limit = limit;
      grant = world.await(tryLock(name, limit, ttl)).orElseThrow();
      end = world.localTime() + duration;
      nextExtension = world.localTime() + limit / 2;
    }

    long due() {
      return Math.min(end, nextExtension);
    }
  }

  static LongStream seeds() {
    return LongStream.range(0, Long.getLong("jobSeeds", 100));
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void jobsSurviveAnOutageOfAThirdOfTheirLimit(long seed) {
    SplittableRandom random = new SplittableRandom(seed);
    long retryFor = random.nextBoolean() ? 30 * SECOND : random.nextLong(SECOND, 5 * SECOND);
    world = new Simulation(seed, 1024, retryFor);
    world.latency = random.nextLong(75 * MILLISECOND);
    world.cluster.defaultTtl = 7 * SECOND;
    Job slow = new Job("slow", 2 * MINUTE, 2 * MINUTE, random.nextLong(3 * MINUTE));
    long limit = random.nextBoolean() ? 30 * SECOND : random.nextLong(30 * SECOND, 2 * MINUTE);
    long ttl = limit == 30 * SECOND ? limit : 2 * MINUTE;
    Job fast = new Job("fast", limit, ttl, random.nextLong(5 * limit));

    // The worst moment is just before an extension.
    long lead = random.nextLong(random.nextBoolean() ? 200 * MILLISECOND : limit / 2);
    outageStart = fast.nextExtension + random.nextInt(4) * limit / 2 - lead;
    outageEnd = outageStart + limit / 3;
    serversDown = random.nextBoolean();
    runInOneThread(slow, fast);
    assertAllFreeAfterTheOutage();
  }

  @ParameterizedTest
  @CsvSource({"19, 20, false", "39, 70, false", "44, 75, true"})
  void theLongestTtlCoversHalfAnHour(long startMinute, long jobMinutes, boolean down) {
    Job job = new Job("job", 90 * MINUTE, HOUR, jobMinutes * MINUTE);
    outageStart = startMinute * MINUTE;
    outageEnd = outageStart + 30 * MINUTE;
    serversDown = down;
    runInOneThread(job);
    assertAllFreeAfterTheOutage();
  }

  @ParameterizedTest
  @CsvSource({"1, false", "1, true", "10, true"})
  void aGrantThatNobodySawIsReleased(long outageMinutes, boolean down) {
    world.withheld = frame -> !world.cluster.holds.isEmpty();
    CompletableFuture<?> call = tryLock("job", HOUR, 2 * MINUTE);
    world.run(SECOND);
    assertFalse(world.cluster.holds.isEmpty());
    outageEnd = world.localTime() + outageMinutes * MINUTE;
    serversDown = down;
    assertInstanceOf(UnavailableException.class, failureOf(call));
    world.withheld = frame -> false;
    assertAllFreeAfterTheOutage();
  }

  @ParameterizedTest
  @CsvSource({"30, 900, 120", "120, 900, 120", "300, 900, 300", "30, 45, 45", "30, 30, 30"})
  void thePreferredTtlIsFittedToTheLimits(long byDefault, long maximum, long expected) {
    world.cluster.defaultTtl = byDefault * SECOND;
    world.cluster.maxTtl = maximum * SECOND;
    for (String name : List.of("a", "b")) {
      assertEquals(expected * SECOND, new Job(name, HOUR, 2 * MINUTE, 0).grant.session.ttl());
    }
    assertEquals(1, world.cluster.sessions.values().stream().filter(each -> !each.ended).count());
  }

  @Test
  void onlyAJobCanExtendAfterTheClose() {
    Job job = new Job("job", 30 * SECOND, 30 * SECOND, 2 * MINUTE);
    Grant revoked = new Job("revoked", HOUR, HOUR, 0).grant;
    Grant plain = world.hold("plain", HOUR);
    world.engine.close();
    world.cluster.revoke(revoked.token);
    world.run(SECOND);
    assertEquals(Loss.Cause.CLIENT_CLOSED, job.grant.lost.join().cause());
    assertInstanceOf(LockLostException.class, failureOf(extend(plain, HOUR)));
    assertInstanceOf(LockLostException.class, failureOf(extend(revoked, HOUR)));

    outageStart = job.nextExtension;
    outageEnd = outageStart + job.limit / 3;
    runInOneThread(job);
    assertInstanceOf(LockLostException.class, failureOf(extend(job.grant, HOUR)));
    world.run(SECOND);
    assertEquals(Ending.getDefaultInstance(), world.cluster.endings.get(job.grant.token));
  }

  private CompletableFuture<Optional<Grant>> tryLock(String name, long limit, long ttl) {
    Acquire acquire =
        Acquire.newBuilder().setLock(name).setHoldLimitNanos(limit).setMinHoldNanos(limit).build();
    CompletableFuture<Optional<Grant>> result = new CompletableFuture<>();
    world.engine.acquire(
        new LockOptions(acquire, new Ttl(ttl, true), false, true), 0, why -> {}, result);
    return result;
  }

  private static CompletableFuture<Void> extend(Grant grant, long limit) {
    CompletableFuture<Void> result = new CompletableFuture<>();
    grant.extend(limit, result);
    return result;
  }

  /** An extension that waits delays those of the other jobs. */
  private void runInOneThread(Job... jobs) {
    List<Job> running = new ArrayList<>(List.of(jobs));
    while (!running.isEmpty()) {
      Job job = running.stream().min(Comparator.comparingLong(Job::due)).orElseThrow();
      runUntil(job.due());
      assertTrue(job.grant.isCurrent(), () -> job.grant.lost.join().message());
      if (world.localTime() >= job.end) {
        world.release(job.grant);
        running.remove(job);
        continue;
      }
      Throwable failure = failureOf(extend(job.grant, job.limit));
      if (failure == null) {
        job.nextExtension += job.limit / 2;
      } else {
        assertInstanceOf(UnavailableException.class, failure, failure.getMessage());
        runUntil(world.localTime() + 100 * MILLISECOND);
      }
    }
  }

  /** A real cluster would keep an orphan for its minimum hold time. */
  private void assertAllFreeAfterTheOutage() {
    runUntil(Math.max(outageEnd, world.localTime()) + 10 * SECOND);
    assertEquals(0, world.cluster.holds.size());
    assertEquals(List.of(), world.cluster.orphans);
    world.cluster.endings.values().forEach(ending -> assertEquals(0, ending.getKeepNanos()));
  }

  private Throwable failureOf(CompletableFuture<?> call) {
    while (!call.isDone()) {
      step();
    }
    return call.handle((result, failure) -> failure).join();
  }

  private void runUntil(long time) {
    while (world.localTime() < time) {
      step();
    }
  }

  private void step() {
    world.partitioned = world.localTime() >= outageStart && world.localTime() < outageEnd;
    world.leaderless = world.partitioned && serversDown;
    if (world.leaderless) {
      world.breakConnections();
    }
    world.run(MILLISECOND);
  }
}
