/** What a worker knows about itself. */

/**
 * The first of these that applies:
 *
 * - "stopped": no call runs, or it is leaving.
 * - "cut_off": it has not reached the cluster yet, or its latest join or lookup has failed or has had no answer for 5 s.
 * - "unwell": work on a lost partition has not returned, or the work on all its partitions, at least two, keeps failing.
 * - "standing_by": it is due no partition.
 * - "joined"
 */
export type WorkerState = "stopped" | "cut_off" | "unwell" | "standing_by" | "joined";

/**
 * - "running": also in the pause after the work has returned without an error.
 * - "failing": the work has thrown, and has since neither returned without an error nor run for long.
 * - "stopping": its signal has aborted.
 * - "hung": it has not returned one more grace, and at least 1 s, after `ioSignal` aborted.
 * - "waiting": work under an earlier hold of the partition still runs.
 */
export type PartitionState = "running" | "failing" | "stopping" | "hung" | "waiting";

export interface PartitionStatus {
  readonly number: number;
  /** Empty unless it is a named slot. */
  readonly name: string;
  readonly token: bigint;
  readonly state: PartitionState;
  /** What the work last threw under this token, before it was told to stop. */
  readonly lastError?: unknown;
}

export interface WorkerStatus {
  readonly state: WorkerState;
  /** Whether it is joined or standing by. */
  readonly ready: boolean;
  /** Why it is cut off or unwell. */
  readonly error?: Error;
  /** In the order of their numbers. */
  readonly partitions: readonly PartitionStatus[];
}
