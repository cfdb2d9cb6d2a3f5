/**
 * Waiting holds by lock. As on the server, a group is in the queue of each of its locks.
 *
 * All queues agree on the order of two holds, so some hold is always the first in all of its own.
 * Each selector and weight counts as a lock here, so that nobody waits behind a caller for other slots.
 */

import type { Hold } from "./hold.js";

const NOBODY: ReadonlySet<Hold> = new Set();

export class Queues {
  readonly #byLock = new Map<string, Set<Hold>>(); // none is empty

  isEmpty(): boolean {
    return this.#byLock.size === 0;
  }

  names(): string[] {
    return [...this.#byLock.keys()];
  }

  of(name: string): ReadonlySet<Hold> {
    return this.#byLock.get(name) ?? NOBODY;
  }

  holds(): Hold[] {
    return [...this.#byLock].flatMap(([name, queue]) => [...queue].filter((hold) => hold.request.queues[0] === name));
  }

  first(name: string): Hold | undefined {
    return this.#byLock.get(name)?.values().next().value;
  }

  isNext(hold: Hold): boolean {
    return hold.request.queues.every((name) => this.first(name) === hold);
  }

  append(hold: Hold): void {
    for (const name of hold.request.queues) this.#byLock.getOrInsertComputed(name, () => new Set()).add(hold);
  }

  prepend(front: Queues): void {
    for (const [name, queue] of front.#byLock) this.#byLock.set(name, new Set([...queue, ...this.of(name)]));
  }

  remove(hold: Hold): void {
    for (const name of hold.request.queues) {
      const queue = this.#byLock.get(name);
      queue?.delete(hold);
      if (queue?.size === 0) this.#byLock.delete(name);
    }
  }

  /** Returns a hold's locks, and those that the holds at the front of their queues wait for. */
  awaitedLocks(hold: Hold): string[] {
    const holds = new Set([hold]);
    for (const { request } of holds) {
      for (const name of request.queues) holds.add(this.first(name) ?? hold);
    }
    return [...holds].flatMap(({ request }) => request.queues);
  }
}
