/** The holds of one client, whether a cluster or the fake grants them. */

import { keepRunning, now, sleep } from "./clock.js";
import type { UnavailableError } from "./errors.js";
import { byName, GRACE, type Hold, type Owner } from "./hold.js";
import type { Leaders } from "./observer.js";
import type { Queries } from "./queries.js";
import { Queues } from "./queues.js";
import type { Watch, Watcher } from "./watch.js";

export abstract class Backend implements Owner {
  abstract readonly queries: Queries;
  closed = false;
  readonly onClose = new Set<() => void>();
  /** Started, and neither ended nor forgotten, in order. */
  protected readonly holds = new Set<Hold>();
  protected readonly releasing = new Set<Hold>();
  /** The holds whose background release has no answer. */
  protected readonly unawaited = new Queues(byName);

  /** Calls the hold's `awaitGrant`, and later its `grant` or `fail`. */
  protected abstract acquire(hold: Hold): void;
  abstract observe(name: string, within: number, signal: AbortSignal): Leaders;
  abstract after(delay: number, action: () => void, awaited?: boolean): () => void;
  /** Returns a watch that has not started yet. */
  abstract watch(name: string, watcher: Watcher): Watch;
  /** Reports whether a hold waits in the server's queue, in a session that gets its answers. */
  abstract isQueued(hold: Hold): boolean;
  /** Returns what is known of why no server answers. */
  abstract outage(): UnavailableError;

  /** Gives up whatever no hold needs, and reports whether that is done. */
  protected disconnect(): boolean {
    return true;
  }

  now(): number {
    return now();
  }

  keepRunning(): () => void {
    return keepRunning();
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
    if (hold.request.releaseInBackground && hold.token) this.unawaited.append(hold);
  }

  onReleased(hold: Hold): void {
    this.releasing.delete(hold);
    this.unawaited.remove(hold);
  }

  /** Returns the holds of these locks whose background release has no answer. They must not fail a new acquire. */
  unawaitedReleases(names: readonly string[]): readonly Hold[] {
    return this.unawaited.isEmpty() ? [] : names.flatMap((name) => [...this.unawaited.of(name)]);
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
