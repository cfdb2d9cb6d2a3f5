package dlm.client;

import java.util.Optional;

/**
 * One partition in a {@link WorkerStatus}.
 *
 * @param number its {@link Partition#number}
 * @param name the name of its slot, or the empty string
 * @param token its fencing token
 * @param state what its work does
 * @param lastError the latest failure of the work under this token, even if it has recovered
 */
public record PartitionStatus(
    int number, String name, long token, State state, Optional<Throwable> lastError) {
  /** The states of a partition's work. */
  public enum State {
    /** It runs, or has returned without an error and will start again. */
    RUNNING,
    /** It has failed, and since then has neither returned without an error nor run for long. */
    FAILING,
    /** It was told to stop. */
    STOPPING,
    /** It has not returned one more grace after its abort, and one second at least. */
    HUNG,
    /** It starts when this worker's earlier work on the partition has returned. */
    WAITING
  }
}
