/**
 * The decisions of one worker of a fleet. It has no clock, timer or I/O, so a test can draw its inputs.
 *
 * Workers in all languages follow one convention, which docs/protocol.md describes.
 */

export const PAUSE = 1000; // before anything that has ended or failed is repeated
export const MOST_WAITING = 64; // acquires, so that the session's window has room for the application's own

const LOOKUP_GAP = 250;
const WATCHED_INTERVAL = 5000; // a watch can hang
const UNWATCHED_INTERVAL = 1000;

/**
 * Returns how many partitions a member is due, or nothing if its token is not among the members.
 * The oldest members get the remainder. So a join raises nobody's share, and a leave lowers nobody's.
 */
export function shareOf(partitions: number, members: readonly bigint[], own: bigint): number | undefined {
  if (!members.includes(own)) return undefined;
  const rank = members.filter((token) => token < own).length;
  return Math.floor((partitions + members.length - 1 - rank) / members.length);
}

/** `H` is an acquire of one partition, and later its hold. None of these may call the Share before it has returned. */
export interface Effects<H> {
  /** Begins an acquire of any partition. `onGrant` or `onLoss` follows, unless it is released. */
  ask(): H;
  /** Cancels an acquire, or releases its hold. */
  release(hold: H): void;
  /** `onReturn` follows. */
  startWork(partition: number, hold: H): void;
  stopWork(partition: number, hold: H): void;
  /** The partition's work starts only when that under an earlier hold has returned. */
  reportDelay(partition: number): void;
}

/** The partitions of one worker. Call `advance` after each change, and at the moment that it returns. */
export class Share<H> {
  due = 0;
  readonly #waiting = new Set<H>(); // oldest first
  readonly #held = new Map<number, H>(); // by partition, oldest first; without those whose work has to stop
  readonly #partitions = new Map<H, number>(); // of those
  readonly #working = new Map<number, H>(); // by partition: the hold under which work runs, even a lost one
  readonly #restarts = new Map<number, number>(); // by partition, earliest first
  #asksFrom = -Infinity;

  constructor(private readonly effects: Effects<H>) {}

  isWorking(): boolean {
    return this.#working.size > 0;
  }

  onGrant(hold: H, partition: number): void {
    if (!this.#waiting.delete(hold)) return; // the grant has raced with the cancellation
    if (this.#held.has(partition)) this.#giveUp(partition); // the earlier hold has ended unnoticed
    this.#held.set(partition, hold);
    this.#partitions.set(hold, partition);
    this.#start(partition);
  }

  /** An acquire has failed, or a hold is lost. */
  onLoss(hold: H, now: number): void {
    const partition = this.#partitions.get(hold);
    if (partition !== undefined) this.#giveUp(partition);
    else if (this.#waiting.delete(hold)) this.effects.release(hold);
    else return;
    this.#asksFrom = now + PAUSE;
  }

  onReturn(partition: number, now: number): void {
    const hold = this.#working.get(partition)!;
    this.#working.delete(partition);
    if (this.#partitions.has(hold)) {
      this.#restarts.set(partition, now + PAUSE);
      return;
    }
    this.effects.release(hold);
    if (this.#held.has(partition)) this.#start(partition); // it was granted again while this work outlived its lease
  }

  /** Does what is due, and returns when more will be. */
  advance(now: number): number {
    for (const hold of this.#surplusOf(this.#waiting)) {
      this.#waiting.delete(hold);
      this.effects.release(hold);
    }
    for (const partition of this.#surplusOf(this.#held.keys())) this.#giveUp(partition);
    return Math.min(this.#ask(now), this.#restart(now));
  }

  #missing(): number {
    return this.due - this.#held.size - this.#waiting.size;
  }

  /** Returns the newest first. */
  #surplusOf<T>(items: Iterable<T>): T[] {
    return this.#missing() < 0 ? [...items].slice(this.#missing()).reverse() : [];
  }

  #ask(now: number): number {
    if (now < this.#asksFrom) return this.#asksFrom;
    while (this.#missing() > 0 && this.#waiting.size < MOST_WAITING) this.#waiting.add(this.effects.ask());
    return Infinity;
  }

  #restart(now: number): number {
    for (const [partition, moment] of this.#restarts) {
      if (now < moment) return moment;
      this.#restarts.delete(partition);
      this.#start(partition);
    }
    return Infinity;
  }

  #start(partition: number): void {
    if (this.#working.has(partition)) return this.effects.reportDelay(partition);
    const hold = this.#held.get(partition)!;
    this.#working.set(partition, hold);
    this.effects.startWork(partition, hold);
  }

  #giveUp(partition: number): void {
    const hold = this.#held.get(partition)!;
    this.#held.delete(partition);
    this.#partitions.delete(hold);
    this.#restarts.delete(partition);
    if (this.#working.get(partition) === hold) this.effects.stopWork(partition, hold);
    else this.effects.release(hold);
  }
}

/** When a member looks the members up. One lookup runs at a time, so none overrides a newer one. */
export class Lookups {
  #began = -Infinity;
  #ended = -Infinity;
  #running = false;
  #changed = false;
  #failed = false;

  onChange(): void {
    this.#changed = true;
  }

  onBegin(now: number): void {
    [this.#began, this.#running, this.#changed] = [now, true, false];
  }

  onEnd(now: number, failed: boolean): void {
    [this.#ended, this.#running, this.#failed] = [now, false, failed];
  }

  /** The intervals count from the end of a lookup, so that a slow cluster gets fewer. */
  next(watched: boolean): number {
    if (this.#running) return Infinity;
    if (this.#failed) return this.#ended + PAUSE;
    if (this.#changed) return this.#began + LOOKUP_GAP;
    return this.#ended + (watched ? WATCHED_INTERVAL : UNWATCHED_INTERVAL);
  }
}
