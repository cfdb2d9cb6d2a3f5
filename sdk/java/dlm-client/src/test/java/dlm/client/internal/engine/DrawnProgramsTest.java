package dlm.client.internal.engine;

import static dlm.client.internal.engine.Nanos.FOREVER;
import static dlm.client.internal.engine.Nanos.MILLISECOND;
import static dlm.client.internal.engine.Nanos.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import dlm.v1.Dlm.Acquire;
import dlm.v1.Dlm.Ending;
import dlm.v1.Dlm.Request;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/**
 * Drawn calls under lost, repeated, late and refused messages. {@code -Dseeds=7-7} repeats a seed.
 */
class DrawnProgramsTest {
  @Test
  void guaranteesHold() {
    String[] range = System.getProperty("seeds", "1-150").split("-");
    for (long seed = Long.parseLong(range[0]); seed <= Long.parseLong(range[1]); seed++) {
      try {
        new Program(seed).run();
      } catch (AssertionError | RuntimeException e) {
        throw new AssertionError("-Dseeds=" + seed + "-" + seed + ": " + e, e);
      }
    }
  }

  @Test
  void sameSeedSendsSameRequests() {
    assertEquals(new Program(1).run(), new Program(1).run());
  }

  private static final class Program {
    private static final long SHORT_TTL = 4 * SECOND;
    private static final long LONG_TTL = 3600 * SECOND;

    private record Write(Grant grant, String line, CompletableFuture<Long> offset) {}

    private final Simulation world;
    private final Random random;
    private final List<CompletableFuture<?>> calls = new ArrayList<>();
    private final List<CompletableFuture<?>> acquires = new ArrayList<>();
    private final List<Grant> inUse = new ArrayList<>();
    private final Set<Grant> seenLost = new HashSet<>();
    private final List<Grant> released = new ArrayList<>();
    private final List<Write> writes = new ArrayList<>();
    private final Changes changes = new Changes();

    Program(long seed) {
      long retryFor = seed % 2 == 0 ? SECOND : 30 * SECOND;
      world = new Simulation(seed, List.of(4, 16, 1024).get((int) (seed % 3)), retryFor);
      random = world.random;
      world.cluster.nearQuota = seed % 5 == 0;
      world.invariant = this::checkLeases;
    }

    List<Request> run() {
      Grant anchor = world.hold("anchor", LONG_TTL); // the end of its session would hide orphans
      world.faultRate = List.of(0.0, 0.03, 0.2).get(random.nextInt(3));
      for (int step = 0; step < 150; step++) {
        act();
        world.run(random.nextBoolean() ? 0 : random.nextLong(600 * MILLISECOND));
      }
      heal();
      assertTrue(world.isHeld(anchor), "the faults have cost a lock whose lease outlasts them");
      assertEquals(Set.of(anchor.token), world.cluster.holds.keySet(), "orphaned holds");
      assertEquals(List.of(), world.cluster.waiters, "orphaned waiters");
      checkWrites();
      changes.checkOrder(world.cluster.effects.toString());
      checkEndings();
      checkIdleSessions();
      world.engine.close();
      world.release(anchor);
      world.run(6 * SECOND);
      assertTrue(world.engine.isFinished());
      assertTrue(world.engine.unfinished.isEmpty());
      assertEquals(Set.of(), world.connections);
      assertEquals(FOREVER, world.engine.flush(), "a timer is left");
      return world.sent;
    }

    private void act() {
      acquires.removeIf(CompletableFuture::isDone);
      switch (random.nextInt(24)) {
        case 0, 1, 2, 3 -> acquire();
        case 4, 5 -> pick(acquires, this::cancel);
        case 6, 7 -> pick(inUse, this::release);
        case 8, 9, 10 -> pick(inUse, this::append);
        case 11 -> pick(inUse, this::extend);
        case 12 ->
            pick(world.cluster.holds.keySet().stream().skip(1).toList(), world.cluster::revoke);
        case 13 -> world.breakConnections();
        case 14 -> world.partitioned = random.nextInt(4) == 0;
        case 15, 16 -> pick(inUse, this::delete);
        case 17 -> pick(changes.pending(), this::cancel);
        case 18, 19 -> pick(inUse, this::stallChange);
        case 20 -> world.deliverStalled();
        case 21 -> world.cluster.allowsIdling = random.nextInt(3) != 0;
        case 22 -> pick(world.cluster.idleSessions(), world.cluster::revokeSession);
        default -> world.pause(random.nextInt(4) == 0 ? someTime() : 0);
      }
    }

    private <T> void pick(List<T> from, Consumer<T> action) {
      if (!from.isEmpty()) {
        action.accept(from.get(random.nextInt(from.size())));
      }
    }

    private long someTime() {
      return random.nextLong(MILLISECOND, 6 * SECOND);
    }

    private <T> CompletableFuture<T> newCall() {
      CompletableFuture<T> call = new CompletableFuture<>();
      calls.add(call);
      return call;
    }

    private void acquire() {
      Acquire.Builder acquire = Acquire.newBuilder().setLock("lock" + random.nextInt(6));
      acquire.setHoldLimitNanos(random.nextInt(3) == 0 ? someTime() : 0);
      if (random.nextInt(5) == 0) {
        acquire.addAlso("second");
      }
      long wait = List.of(0L, someTime(), FOREVER).get(random.nextInt(3));
      var call = world.acquire(acquire, random.nextBoolean() ? SHORT_TTL : LONG_TTL, wait);
      call.thenAccept(grant -> grant.ifPresent(inUse::add));
      acquires.add(call);
      calls.add(call);
    }

    private void cancel(CompletableFuture<?> call) {
      call.cancel(false);
      world.run(random.nextInt(3) * 10 * MILLISECOND); // the grant may cross the cancellation
      world.engine.abandon(call);
    }

    private void release(Grant grant) {
      checkLeases();
      inUse.remove(grant);
      released.add(grant);
      grant.release(0, newCall());
    }

    private void append(Grant grant) {
      Write write = new Write(grant, "<" + writes.size() + ">", newCall());
      writes.add(write);
      changes.add(grant, Changes.Kind.WRITE, write.line, write.offset);
      grant.write(grant.options.name(), "file", ByteString.copyFromUtf8(write.line), write.offset);
    }

    private void delete(Grant grant) {
      String file = "[" + calls.size() + "]";
      CompletableFuture<Long> call = newCall();
      changes.add(grant, Changes.Kind.WRITE, file, call);
      grant.write(grant.options.name(), file, null, call);
    }

    private void extend(Grant grant) {
      long limit = someTime() * (random.nextBoolean() ? 1 : 10);
      CompletableFuture<Void> call = newCall();
      changes.add(grant, Changes.Kind.EXTENSION, "(" + limit + ")", call);
      grant.extend(limit, call);
    }

    private void change(Grant grant) {
      List<Consumer<Grant>> kinds = List.of(this::append, this::delete, this::extend);
      pick(kinds, kind -> kind.accept(grant));
    }

    /** Delays all copies of a call, which may time out meanwhile, and goes on using the hold. */
    private void stallChange(Grant grant) {
      world.stalls = request -> request.hasAppend() || request.hasDelete() || request.hasRenew();
      change(grant);
      world.run(random.nextLong(2 * SECOND));
      world.stalls = request -> false;
      change(grant);
    }

    private void heal() {
      world.faultRate = 0;
      world.partitioned = false;
      world.deliverStalled();
      for (int second = 0;
          second < 60 || !inUse.isEmpty() || !calls.stream().allMatch(CompletableFuture::isDone);
          second++) {
        assertTrue(second < 200, "a call never ends");
        List.copyOf(inUse).forEach(this::release);
        world.run(SECOND);
      }
    }

    private void checkLeases() {
      for (Grant grant : inUse) {
        if (world.isHeld(grant)) {
          assertTrue(
              world.cluster.holds.keySet().containsAll(grant.tokens.values()),
              "a lock counts as held, but the cluster has freed it");
          assertFalse(seenLost.contains(grant), "a loss was not final");
        } else {
          seenLost.add(grant);
        }
      }
    }

    private void checkWrites() {
      Map<Grant, Long> latest = new HashMap<>();
      for (Write write : writes) {
        long at = world.cluster.file.indexOf(write.line);
        assertEquals(at, world.cluster.file.lastIndexOf(write.line), "an append took effect twice");
        if (!write.offset.isCompletedExceptionally()) {
          assertEquals(at, write.offset.join());
          assertTrue(at > latest.getOrDefault(write.grant, -1L), "appends are out of order");
          latest.put(write.grant, at);
        }
      }
    }

    private void checkIdleSessions() {
      world.opensForAPair(SHORT_TTL);
      world.run(40 * SECOND);
      List<ModelCluster.Lease> idle = world.cluster.idleSessions();
      assertTrue(idle.size() <= 1, "several sessions idle");
      assertTrue(idle.stream().allMatch(lease -> lease.mayIdle), "a session may not idle");
      assertEquals(world.cluster.allowsIdling, !world.opensForAPair(SHORT_TTL), "reuse");
    }

    private void checkEndings() {
      for (Grant grant : released) {
        assertEquals(
            seenLost.contains(grant), grant.lost.isDone(), "the signal disagrees with the clock");
        Ending ending = world.cluster.endings.get(grant.token);
        if (ending != null) {
          assertEquals(
              seenLost.contains(grant),
              ending.getKind() != Ending.Kind.KIND_FINISHED,
              "an untrue ending");
        }
      }
    }
  }
}
