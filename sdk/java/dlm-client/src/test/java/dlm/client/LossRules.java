package dlm.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** What a program sees after a revocation, on a server and on the fake alike. */
public interface LossRules {
  Duration LONG_TTL = Duration.ofHours(1);

  Dlm app();

  Dlm rival();

  /** Returns a name that no other test uses. */
  String name();

  void revoke(String lock) throws Exception;

  void setPool(String lock, int size) throws Exception;

  private FencedLock lockOf(String... names) {
    return app().lockAll(List.of(names)).ttl(LONG_TTL).asLock();
  }

  private void revokeAndAwait(Hold hold) throws Exception {
    revoke(hold.name());
    hold.whenLost().get();
  }

  @Test
  default void revokedLockPassesOnAtItsUnlock() throws Exception {
    FencedLock lock = lockOf(name());
    lock.lock();
    revokeAndAwait(lock.hold());
    assertFalse(lock.isHeldByCurrentThread());
    assertEquals(Optional.empty(), rival().lock(name()).tryAcquire());
    assertThrows(LockLostException.class, lock::unlock);
    rival().lock(name()).tryAcquire().orElseThrow().close();
  }

  @Test
  default void forgottenHoldShutsTheClientOutOnlyForItsTtl() throws Exception {
    LockRequest brief = app().lock(name()).ttl(Duration.ofSeconds(3));
    revokeAndAwait(brief.acquire());
    brief.acquire().close();
  }

  @Test
  default void guardedWorkFailsAfterARevocationAtItsEnd() {
    LockRequest request = app().lock(name()).ttl(LONG_TTL);
    assertThrows(LockLostException.class, () -> request.runLocked(hold -> revoke(name())));
  }

  @Test
  default void tryGetsAFreeSlotBesideARevokedOne() throws Exception {
    setPool(name(), 2);
    LockRequest slot = app().pool(name()).ttl(LONG_TTL);
    Hold revoked = slot.acquire();
    revokeAndAwait(revoked);
    try (Hold other = slot.tryAcquire().orElseThrow()) {
      assertNotEquals(revoked.slots(), other.slots());
      assertEquals(Optional.empty(), slot.tryAcquire());
    }
    assertThrows(LockLostException.class, revoked::close);
  }

  @Test
  default void threadThatHasAskedLocksAgainWithoutAnUnlock() throws Exception {
    FencedLock lock = lockOf(name());
    lock.lock();
    lock.lock();
    Hold lost = lock.hold();
    revokeAndAwait(lost);
    assertTrue(lock.wouldReenter());
    assertFalse(lock.isHeldByCurrentThread());
    assertFalse(lock.isHeldByCurrentThread());
    assertFalse(lock.wouldReenter());

    assertTrue(lock.tryLock());
    assertTrue(lock.hold().token() > lost.token());
    assertEquals(1, lock.getHoldCount());
    lock.unlock();
    assertThrows(IllegalMonitorStateException.class, lock::unlock);
    assertThrows(LockLostException.class, lost::check);
  }

  @Test
  default void failedReentriesLeaveTheOuterLockAlone() throws Exception {
    FencedReadWriteLock lock = app().lock(name()).ttl(LONG_TTL).asReadWriteLock();
    lock.readLock().lock();
    revokeAndAwait(lock.readLock().hold());
    for (int i = 0; i < 2; i++) {
      assertThrows(LockLostException.class, lock.writeLock()::tryLock);
      assertThrows(LockLostException.class, lock.readLock()::lock);
    }
    assertEquals(1, lock.readLock().getHoldCount());
    assertEquals(Optional.empty(), rival().lock(name()).tryAcquire());

    assertThrows(LockLostException.class, lock.readLock()::unlock);
    assertTrue(lock.writeLock().tryLock());
    lock.writeLock().unlock();
  }

  @Test
  default void retryAfterAFailedInnerUnlockLeavesTheOuterLockAlone() throws Exception {
    FencedLock outer = lockOf(name(), name() + "-other");
    FencedLock inner = lockOf(name());
    outer.lock();
    inner.lock();
    revokeAndAwait(inner.hold());
    assertThrows(LockLostException.class, inner::unlock);
    assertThrows(LockLostException.class, inner::tryLock);
    assertEquals(Optional.empty(), rival().lock(name()).tryAcquire());
    assertThrows(LockLostException.class, outer::unlock);
  }

  @Test
  default void lockingOneNameAgainEndsAllEntriesIntoTheLostHold() throws Exception {
    String other = name() + "-other";
    FencedLock bystander = lockOf(name() + "-bystander");
    FencedLock both = lockOf(name(), other);
    FencedLock inner = lockOf(other);
    bystander.lock();
    both.lock();
    inner.lock();
    both.unlock(); // the inner lock keeps both names
    revokeAndAwait(inner.hold());
    assertFalse(inner.isHeldByCurrentThread());

    FencedLock first = lockOf(name());
    assertTrue(first.tryLock());
    assertEquals(0, inner.getHoldCount());
    assertTrue(bystander.isHeldByCurrentThread());
    first.unlock();
    bystander.unlock();
  }

  @Test
  default void threadThatHasAskedTakesASlotAgain() throws Exception {
    setPool(name(), 1);
    FencedLock slot = app().pool(name()).ttl(LONG_TTL).asLock();
    slot.lock();
    assertTrue(slot.wouldReenter());
    revokeAndAwait(slot.hold());
    assertFalse(slot.isHeldByCurrentThread());
    assertFalse(slot.wouldReenter());
    assertTrue(slot.tryLock());
    slot.unlock();
  }
}
