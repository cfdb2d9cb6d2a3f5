package dlm.spring;

import dlm.client.DlmException;
import dlm.client.FencedLock;
import dlm.client.Hold;
import dlm.client.LockLostException;
import dlm.client.Loss;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/**
 * An unlock that waits for the cluster only while the hold lasts. A leader initiator unlocks before
 * it calls {@code onRevoked}, so a longer wait would let a leader that is cut off work beside its
 * successor.
 */
final class PromptUnlock {
  private PromptUnlock() {}

  static void unlock(FencedLock lock) {
    if (lock.getHoldCount() != 1) {
      lock.unlock();
      return;
    }
    Hold hold = lock.hold();
    long remaining = hold.remaining().toNanos();
    boolean _ = lock.isHeldByCurrentThread(); // lets the thread lock again after a loss
    Optional<Loss> loss = hold.loss();
    CompletableFuture<Void> release = hold.releaseAsync(); // spares the thread's other locks
    lock.unlock(); // does not wait, because the hold is already released
    if (loss.isPresent()) {
      throw new LockLostException(loss.get());
    }
    try {
      release.completeOnTimeout(null, remaining, TimeUnit.NANOSECONDS).join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof DlmException cause ? cause : e;
    }
  }
}
