/**
 * The partitions of one worker ("Fleets" in docs/protocol.md). Each goes through these phases:
 *
 *     waiting ──► running ──► stopping ──► aborted ──► overdue
 *                  ▲   ▼
 *                 pausing
 *
 * It waits only while work under an earlier hold runs. It is released once it is given up and its work has returned.
 */

import { Health, recoveryTime } from "./health.js";
import type { PartitionState } from "./status.js";

export const PAUSE = 1000; // before anything that has ended or failed is repeated
export const MOST_WAITING = 64; // acquires, so that the session's window has room for the application's own

/** `H` is an acquire, and later its hold. None of these may call back before it has returned. */
export interface ShareEffects<H> {
  /** Begins an acquire of any partition. `onGrant` or `onLoss` follows, unless it is released. */
  ask(): H;
  /** Cancels an acquire, or releases its hold. */
  release(hold: H): void;
  setValue(hold: H, value: string): void;
  /** `onReturn` follows. */
  startWork(partition: number, hold: H): void;
  stopWork(hold: H): void;
  abortWork(hold: H): void;
  /** The partition's work starts only when that under an earlier hold has returned. */
  reportDelay(partition: number): void;
  /** Sets a timer, and returns a function that cancels it. Work may wait for an `awaited` one. */
  at(moment: number, awaited: boolean, action: (now: number) => void): () => void;
}

/** One grant of a partition. */
export interface Partition<H> {
  readonly number: number;
  readonly hold: H;
  /** How many grants came before it. */
  readonly serial: number;
  readonly ttl: number;
  phase: "waiting" | "running" | "pausing" | "stopping" | "aborted" | "overdue";
  /** When its latest run began, and how long the latest failed one lasted. */
  started: number;
  lasted: number;
  lost: boolean;
  value: "" | "failing" | "hung";
  lastError?: unknown;
  cancelTimer?: () => void;
}

/** Call `advance` after each event and timer, and at the moment that it returns. */
export class Share<H> {
  due = 0;
  grants = 0;
  readonly health = new Health();
  readonly #waiting = new Set<H>(); // oldest first
  readonly #held = new Map<number, Partition<H>>(); // oldest first; without those whose work has to stop
  readonly #working = new Map<number, Partition<H>>(); // those whose work runs, even lost ones
  readonly #byHold = new Map<H, Partition<H>>(); // of both
  #asksFrom = -Infinity;

  constructor(
    private readonly effects: ShareEffects<H>,
    private readonly grace: number,
  ) {}

  isWorking(): boolean {
    return this.#working.size > 0;
  }

  /** Returns the latest grant of each partition, by number. */
  partitions(): Partition<H>[] {
    return [...new Map([...this.#working, ...this.#held]).values()].sort((a, b) => a.number - b.number);
  }

  stateOf({ number, phase }: Partition<H>): PartitionState {
    if (phase === "overdue") return "hung";
    if (phase === "stopping" || phase === "aborted") return "stopping";
    if (phase === "waiting") return "waiting";
    return this.health.failures(number) > 0 ? "failing" : "running";
  }

  onGrant(hold: H, number: number, ttl: number, now: number): void {
    if (!this.#waiting.delete(hold)) return; // the grant has raced with the cancellation
    const earlier = this.#held.get(number) ?? this.#working.get(number);
    if (earlier) this.#lose(earlier, now); // its hold may have ended unnoticed
    const partition: Partition<H> = { number, hold, serial: this.grants++, ttl, phase: "waiting", started: now, lasted: 0, lost: false, value: "" };
    this.#held.set(number, partition);
    this.#byHold.set(hold, partition);
    this.health.onHealthy(number, now);
    if (this.#working.has(number)) this.effects.reportDelay(number);
    else this.#start(partition, now);
  }

  /** An acquire has failed, or a hold is lost. */
  onLoss(hold: H, now: number): void {
    const partition = this.#byHold.get(hold);
    if (partition) this.#lose(partition, now);
    else if (this.#waiting.delete(hold)) this.effects.release(hold);
    else return;
    this.#asksFrom = now + PAUSE;
  }

  onReturn(number: number, now: number, failure?: { error: unknown }): void {
    const partition = this.#working.get(number)!;
    this.#working.delete(number);
    if (partition.phase === "running") return this.#pause(partition, now, failure);
    this.health.hung.delete(number);
    this.#release(partition);
    const later = this.#held.get(number); // it was granted again while this work outlived its lease
    if (later) this.#start(later, now);
  }

  /** Gives up the slots that a lookup found out of service. It began after `grants` grants, and says nothing of later ones. */
  keepOnly(inService: ReadonlySet<number>, grants: number, now: number): void {
    for (const partition of this.#held.values()) {
      if (partition.serial < grants && !inService.has(partition.number)) this.#giveUp(partition, now);
    }
  }

  /** Does what is due, and returns when more will be. */
  advance(now: number): number {
    for (const hold of this.#surplusOf(this.#waiting)) {
      this.#waiting.delete(hold);
      this.effects.release(hold);
    }
    for (const partition of this.#surplusOf(this.#held.values())) this.#giveUp(partition, now);
    if (now < this.#asksFrom) return this.#asksFrom;
    while (this.#missing() > 0 && this.#waiting.size < MOST_WAITING) this.#waiting.add(this.effects.ask());
    return Infinity;
  }

  #missing(): number {
    return this.due - this.#held.size - this.#waiting.size;
  }

  /** Returns the newest first. */
  #surplusOf<T>(items: Iterable<T>): T[] {
    return this.#missing() < 0 ? [...items].slice(this.#missing()).reverse() : [];
  }

  /** It ends the timer of the previous phase. */
  #enter(partition: Partition<H>, phase: Partition<H>["phase"]): void {
    partition.cancelTimer?.();
    [partition.phase, partition.cancelTimer] = [phase, undefined];
  }

  #start(partition: Partition<H>, now: number): void {
    const { number, hold, ttl } = partition;
    this.#enter(partition, "running");
    this.#working.set(number, partition);
    partition.started = now;
    this.effects.startWork(number, hold);
    if (this.health.failures(number) === 0) return;
    partition.cancelTimer = this.effects.at(now + recoveryTime(ttl, partition.lasted), false, (later) => this.#endSeries(partition, later));
  }

  #pause(partition: Partition<H>, now: number, failure?: { error: unknown }): void {
    const { number, ttl } = partition;
    if (failure) {
      partition.lastError = failure.error;
      partition.lasted = now - partition.started;
      this.health.onFailure(number, ttl, now);
      if (this.health.keepsFailing(number)) this.#setValue(partition, "failing");
    } else {
      this.#endSeries(partition, now);
    }
    const pause = failure ? Math.min(PAUSE * 2 ** (this.health.failures(number) - 1), ttl / 4) : PAUSE;
    this.#enter(partition, "pausing");
    partition.cancelTimer = this.effects.at(now + pause, true, (later) => this.#start(partition, later));
  }

  #endSeries(partition: Partition<H>, now: number): void {
    this.health.onHealthy(partition.number, now);
    this.#setValue(partition, "");
  }

  #giveUp(partition: Partition<H>, now: number): void {
    this.#held.delete(partition.number);
    this.health.onGivenUp(partition.number, now);
    if (partition.phase !== "running") return this.#release(partition);
    this.#enter(partition, "stopping");
    this.effects.stopWork(partition.hold);
    if (this.grace === 0) this.#abort(partition, now);
    else partition.cancelTimer = this.effects.at(now + this.grace, true, (later) => this.#abort(partition, later));
  }

  #lose(partition: Partition<H>, now: number): void {
    partition.lost = true;
    if (this.#held.get(partition.number) === partition) this.#giveUp(partition, now);
    if (partition.phase === "stopping") this.#abort(partition, now);
    if (partition.phase === "overdue") this.#reportOverdue(partition);
  }

  #abort(partition: Partition<H>, now: number): void {
    this.#enter(partition, "aborted");
    this.effects.abortWork(partition.hold);
    partition.cancelTimer = this.effects.at(now + Math.max(this.grace, PAUSE), true, () => this.#reportOverdue(partition));
  }

  #reportOverdue(partition: Partition<H>): void {
    this.#enter(partition, "overdue");
    if (partition.lost) this.health.hung.add(partition.number);
    else this.#setValue(partition, "hung");
  }

  #setValue(partition: Partition<H>, value: Partition<H>["value"]): void {
    if (value !== partition.value) this.effects.setValue(partition.hold, value);
    partition.value = value;
  }

  #release(partition: Partition<H>): void {
    partition.cancelTimer?.();
    this.#byHold.delete(partition.hold);
    this.effects.release(partition.hold);
  }
}
