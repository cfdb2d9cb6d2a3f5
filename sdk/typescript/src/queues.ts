/**
 * Holds or claims by lock, in order. As on the server, a group is in the queue of each of its locks.
 *
 * All queues agree on the order of two items, so some item is always the first in all of its own.
 */

const NOBODY: ReadonlySet<never> = new Set();

export class Queues<T> {
  readonly #byLock = new Map<string, Set<T>>(); // none is empty

  constructor(private readonly locksOf: (item: T) => readonly string[]) {}

  isEmpty(): boolean {
    return this.#byLock.size === 0;
  }

  names(): string[] {
    return [...this.#byLock.keys()];
  }

  of(name: string): ReadonlySet<T> {
    return this.#byLock.get(name) ?? NOBODY;
  }

  all(): T[] {
    return [...this.#byLock].flatMap(([name, queue]) => [...queue].filter((item) => this.locksOf(item)[0] === name));
  }

  first(name: string): T | undefined {
    return this.#byLock.get(name)?.values().next().value;
  }

  /** Reports whether no other item is ahead of it, or would be. */
  isNext(item: T): boolean {
    return this.locksOf(item).every((name) => (this.first(name) ?? item) === item);
  }

  append(item: T): void {
    for (const name of this.locksOf(item)) this.#byLock.getOrInsertComputed(name, () => new Set()).add(item);
  }

  prepend(front: Queues<T>): void {
    for (const [name, queue] of front.#byLock) this.#byLock.set(name, new Set([...queue, ...this.of(name)]));
  }

  remove(item: T): void {
    for (const name of this.locksOf(item)) {
      const queue = this.#byLock.get(name);
      queue?.delete(item);
      if (queue?.size === 0) this.#byLock.delete(name);
    }
  }

  /** Returns an item's locks, and those that the items at the front of their queues wait for. */
  awaitedLocks(item: T): string[] {
    const items = new Set([item]);
    for (const other of items) {
      for (const name of this.locksOf(other)) items.add(this.first(name) ?? item);
    }
    return [...items].flatMap(this.locksOf);
  }
}
