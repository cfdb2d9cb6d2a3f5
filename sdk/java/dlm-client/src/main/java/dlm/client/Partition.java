package dlm.client;

/** One partition of a fleet, for one run of the work of {@link Dlm#divide}. */
public interface Partition {
  /** Returns the partition's number, from 0 to n - 1. */
  int number();

  /** Returns the fencing token, which is higher than those of the partition's earlier holders. */
  long token();

  /**
   * Returns whether the work must return, because the partition has to move, was lost, or its
   * worker is leaving. Unlike the thread's interrupt, this cannot be cleared. It sends nothing.
   */
  boolean shouldStop();

  /**
   * Returns whether the partition is certainly held now, as {@link Hold#isHeld} does. That stays
   * true while work stops for an orderly move, so such work can still save its progress.
   */
  boolean isHeld();

  /**
   * Runs a callback once, on another thread, when this run is told to stop. Use it to end calls
   * that ignore an interrupt, for example by closing their socket.
   */
  void onStop(Runnable callback);

  /** The work of {@link Dlm#divide}. */
  @FunctionalInterface
  interface Work {
    /** Works on a partition until it is told to stop. */
    void run(Partition partition) throws Exception;
  }
}
