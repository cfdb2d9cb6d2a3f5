package dlm.client;

import java.util.Map;

/**
 * One partition of a fleet, for one run of the work of {@link Dlm#divide} or {@link
 * Dlm#dividePool}.
 *
 * <p>Work ends in two steps. It is first told to <em>stop</em>, and can finish its step and save
 * its position. After the {@linkplain WorkerOptions#grace grace} it is <em>aborted</em>, which
 * interrupts its thread once. A loss does both at once, also during the grace.
 */
public interface Partition {
  /** Returns the partition's number: from 0 to n - 1, or that of the pool's slot. */
  int number();

  /** Describes the slot as of the grant. Its name is empty unless the pool has names. */
  default NamedSlot slot() {
    return new NamedSlot(number(), "", Map.of(), /* dirty= */ true);
  }

  /** Returns the fencing token, which is higher than those of the partition's earlier holders. */
  long token();

  /**
   * Returns whether the work must return, because the partition has to move, is out of service, was
   * lost, or its worker is leaving. It cannot be cleared, and sends nothing.
   */
  boolean shouldStop();

  /**
   * Returns whether the partition is certainly held now, as {@link Hold#isHeld} does, and the work
   * has not been aborted. It stays true during the grace.
   */
  boolean isHeld();

  /**
   * Runs a callback once, on another thread, when this run is told to stop. Use it to wake work
   * that waits for its next message.
   */
  void onStop(Runnable callback);

  /**
   * Runs a callback once, on another thread, when this run is aborted. Use it to end calls that
   * ignore an interrupt, for example by closing their socket.
   */
  default void onAbort(Runnable callback) {
    onStop(callback);
  }

  /** The work of {@link Dlm#divide} and {@link Dlm#dividePool}. */
  @FunctionalInterface
  interface Work {
    /** Works on a partition until it is told to stop. */
    void run(Partition partition) throws Exception;
  }
}
