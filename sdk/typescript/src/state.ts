/** What the cluster says about locks and files. */

/** An acquire in a lock's queue. */
export interface Waiter {
  /** The label of its client. */
  readonly label: string;
  readonly mode: "exclusive" | "shared";
  /**
   * The time since the grant, or since the wait began. Every lookup sets it. It is not enumerable, so
   * that two lookups of an unchanged hold are deeply equal.
   */
  readonly ageMs?: number;
}

export interface Holder extends Waiter {
  readonly token: bigint;
  readonly value: string;
  /** Its slots, if the lock is a semaphore or a pool. */
  readonly slots: readonly number[];
  /** Whether it was revoked, and blocks the lock only until it has stopped. */
  readonly revoked: boolean;
  /** Whether it has ended, and blocks the lock only for its minimum hold time. */
  readonly kept: boolean;
}

export interface LockState {
  /** In the order of their grants. */
  readonly holders: readonly Holder[];
  /** In the order of the queue. */
  readonly waiters: readonly Waiter[];
  /** Whether there are more holders or waiters than the server lists. */
  readonly more: boolean;
  /** What is left of a running lock-delay, during which nobody gets the lock. Absent if none runs. */
  readonly lockDelayMs?: number;
}

export interface StoredFile {
  readonly name: string;
  /** The lock that a writer must hold. */
  readonly lock: string;
  /** In bytes. */
  readonly length: number;
}
