/** The holds of one client, whether a cluster or the fake grants them. */

import { keepRunning, now, Patience, sleep } from "./clock.js";
import { GRACE, type Hold, type Owner } from "./hold.js";
import type { Leader } from "./observer.js";
import type { Queries } from "./queries.js";
import type { Watch, Watcher } from "./watch.js";

const releases = new Patience(GRACE);

export abstract class Backend implements Owner {
  abstract readonly queries: Queries;
  closed = false;
  readonly onClose = new Set<() => void>();
  /** Started, and neither ended nor forgotten, in order. */
  protected readonly holds = new Set<Hold>();
  protected readonly releasing = new Set<Hold>();
  /** By lock: the holds whose background release has no answer. */
  protected readonly unawaited = new Map<string, Set<Hold>>();

  /** Calls the hold's `awaitGrant`, and later its `grant` or `fail`. */
  protected abstract acquire(hold: Hold): void;
  abstract observe(name: string, within: number, signal: AbortSignal): AsyncGenerator<Leader | null, void, undefined>;
  /** Returns a watch that has not started yet. */
  abstract watch(name: string, watcher: Watcher): Watch;
  /** Sets a worker's timer, and returns a function that cancels it. */
  abstract after(delay: number, action: () => void): () => void;
  /** Keeps the process running for a worker, until the returned function is called. */
  abstract keepRunning(): () => void;

  /** Gives up whatever no hold needs, and reports whether that is done. */
  protected disconnect(): boolean {
    return true;
  }

  now(): number {
    return now();
  }

  limitWait(onEnd: () => void): () => void {
    return releases.begin(onEnd);
  }

  start(hold: Hold): void {
    this.holds.add(hold);
    this.acquire(hold);
  }

  /** Forgets a lost hold that its user may never end. A callback always ends, and a close waits for that. */
  onGivenUp(hold: Hold): void {
    if (!hold.scoped) this.holds.delete(hold);
  }

  onEnded(hold: Hold): void {
    this.holds.delete(hold);
    this.releasing.add(hold);
    if (!hold.request.releaseInBackground || !hold.token) return;
    for (const name of hold.request.names) this.unawaited.getOrInsertComputed(name, () => new Set()).add(hold);
  }

  onReleased(hold: Hold): void {
    this.releasing.delete(hold);
    for (const name of hold.request.names) {
      const unawaited = this.unawaited.get(name);
      unawaited?.delete(hold);
      if (unawaited?.size === 0) this.unawaited.delete(name);
    }
  }

  /** Returns the holds of these locks whose background release has no answer. They must not fail a new acquire. */
  unawaitedReleases(names: readonly string[]): readonly Hold[] {
    return this.unawaited.size > 0 ? names.flatMap((name) => [...(this.unawaited.get(name) ?? [])]) : [];
  }

  /** Ends the waits, reports each lock as lost, and gives the callbacks time to end. */
  close(): Promise<void> {
    this.closed = true;
    for (const hold of [...this.holds].reverse()) hold.lose("the client was closed", "client_closed"); // so that no waiter moves up
    for (const hold of [...this.holds]) hold.notify();
    for (const action of this.onClose) action();
    for (const hold of [...this.holds]) if (hold.endsWithClient()) void hold.end();
    return this.windDown([...this.holds].filter((hold) => hold.scoped), GRACE);
  }

  protected async windDown(callbacks: Hold[], patience: number): Promise<void> {
    for (const deadline = now() + patience; now() < deadline; await sleep(2).finally(keepRunning())) {
      if (this.disconnect() && callbacks.every((hold) => hold.ended) && this.releasing.size === 0) return;
    }
  }
}
