package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReadWriteLock;
import org.junit.jupiter.api.Test;

/** One thread inside several locks with common names. {@code -Dseeds=7-7} repeats a seed. */
class NestedLocksTest extends ServerTestBase {
  private final String other = name + "-other";

  @Test
  void drawnOrdersMatchTheModel() {
    String[] range = System.getProperty("seeds", "1-20").split("-");
    for (long seed = Long.parseLong(range[0]); seed <= Long.parseLong(range[1]); seed++) {
      try {
        new Program(seed).run();
      } catch (AssertionError | Exception e) {
        throw new AssertionError("-Dseeds=" + seed + "-" + seed + ": " + e, e);
      }
    }
  }

  @Test
  void downgradedHoldStaysExclusive() {
    ReadWriteLock lock = request.asReadWriteLock();
    lock.writeLock().lock();
    assertThrows(IllegalMonitorStateException.class, lock.readLock()::unlock);
    lock.readLock().lock();
    lock.writeLock().unlock();
    assertFalse(CompletableFuture.supplyAsync(() -> lock.readLock().tryLock()).join());
    lock.readLock().unlock();

    lock.readLock().lock();
    rival.lock(name).shared().tryAcquire().orElseThrow().close();
    lock.readLock().unlock();
  }

  @Test
  void readerDoesNotQueueBehindAWriterThatWaitsForIt() throws Exception {
    FencedLock one = request.shared().asLock();
    FencedLock both = dlm.lockAll(List.of(name, other)).shared().asLock();
    one.lock();
    CompletableFuture<Hold> writer = rival.lock(name).acquireAsync();
    untilWaiters(1);
    try (Hold blocker = rival.lock(other).acquire()) {
      assertFalse(both.tryLock());
    }
    assertTrue(both.tryLock());
    one.unlock();
    both.unlock();
    writer.get().close();
  }

  @Test
  void nestedHoldWritesUnderItsOwnNameAndSparesTheOuterHold() throws Exception {
    request.runLocked(hold -> hold.append(name, new byte[1]));
    FencedLock outer = dlm.lockAll(List.of(other, name)).asLock();
    FencedLock inner = request.asLock();
    outer.lock();
    inner.lock();
    assertEquals(1, inner.hold().append(name, new byte[1]));
    inner.hold().close();
    assertThrows(IllegalStateException.class, () -> inner.hold().delete(name));
    assertThrows(ExecutionException.class, inner.hold().deleteAsync(name)::get);
    inner.unlock();
    assertEquals(2, outer.hold().appendUnder(name, name, new byte[1]));
    outer.unlock();
  }

  @Test
  void lossReachesTheLocksThatAreStillLocked() throws Exception {
    FencedLock outer = dlm.lockAll(List.of(other, name)).ttl(HOUR).asLock();
    FencedReadWriteLock inner = request.asReadWriteLock();
    outer.lock();
    inner.readLock().lock();
    Hold finished = inner.readLock().hold();
    inner.readLock().unlock();
    inner.writeLock().lock();
    server.dlm("revoke " + other);
    inner.writeLock().hold().whenLost().get();
    assertEquals(Optional.empty(), finished.loss());
    assertThrows(LockLostException.class, inner.readLock()::lock);
    assertEquals(0, inner.readLock().getHoldCount());
    assertThrows(LockLostException.class, inner.writeLock()::unlock);
    assertTaken();
    assertThrows(LockLostException.class, outer::unlock);
  }

  @Test
  void semaphoreTakesFurtherSlotsForAnotherWeight() {
    FencedLock one = dlm.semaphore(name, 3).asLock();
    FencedLock two = dlm.semaphore(name, 3).weight(2).asLock();
    one.lock();
    two.lock();
    assertEquals(List.of(1, 2), two.hold().slots());
    one.unlock();
    two.unlock();
  }

  @Test
  void onlyAnExclusiveRequestHasAWriteLock() {
    for (LockRequest shared : List.of(request.shared(), dlm.semaphore(name, 2), dlm.pool(name))) {
      assertThrows(InvalidArgumentException.class, shared::asReadWriteLock);
    }
  }

  /** What a lock asks for, or what the cluster has granted. */
  private record Claim(Set<String> names, boolean shared) {
    boolean overlaps(Claim other) {
      return !Collections.disjoint(names, other.names);
    }
  }

  /** In the model, a grant lasts while any entry has one of its names. */
  private final class Program {
    private final List<String> names = new ArrayList<>(List.of(name, other, name + "-third"));
    private final List<Claim> entries = new ArrayList<>();
    private final List<Claim> grants = new ArrayList<>();
    private final Random random;

    Program(long seed) {
      random = new Random(seed);
    }

    void run() throws Exception {
      for (int step = 0; step < 20 || !entries.isEmpty(); step++) {
        if (step < 20 && random.nextInt(5) >= entries.size()) {
          Collections.shuffle(names, random);
          int count = 1 + random.nextInt(1 + random.nextInt(3));
          lock(new Claim(Set.copyOf(names.subList(0, count)), random.nextBoolean()));
        } else {
          unlock(entries.remove(random.nextInt(entries.size())));
        }
        for (String each : names) {
          compare(each);
        }
      }
    }

    private FencedLock lockOf(Claim claim) {
      List<String> ordered = names.stream().filter(claim.names::contains).toList();
      FencedReadWriteLock pair = dlm.lockAll(ordered).ttl(HOUR).asReadWriteLock();
      return claim.shared ? pair.readLock() : pair.writeLock();
    }

    private void lock(Claim claim) throws Exception {
      List<Claim> overlapping = grants.stream().filter(claim::overlaps).toList();
      Set<String> missing = new HashSet<>(claim.names);
      overlapping.forEach(grant -> missing.removeAll(grant.names));
      boolean compatible = overlapping.stream().allMatch(grant -> grant.shared && claim.shared);
      boolean sufficient = claim.shared || overlapping.stream().noneMatch(Claim::shared);
      boolean allowed = missing.isEmpty() ? sufficient : compatible;

      FencedLock lock = lockOf(claim);
      assertEquals(allowed && missing.isEmpty(), lock.wouldReenter());
      assertEquals(allowed, lock.tryLock(), claim + " inside " + grants);
      if (allowed) {
        entries.add(claim);
        grants.add(new Claim(missing, claim.shared));
      } else {
        assertFalse(lock.tryLock(1, TimeUnit.DAYS));
        assertThrows(IllegalStateException.class, lock::lock);
        assertThrows(IllegalStateException.class, lock::lockInterruptibly);
        assertThrows(IllegalMonitorStateException.class, lock::unlock);
      }
    }

    private void unlock(Claim claim) throws Exception {
      FencedLock lock = lockOf(claim);
      Hold hold = lock.hold();
      if (!entries.contains(claim) && random.nextBoolean()) {
        hold.releaseAsync().get(); // as Spring's registry does
      }
      lock.unlock();
      assertEquals(entries.contains(claim), hold.isHeld());
      grants.removeIf(grant -> entries.stream().noneMatch(grant::overlaps));
    }

    private void compare(String lock) throws Exception {
      var holders = rival.lookup(lock).holders();
      assertEquals(
          grants.stream().filter(grant -> grant.names.contains(lock)).map(Claim::shared).toList(),
          holders.stream().map(holder -> holder.shared()).toList());
      for (Claim entry : entries) {
        Hold hold = lockOf(entry).hold();
        hold.check();
        assertEquals(Collections.frequency(entries, entry), lockOf(entry).getHoldCount());
        assertEquals(entry.names, hold.tokens().keySet());
        assertEquals(hold.tokens().get(hold.name()), hold.token());
        if (entry.names.contains(lock)) {
          assertEquals(holders.get(0).token(), hold.tokens().get(lock));
        }
      }
    }
  }
}
