package dlm.testing;

import java.util.concurrent.TimeUnit;

/** Words the refusal of a busy lock. It names a holder as a server does, with fewer details. */
final class Obstacles {
  private Obstacles() {}

  /** Takes a claim that still waits. */
  static String describe(Claim claim, long now) {
    Lock lock =
        claim.locks.stream()
            .filter(each -> !each.admits(claim))
            .findFirst()
            .orElse(claim.locks.get(0));
    String which = claim.locks.size() > 1 ? "lock \"" + lock.name + "\": " : "";
    int waiters = lock.waiters.size() - 1;
    return which + obstacle(lock, now) + ", " + waiters + (waiters == 1 ? " waiter" : " waiters");
  }

  private static String obstacle(Lock lock, long now) {
    if (lock.holders.isEmpty()) {
      return lock.delay != null ? "in a lock-delay" : "behind a waiter, or short of slots";
    }
    Grant oldest = lock.holders.iterator().next();
    long seconds = TimeUnit.NANOSECONDS.toSeconds(now - oldest.granted);
    return "held by \"" + oldest.claim.session.label + "\" for " + seconds + "s";
  }
}
