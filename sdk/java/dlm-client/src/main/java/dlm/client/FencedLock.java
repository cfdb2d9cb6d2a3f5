package dlm.client;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;

/**
 * A reentrant lock that belongs to a thread. All objects of one client for the same name and kind
 * of hold are the same lock, so they need no cache. Reentry keeps the first entry's options. Tasks
 * that share or change threads must use a {@link Hold} instead.
 *
 * <p>Locking names that the thread already holds is a reentry too: the read lock inside the write
 * lock, or some names of a {@link Dlm#lockAll}. Each such lock counts its own entries. The outer
 * hold keeps its mode and all of its names until the last of these locks is unlocked. A shared lock
 * that partly overlaps the thread's shared locks acquires only the missing names.
 *
 * <p>An upgrade from shared to exclusive, or any other partial overlap, would make the thread wait
 * for itself. Then {@link #lock} and {@link #lockInterruptibly} throw {@link
 * IllegalStateException}, and {@code tryLock} returns false at once. Semaphores and pools are
 * exempt from these rules: they are reentered only with the same weight, and only if the held slots
 * match the inner {@linkplain LockRequest#select selector}. Otherwise the thread takes further
 * slots.
 *
 * <p>A lost lock is never acquired again silently. Every reentry throws {@link LockLostException},
 * releases nothing, and does not count as an entry. The last {@link #unlock} releases the lock, and
 * then throws that too.
 *
 * <p>A thread need not unlock once {@link #isHeldByCurrentThread} has returned false. When it locks
 * one of the names again, all of its entries into the lost hold end, and it acquires anew. An
 * {@code unlock} for such an entry throws {@link IllegalMonitorStateException}. Unlock all the
 * same, or others wait for a revoked lock for up to a TTL.
 *
 * <p>Methods that acquire throw {@link UnavailableException} if no server answers. Conditions are
 * not supported.
 */
public interface FencedLock extends Lock {
  /**
   * Like {@link #lockInterruptibly}, with a limit on the wait. Zero or less only tries.
   *
   * @throws NotAcquiredException if that time passes. It says what is in the way.
   */
  default void lockWithin(Duration wait) throws InterruptedException {
    if (!tryLock(TimeUnit.NANOSECONDS.convert(wait), TimeUnit.NANOSECONDS)) {
      throw new NotAcquiredException(this + " was not free within " + wait);
    }
  }

  /**
   * Returns the current thread's hold, for its token and its loss. End it with {@link #unlock}. It
   * has this lock's names and their tokens. Closing it releases nothing that another lock of the
   * thread still uses.
   *
   * @throws IllegalMonitorStateException if the thread has not locked this lock
   */
  Hold hold();

  /**
   * Returns whether the current thread has locked this lock, and has not lost it. It releases
   * nothing. To fail on a loss, call {@code hold().check()} instead.
   */
  boolean isHeldByCurrentThread();

  /**
   * Returns whether locking now would enter a hold that the current thread has, instead of
   * acquiring one. That hold may be lost, or belong to another lock that includes these names.
   */
  default boolean wouldReenter() {
    return getHoldCount() > 0;
  }

  /** Returns how many times the current thread has yet to unlock, even after a loss. */
  int getHoldCount();
}
