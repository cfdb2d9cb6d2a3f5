/**
 * Follows an election.
 *
 * Every reported state comes from a linearizable read, so states never go back in time, whichever
 * server answers. A watch only tells the observer when to read, and a periodic read covers a watch
 * that hangs.
 */

import { Alarm, jitter, keepRunning, now } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { holderOf, type ListedLock } from "./queries.js";
import { call, parse, pathOf } from "./send.js";
import type { Holder } from "./state.js";
import type { Turns } from "./turns.js";
import { ClusterWatch, SILENCE } from "./watch.js";

/** The winner of an election: its fencing token, and the value that it published. */
export interface Leader {
  readonly token: bigint;
  readonly value: string;
}

/** @internal */
export type Leaders = AsyncGenerator<Leader | null, void, undefined>;

/** @internal */
export function leaderOf(holders: readonly Holder[]): Leader | null {
  const holder = holders.find(({ mode, revoked, kept }) => mode === "exclusive" && !revoked && !kept);
  return holder ? { token: holder.token, value: holder.value } : null;
}

/** @internal */
export function same(leader: Leader | null, reported: Leader | null | undefined): boolean {
  return reported !== undefined && leader?.token === reported?.token && leader?.value === reported?.value;
}

/** @internal */
export async function* observe(cluster: Cluster, turns: Turns, name: string, within: number, signal: AbortSignal): Leaders {
  const changed = new Alarm();
  let reported: Leader | null | undefined;
  const onEvent = (text: string): void => {
    const { locks, anew } = parse(text) as { locks: ListedLock[]; anew?: boolean };
    const leader = leaderOf(locks.at(-1)?.holders.map(holderOf) ?? []);
    if ((anew || locks.length > 0) && !same(leader, reported)) changed.ring();
  };
  const watch = new ClusterWatch(cluster, name, { onEvent, onBreak: changed.ring, signal });
  for (let confirmed = now(); ; ) {
    const hedge = Math.min(cluster.hedge(), within / 10);
    const query = { path: pathOf("locks", name), signature: "holders", deadline: confirmed + within, hedge, signal };
    const { body, sent } = await turns.take(() => call<ListedLock>(cluster, query), signal).finally(keepRunning());
    const leader = leaderOf(body.holders.map(holderOf));
    const isNews = !same(leader, reported);
    if (isNews) yield (reported = leader);
    confirmed = isNews ? now() : sent; // the reader's time does not count
    const pause = Math.min(within / 3, watch.start() ? SILENCE : 1000) * jitter(0.8, 1);
    await changed.sleepUntil(now() + pause, signal).finally(keepRunning());
  }
}
