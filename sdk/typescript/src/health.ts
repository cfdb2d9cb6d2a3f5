/** Judges a worker by the failures of its work ("Fleets" in docs/protocol.md). No event costs more with more partitions. */

import type { Condition } from "./rollcall.js";

const UNWELL_TTLS = 4;
const SLOWEST_FAILURE = 150_000; // covers the two minutes after which Linux gives up connecting

/** The failures since a partition's work was last seen to be healthy. */
interface Series {
  readonly began: number;
  failures: number;
}

/**
 * Returns for how long work must run to end its series, if its last run has failed after `lasted`.
 * A connection pool may need 30 s to report that its database is down.
 */
export function recoveryTime(ttl: number, lasted: number): number {
  return Math.max(ttl, Math.min(2 * lasted, SLOWEST_FAILURE));
}

export class Health {
  /** The partitions whose work is overdue, although their hold is lost. */
  readonly hung = new Set<number>();
  /** The worker's partitions, without those whose work has to stop. Each of the next three is a subset. */
  readonly #series = new Map<number, Series | undefined>();
  readonly #repeating = new Set<number>(); // with at least two failures
  readonly #lasting = new Set<number>(); // with at least three, which span a TTL
  readonly #failedAgain = new Set<number>(); // a TTL after the suspicion began
  #witness?: bigint;
  #suspectSince = Infinity; // since when all its work has failed beside that witness
  #unwellUntil = -Infinity;

  condition(now: number): Condition {
    if (this.hung.size > 0) return "unwell=hung";
    if (now < this.#unwellUntil) return "unwell=failing";
    return this.#hasAll(this.#repeating, 1) ? "work=failing" : "";
  }

  /** Returns when the condition will change without an event. */
  next(now: number): number {
    return now < this.#unwellUntil ? this.#unwellUntil : Infinity;
  }

  failures(partition: number): number {
    return this.#series.get(partition)?.failures ?? 0;
  }

  keepsFailing(partition: number): boolean {
    return this.#lasting.has(partition);
  }

  /** Says why the worker is unwell, if it is. That includes a failure of everybody's work, which moves nothing. */
  sickness(now: number): string | undefined {
    const [hung] = this.hung;
    if (hung !== undefined) return `its work on the lost partition ${hung} has not returned`;
    if (now < this.#unwellUntil) return "all its work has kept failing, while another worker's has not";
    return this.#hasAll(this.#lasting, 2) ? "all its work keeps failing" : undefined;
  }

  #hasAll(partitions: Set<number>, least: number): boolean {
    return partitions.size >= least && partitions.size === this.#series.size;
  }

  /** The partition is new, or its series has ended. */
  onHealthy(partition: number, now: number): void {
    this.#forget(partition);
    this.#series.set(partition, undefined);
    this.#review(now);
  }

  onGivenUp(partition: number, now: number): void {
    this.#forget(partition);
    this.#review(now);
  }

  #forget(partition: number): void {
    for (const all of [this.#series, this.#repeating, this.#lasting, this.#failedAgain]) all.delete(partition);
  }

  onFailure(partition: number, ttl: number, now: number): void {
    const series = this.#series.get(partition) ?? { began: now, failures: 0 };
    this.#series.set(partition, series);
    series.failures++;
    if (series.failures >= 2) this.#repeating.add(partition);
    if (series.failures >= 3 && now >= series.began + ttl) this.#lasting.add(partition);
    // Work that has recovered after everybody's failure keeps its series for a TTL, but does not fail again.
    if (now >= this.#suspectSince + ttl) this.#failedAgain.add(partition);
    if (this.#hasAll(this.#failedAgain, 2)) {
      this.#unwellUntil = now + UNWELL_TTLS * ttl;
      this.#endSuspicion();
    }
    this.#review(now);
  }

  setWitness(witness: bigint | undefined, now: number): void {
    if (witness !== this.#witness) this.#endSuspicion();
    this.#witness = witness;
    this.#review(now);
  }

  #review(now: number): void {
    if (this.#witness === undefined || !this.#hasAll(this.#repeating, 2)) this.#endSuspicion();
    else this.#suspectSince = Math.min(this.#suspectSince, now);
  }

  #endSuspicion(): void {
    this.#suspectSince = Infinity;
    this.#failedAgain.clear();
  }
}
