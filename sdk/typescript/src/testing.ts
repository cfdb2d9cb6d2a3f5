/** An in-memory cluster for unit tests. Its clients are the real ones, without the network. */

import { Backend } from "./backend.js";
import { Client } from "./client.js";
import { now } from "./clock.js";
import { InvalidArgumentError, NotAcquiredError } from "./errors.js";
import { type Hold, MOST_SLOTS } from "./hold.js";
import { type Leader, same } from "./observer.js";

/** The slots from `first` up to, but without, `end`. */
type Span = [first: number, end: number];

class Lock {
  holders: Hold[] = [];
  waiters: Hold[] = [];
  /** The lock-delays that are running. */
  delays = 0;
  /** Of a semaphore's holders. */
  readonly slots = new Map<Hold, Span[]>();

  admits(hold: Hold): boolean {
    const all = [...this.holders, hold].map(({ request }) => request);
    if (this.delays > 0 || (all.length > 1 && !all.every((request) => request.shared))) return false;
    const taken = all.reduce((sum, { fields }) => sum + (fields.weight ?? 1), 0);
    return taken <= (hold.request.fields.permits ?? Infinity);
  }

  /** Gives a semaphore's holder the lowest free slots. A weight may be too large to list them. */
  assignSlots(hold: Hold): void {
    const weight = hold.request.fields.weight || 1;
    const taken = [...this.slots.values()].flat().sort(([a], [b]) => a - b);
    const spans: Span[] = [];
    let [first, missing] = [0, weight];
    for (const [next, end] of [...taken, [Infinity, Infinity] as Span]) {
      const count = Math.min(missing, next - first);
      if (count > 0) spans.push([first, first + count]);
      [first, missing] = [end, missing - count];
    }
    this.slots.set(hold, spans);
    if (weight > MOST_SLOTS) return;
    hold.slots = spans.flatMap(([first, end]) => Array.from({ length: end - first }, (_, index) => first + index));
  }

  /** The timer of a hold that has no user keeps the process running only for a waiter. */
  keepRunningForWaiters(): void {
    for (const hold of this.holders.filter((hold) => hold.kept || hold.deserted())) {
      if (this.waiters.length > 0) hold.timer?.ref();
      else hold.timer?.unref();
    }
  }
}

class Table {
  /** Each with the lock that guards it. */
  readonly files = new Map<string, { lock: string; content: Buffer }>();
  readonly observers = new Set<() => void>();
  readonly #locks = new Map<string, Lock>();
  readonly #revoked = new WeakSet<Hold>();
  #token = 0n;

  lock(name: string): Lock {
    if (!this.#locks.has(name)) this.#locks.set(name, new Lock());
    return this.#locks.get(name)!;
  }

  acquire(hold: Hold): void {
    const { backend, request } = hold;
    const lock = this.lock(request.name);
    const other = [...lock.holders, ...lock.waiters].find((other) => other.request.shared);
    if (request.shared && other && other.request.fields.permits !== request.fields.permits) {
      return backend.fail(hold, new InvalidArgumentError(`"${request.name}" is in use with other permits`, "other_permits"));
    }
    if ((request.fields.weight ?? 1) > (request.fields.permits ?? Infinity)) {
      return backend.fail(hold, new InvalidArgumentError("the weight is greater than the permits"));
    }
    lock.waiters.push(hold);
    this.#serve(lock);
    if (hold.token || hold.giveUp === Infinity) return;
    const refuse = (reason: string): void =>
      backend.fail(hold, new NotAcquiredError(`cannot acquire "${request.name}": another client has it`, reason));
    if (hold.giveUp === hold.started) refuse("not_acquired");
    else backend.setTimer(hold, hold.giveUp, () => refuse("wait_timeout"));
  }

  remove(hold: Hold, involuntary: boolean): void {
    const lock = this.lock(hold.request.name);
    const delay = hold.request.fields.lock_delay;
    if (delay && lock.holders.includes(hold) && (involuntary || this.#revoked.has(hold))) {
      lock.delays++;
      setTimeout(() => {
        lock.delays--;
        this.#serve(lock);
      }, 1000 * delay);
    }
    lock.holders = lock.holders.filter((other) => other !== hold);
    lock.waiters = lock.waiters.filter((other) => other !== hold);
    lock.slots.delete(hold);
    this.#serve(lock);
  }

  lose(hold: Hold, cause: string, reason: string): void {
    hold.backend.lose(hold, cause, reason);
    this.remove(hold, true);
  }

  revoke(hold: Hold, why: string): void {
    this.#revoked.add(hold);
    hold.backend.lose(hold, `the lock was revoked: ${why}`, "lock_revoked");
    this.#serve(this.lock(hold.request.name));
  }

  leader(name: string): Leader | null {
    const hold = this.lock(name).holders.find((hold) => !hold.request.shared && !this.#revoked.has(hold));
    return hold ? { token: hold.token, value: hold.request.fields.value ?? "" } : null;
  }

  #serve(lock: Lock): void {
    while (lock.waiters[0] && lock.admits(lock.waiters[0])) {
      const hold = lock.waiters.shift()!;
      const limit = hold.request.fields.hold_limit;
      lock.holders.push(hold);
      hold.lease = { until: Infinity };
      if (hold.request.fields.permits) lock.assignSlots(hold);
      hold.backend.grant(hold, ++this.#token);
      if (limit) hold.backend.setTimer(hold, now() + 1000 * limit, () => this.lose(hold, "it reached its hold limit", "hold_limit"));
    }
    lock.keepRunningForWaiters();
    for (const changed of this.observers) changed();
  }
}

class FakeBackend extends Backend {
  constructor(
    private readonly table: Table,
    readonly label: string,
  ) {
    super();
  }

  protected acquire(hold: Hold): void {
    this.table.acquire(hold);
  }

  protected release(hold: Hold): void {
    this.table.remove(hold, false);
    hold.onReleased();
  }

  protected limit(hold: Hold): void {
    this.table.lock(hold.request.name).keepRunningForWaiters();
    hold.onReleased();
  }

  protected onLoss(hold: Hold): void {
    if (!hold.deserted()) return;
    // A cluster would let it expire, but not before its minimum hold time is over.
    if (!hold.mustBeKept()) return this.table.remove(hold, true);
    this.setTimer(hold, hold.keepUntil, () => this.table.remove(hold, true));
    this.table.lock(hold.request.name).keepRunningForWaiters();
  }

  append({ request }: Hold, file: string, data: Buffer): Promise<number> {
    const { lock, content } = this.table.files.get(file) ?? { lock: request.name, content: Buffer.alloc(0) };
    if (request.shared) throw new InvalidArgumentError("an append needs an exclusive hold", "not_exclusive");
    if (lock !== request.name) throw new InvalidArgumentError(`the file "${file}" is bound to the lock "${lock}"`, "wrong_lock");
    this.table.files.set(file, { lock, content: Buffer.concat([content, data]) });
    return Promise.resolve(content.length);
  }

  async *observe(name: string, _: number, signal: AbortSignal): AsyncGenerator<Leader | null, void, undefined> {
    let wake = (): void => {};
    const changed = (): void => wake();
    this.table.observers.add(changed);
    signal.addEventListener("abort", changed);
    try {
      for (let reported: Leader | null | undefined; ; ) {
        signal.throwIfAborted();
        const leader = this.table.leader(name);
        if (reported === undefined || !same(leader, reported)) yield (reported = leader);
        else await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      this.table.observers.delete(changed);
    }
  }
}

/** A cluster in memory. Its clients exclude each other, and lose a lock only when the test says so. */
export class Fake {
  readonly #table = new Table();

  client(label = "fake"): Client {
    return new Client({}, new FakeBackend(this.#table, label));
  }

  /** Lets the holders' leases expire. The next waiter gets the lock while they may still work. */
  lose(name: string): void {
    for (const hold of this.#holds(name)) this.#table.lose(hold, "the test has let its lease expire", "lease_expired");
  }

  /** Revokes the lock as an operator would. The next waiter gets it once the holders release it. */
  revoke(name: string, why = ""): void {
    for (const hold of this.#holds(name)) this.#table.revoke(hold, why);
  }

  /** Returns the labels of the clients that have the lock. */
  holders(name: string): string[] {
    return this.#table.lock(name).holders.map(labelOf);
  }

  /** Returns the labels of the clients that wait for the lock, in order. */
  waiters(name: string): string[] {
    return this.#table.lock(name).waiters.map(labelOf);
  }

  /** Returns all that was appended to a file. */
  read(file: string): Uint8Array {
    return Buffer.from(this.#table.files.get(file)?.content ?? []);
  }

  #holds(name: string): Hold[] {
    const { holders } = this.#table.lock(name);
    if (holders.length === 0) throw new InvalidArgumentError(`nobody holds "${name}"`, "not_found");
    return [...holders];
  }
}

function labelOf(hold: Hold): string {
  return (hold.backend as FakeBackend).label;
}
