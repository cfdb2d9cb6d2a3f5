package dlm.client;

import java.time.Duration;
import java.util.List;

/**
 * Who holds and awaits a lock.
 *
 * @param holders in the order of their grants
 * @param waiters in the order of the queue
 * @param lockDelay what is left of a running lock-delay, or zero
 */
public record LockState(List<Holder> holders, List<Waiter> waiters, Duration lockDelay) {
  /** Copies the lists. */
  public LockState {
    holders = List.copyOf(holders);
    waiters = List.copyOf(waiters);
  }

  /**
   * A hold that blocks the lock.
   *
   * @param label the label of its client
   * @param principal the client's authenticated name, or the empty string
   * @param token its fencing token
   * @param shared whether it is shared
   * @param value its value, decoded as UTF-8
   * @param slots its slots of a semaphore or pool
   * @param age the time since its grant
   * @param revoked whether it only waits for the acknowledgement of a revocation
   * @param kept whether it only waits for the end of its minimum hold time
   */
  public record Holder(
      String label,
      String principal,
      long token,
      boolean shared,
      String value,
      List<Integer> slots,
      Duration age,
      boolean revoked,
      boolean kept) {}

  /**
   * An acquire in the lock's queue.
   *
   * @param label the label of its client
   * @param principal the client's authenticated name, or the empty string
   * @param shared whether it asks for a shared hold
   * @param age how long it has waited
   */
  public record Waiter(String label, String principal, boolean shared, Duration age) {}
}
