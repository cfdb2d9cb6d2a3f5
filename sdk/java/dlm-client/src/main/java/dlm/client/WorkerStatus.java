package dlm.client;

import java.util.List;
import java.util.Optional;

/**
 * What a worker of a fleet knows about itself: see {@link Dlm#workerStatus}.
 *
 * @param state the first of the states that applies
 * @param error why it is cut off or unwell, if that is known
 * @param partitions in the order of their numbers. A partition that waits for its earlier work is
 *     listed after that work
 */
public record WorkerStatus(State state, Optional<String> error, List<PartitionStatus> partitions) {
  /** The states of a worker, in the order of their precedence. */
  public enum State {
    /** No call runs, or it is leaving. */
    STOPPED,
    /** The cluster has not answered yet, has stopped answering, or does not let the worker join. */
    CUT_OFF,
    /** Its lost work does not return, or its work keeps failing on all of several partitions. */
    UNWELL,
    /** The fleet has no partition for it. */
    STANDING_BY,
    /** It has a share of the partitions. */
    JOINED
  }

  /** Copies the list. */
  public WorkerStatus {
    partitions = List.copyOf(partitions);
  }

  /** Returns whether the worker has joined or stands by, which suits a readiness probe. */
  public boolean ready() {
    return state == State.JOINED || state == State.STANDING_BY;
  }
}
