package dlm.spring;

import dlm.client.Hold;
import java.util.concurrent.Semaphore;
import org.springframework.integration.leader.Context;

/**
 * One period of leadership. The thread that holds the lock creates it, and any thread can end it.
 */
final class Term implements Context {
  private final Thread leader = Thread.currentThread();
  private final Semaphore end = new Semaphore(0);
  private final String role;
  private final Hold hold;
  private volatile boolean ended;

  /** Whether the leader's thread may still be in {@code onGranted}, or in a listener. */
  private boolean interruptible = true;

  Term(String role, Hold hold) {
    this.role = role;
    this.hold = hold;
  }

  @Override
  public boolean isLeader() {
    return !ended && hold.isHeld();
  }

  @Override
  public synchronized void yield() {
    if (ended) {
      return;
    }
    ended = true;
    end.release();
    if (interruptible && !Thread.currentThread().equals(leader)) {
      leader.interrupt();
    }
  }

  @Override
  public String getRole() {
    return role;
  }

  /** Returns without an interrupt, which would cut short the wait in {@code onRevoked}. */
  void awaitEnd() {
    synchronized (this) {
      interruptible = false;
    }
    end.acquireUninterruptibly();
    boolean _ = Thread.interrupted();
  }

  @Override
  public String toString() {
    return "Term[role=" + role + ", token=" + hold.token() + ", leader=" + isLeader() + "]";
  }
}
