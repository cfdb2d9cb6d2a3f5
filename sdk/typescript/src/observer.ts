/**
 * Follows an election.
 *
 * Every reported state comes from a linearizable read, so states never go back in time, whichever
 * server answers. A watch only tells the observer when to read, and a periodic read covers a watch
 * that hangs.
 */

import { Alarm, jitter, keepRunning, now } from "./clock.js";
import { type Cluster, parse, pathOf } from "./cluster.js";
import { holderOf, type Party } from "./queries.js";
import { ClusterWatch, SILENCE, type Watches } from "./watch.js";

/** The winner of an election: its fencing token, and the value that it published. */
export interface Leader {
  readonly token: bigint;
  readonly value: string;
}

interface LockInfo {
  holders: Party[];
}

function leaderOf(lock: LockInfo | undefined): Leader | null {
  const party = lock?.holders.find(({ mode, revoked, kept }) => mode === "exclusive" && !revoked && !kept);
  if (!party) return null;
  const { token, value } = holderOf(party);
  return { token, value };
}

/** @internal */
export function same(a: Leader | null, b: Leader | null): boolean {
  return a?.token === b?.token && a?.value === b?.value;
}

/** @internal */
export class Observer {
  readonly #changed = new Alarm();
  #leader: Leader | null = null;

  constructor(
    private readonly cluster: Cluster,
    private readonly watches: Watches,
    private readonly name: string,
    private readonly within: number,
    private readonly signal: AbortSignal,
  ) {}

  async *states(): AsyncGenerator<Leader | null, void, undefined> {
    const watcher = { onEvent: (text: string) => this.#onEvent(text), onBreak: this.#changed.ring, signal: this.signal };
    const watch = new ClusterWatch(this.cluster, this.watches, this.name, watcher);
    await this.#read(now());
    for (;;) {
      const reported = this.#leader;
      yield reported;
      for (let confirmed = now(); same(this.#leader, reported); ) {
        const pause = Math.min(this.within / 3, watch.start() ? SILENCE : 1000) * jitter(0.8, 1);
        await this.#changed.sleepUntil(now() + pause, this.signal).finally(keepRunning());
        confirmed = await this.#read(confirmed);
      }
    }
  }

  async #read(confirmed: number): Promise<number> {
    const hedge = Math.min(this.cluster.hedge(1000), this.within / 10);
    const call = { path: pathOf("locks", this.name), deadline: confirmed + this.within, hedge, signal: this.signal };
    const reply = await this.watches.reads.take(() => this.cluster.call<LockInfo>(call), this.signal).finally(keepRunning());
    this.#leader = leaderOf(reply.body);
    return reply.sent;
  }

  #onEvent(text: string): void {
    const { locks, anew } = parse(text) as { locks: LockInfo[]; anew?: boolean };
    if ((anew || locks.length > 0) && !same(leaderOf(locks.at(-1)), this.#leader)) this.#changed.ring();
  }
}
