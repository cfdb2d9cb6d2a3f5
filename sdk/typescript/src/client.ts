import { inspect } from "node:util";
import type { Backend } from "./backend.js";
import { Engine } from "./engine.js";
import { closedError, InvalidArgumentError, NotAcquiredError } from "./errors.js";
import { Hold } from "./hold.js";
import { type FleetLock, groupOf, type Held, type HeldLock, type LockGroup, lockOf, type PoolLock } from "./lock.js";
import type { Leader } from "./observer.js";
import type {
  ClientOptions, DivideOptions, LeadOptions, LockOptions, ObserveOptions, QueryOptions, ReadOptions, TryOptions, WorkerOptions,
} from "./options.js";
import { check, checkName, namesOf, requestOf } from "./request.js";
import { settingsOf } from "./settings.js";
import type { PartitionSlot } from "./slots.js";
import type { LockState, StoredFile } from "./state.js";
import type { WorkerStatus } from "./status.js";
import { MOST_PARTITIONS, Worker } from "./worker.js";

type Callback<L, T> = (lock: L) => T | PromiseLike<T>;
// The overloads for these options have PoolLock as a type parameter, which the compiler ignores when it
// compares overloads. So a subclass or a mock that knows only HeldLock is still a Client.
type Selecting = { select: string };
type OfPool = { pool: true } | Selecting;
type InBackground = { releaseInBackground: true };

const ENDED = new Error("the call has ended"); // an abort without a reason would make one each time
const CLIENT_OPTIONS = ["servers", "ca", "cert", "key", "token", "tokenFile", "label", "retryForMs"];
const WORKER_OPTIONS = ["ttlMs", "graceMs", "signal"];
const LEAD_OPTIONS = ["ttlMs", "waitMs", "signal", "value"];
const LOCK_OPTIONS = [
  ...LEAD_OPTIONS,
  "mode", "permits", "pool", "select", "weight", "holdLimitMs", "lockDelayMs", "atLeastMs", "ifAvailable", "releaseInBackground",
];

/** Without types, a misspelled option such as `ttl` would be ignored. */
function checkOptions(options: object, known: string[]): void {
  if (typeof options !== "object" || !options) throw new InvalidArgumentError("the options must be an object");
  for (const [key, value] of Object.entries(options)) {
    if (!known.includes(key)) throw new InvalidArgumentError(`unknown option ${key}; expected ${known.join(", ")}`);
    const least = ["waitMs", "lockDelayMs", "atLeastMs", "graceMs"].includes(key) ? 0 : 1;
    if (key.endsWith("Ms") && value !== undefined && !(typeof value === "number" && value >= least)) {
      throw new InvalidArgumentError(`${key} must be a number of milliseconds, at least ${least}, not ${String(value)}`);
    }
  }
}

/**
 * A client for a dlm cluster. One is enough for a process. `import` and `require` share one copy of the library.
 *
 * A blocked event loop stops renewals and abort events. A late renewal emits a DlmWarning, and a waiter that is
 * blocked for more than 10 s queues again at the back. A suspend counts against the lease, and so does a forward
 * step of the wall clock.
 *
 * A held lock, a wait, a pending write, an observer or a worker keeps the process running; an idle client does not.
 * After `process.exit`, locks expire with their TTL. The client keeps one session without locks for five minutes,
 * so that its next acquire takes one round trip. Others, and any that counts against a quota, close after at most 10 s.
 */
export class Client {
  readonly #backend: Backend;
  readonly #workers = new Set<Worker>(); // oldest first

  /** Checks the settings. It does not connect yet. */
  constructor(options?: ClientOptions);
  /** @internal */
  constructor(options: ClientOptions, fake: Backend);
  constructor(options: ClientOptions = {}, fake?: Backend) {
    checkOptions(options, CLIENT_OPTIONS);
    this.#backend = fake ?? new Engine(settingsOf(options), options.label, options.retryForMs ?? 30_000, new WeakRef(this));
  }

  /**
   * Runs a callback under a lock, as `navigator.locks.request` does, and returns its result. Rejects
   * with the callback's error if it has one, and otherwise with LockLostError if the lock was lost.
   * The callback does not start if the lock is already known to be lost.
   */
  request<T>(name: string, callback: Callback<HeldLock, T>): Promise<T>;
  request<T, L extends PoolLock = PoolLock>(name: string, options: LockOptions & OfPool, callback: Callback<L, T>): Promise<T>;
  request<T, L extends PoolLock = PoolLock>(name: string, options: TryOptions & OfPool, callback: Callback<L | null, T>): Promise<T>;
  request<T>(name: string, options: LockOptions, callback: Callback<HeldLock, T>): Promise<T>;
  request<T>(name: string, options: TryOptions, callback: Callback<HeldLock | null, T>): Promise<T>;
  request<T>(name: string, options: LockOptions | TryOptions | Callback<HeldLock, T>, callback?: Callback<HeldLock, T>): Promise<T> {
    if (typeof options === "function") return this.#run([name], {}, options, lockOf);
    return this.#run([name], options, callback, lockOf);
  }

  // With only `pool`, the result stays a HeldLock, because programs assign other locks to the same variable.
  /** Acquires named slots, which the caller must release. */
  acquire<L extends PoolLock = PoolLock>(name: string, options: LockOptions & Selecting & InBackground): Promise<L & Disposable>;
  acquire<L extends PoolLock = PoolLock>(name: string, options: TryOptions & Selecting & InBackground): Promise<(L & Disposable) | null>;
  acquire<L extends PoolLock = PoolLock>(name: string, options: LockOptions & Selecting): Promise<L>;
  acquire<L extends PoolLock = PoolLock>(name: string, options: TryOptions & Selecting): Promise<L | null>;
  /** Acquires a lock whose release does not wait, so that a plain `using` can release it too. */
  acquire(name: string, options: LockOptions & { releaseInBackground: true }): Promise<HeldLock & Disposable>;
  acquire(name: string, options: TryOptions & { releaseInBackground: true }): Promise<(HeldLock & Disposable) | null>;
  /** Acquires a lock that the caller must release, also after a loss. With only `pool`, add `as PoolLock`. */
  acquire(name: string, options?: LockOptions): Promise<HeldLock>;
  acquire(name: string, options: TryOptions): Promise<HeldLock | null>;
  acquire(name: string, options: LockOptions | TryOptions = {}): Promise<HeldLock | null> {
    return this.#acquire([name], options, false, false).then((hold) => hold && lockOf(hold));
  }

  /**
   * Like `request`, for up to 256 locks. They are granted together or not at all, so two such calls cannot deadlock.
   * Of named slots, a group gets only the numbers, and leaves them dirty.
   */
  requestAll<T>(names: Iterable<string>, callback: Callback<LockGroup, T>): Promise<T>;
  requestAll<T>(names: Iterable<string>, options: LockOptions, callback: Callback<LockGroup, T>): Promise<T>;
  requestAll<T>(names: Iterable<string>, options: TryOptions, callback: Callback<LockGroup | null, T>): Promise<T>;
  async requestAll<T>(
    names: Iterable<string>,
    options: LockOptions | TryOptions | Callback<LockGroup, T>,
    callback?: Callback<LockGroup, T>,
  ): Promise<T> {
    if (typeof options === "function") return this.#run(namesOf(names), {}, options, groupOf);
    return this.#run(namesOf(names), options, callback, groupOf);
  }

  /** Like `acquire`, for the locks of `requestAll`. */
  acquireAll(names: Iterable<string>, options: LockOptions & { releaseInBackground: true }): Promise<LockGroup & Disposable>;
  acquireAll(names: Iterable<string>, options: TryOptions & { releaseInBackground: true }): Promise<(LockGroup & Disposable) | null>;
  acquireAll(names: Iterable<string>, options?: LockOptions): Promise<LockGroup>;
  acquireAll(names: Iterable<string>, options: TryOptions): Promise<LockGroup | null>;
  async acquireAll(names: Iterable<string>, options: LockOptions | TryOptions = {}): Promise<LockGroup | null> {
    const hold = await this.#acquire(namesOf(names), options, false, false);
    return hold && groupOf(hold);
  }

  /**
   * Waits to win an election, and runs a callback as the leader. Returning from it resigns. The lock's
   * signal aborts a quarter of the TTL (at most 10 s) early, to leave the leader time to stop.
   * Candidates lead in the order in which they asked.
   */
  lead<T>(name: string, options: LeadOptions, callback: Callback<HeldLock, T>): Promise<T> {
    return this.#run([name], options, callback, lockOf, true);
  }

  /**
   * Joins a fleet, and calls `work` for each partition of its share. All callers with this name, in any
   * language, divide the partitions 0 to `partitions` - 1 evenly.
   *
   * The work must end once `lock.signal` aborts: for a handover, a revocation, or as early before the end of
   * the lease as with `lead`. Pass `lock.ioSignal` to its I/O, so that a handover lets a step finish. The partition
   * moves only after the work has ended, or when the lease has expired, and gets a higher `lock.token`.
   *
   * Work that ends by itself starts again after 1 s, under the same hold. While it throws, that pause doubles up to a
   * quarter of the TTL. The worker leaves its share to the others while its work on a lost partition hangs, or if
   * all its work keeps failing and theirs does not. The call outlasts losses and outages, and emits them and the
   * work's errors as a DlmWarning.
   *
   * The call settles only after all its work has. It resolves once `signal` has aborted. It rejects with
   * LockLostError after `close`, and with any error that repeating cannot cure: AccessDeniedError unless the
   * token has only expired, TlsError, ClusterMismatchError, ServerTooOldError, or InvalidArgumentError, as for
   * another number of partitions.
   */
  async divide(name: string, options: DivideOptions, work: (partition: number, lock: FleetLock) => unknown): Promise<void> {
    this.#check([name], options, ["partitions", ...WORKER_OPTIONS]);
    const { partitions } = options;
    const valid = Number.isInteger(partitions) && partitions >= 1 && partitions <= MOST_PARTITIONS;
    check(valid, `partitions must be an integer from 1 to ${MOST_PARTITIONS}, not ${inspect(partitions)}`);
    check(typeof work === "function", "the work is missing");
    await this.#serve(new Worker(this.#backend, name, partitions, options, ({ number }, lock) => work(number, lock)));
  }

  /**
   * Like `divide`, but the partitions are the slots in service of the pool `NAME/partitions`, which `dlm pools` can
   * change while the fleet runs. Disabling a slot stops its work as a handover does. Rejects with NotFoundError if
   * there is no such pool.
   */
  async dividePool(name: string, options: WorkerOptions, work: (slot: PartitionSlot, lock: FleetLock) => unknown): Promise<void> {
    this.#check([name], options, WORKER_OPTIONS);
    check(typeof work === "function", "the work is missing");
    await this.#serve(new Worker(this.#backend, name, undefined, options, work));
  }

  async #serve(worker: Worker): Promise<void> {
    this.#workers.add(worker);
    await worker.run().finally(() => this.#workers.delete(worker));
  }

  /** Describes this client's oldest running call of `divide` or `dividePool` for a fleet. It makes no request, so it suits a readiness probe. */
  workerStatus(name: string): WorkerStatus {
    checkName(name);
    const worker = this.#workers.values().find((worker) => worker.name === name);
    return worker?.status() ?? { state: "stopped", ready: false, partitions: [] };
  }

  /** Yields the leader of an election, or null if there is none, and then each change. A slow reader may skip states. */
  async *observe(name: string, options: ObserveOptions = {}): AsyncGenerator<Leader | null, void, undefined> {
    this.#check([name], options, ["withinMs", "signal"]);
    yield* this.#stream(options, (signal) => this.#backend.observe(name, options.withinMs ?? 15_000, signal));
  }

  /** Returns a lock's holders and waiters. They may have changed by the time that the result arrives. */
  async lookup(name: string, options: QueryOptions = {}): Promise<LockState> {
    this.#check([name], options, ["signal"]);
    return this.#ask(options, (signal) => this.#backend.queries.lookup(name, signal));
  }

  /** Asks the cluster whether a token, usually another client's, belongs to a current hold of a lock. */
  async check(name: string, token: bigint, options: QueryOptions = {}): Promise<boolean> {
    this.#check([name], options, ["signal"]);
    check(typeof token === "bigint" && token > 0n && token < 2n ** 64n, "a token must be a positive bigint of up to 64 bits");
    return this.#ask(options, (signal) => this.#backend.queries.check(name, token, signal));
  }

  /** Yields the stored files whose names have a prefix, in the order of the names. */
  async *files(prefix = "", options: QueryOptions = {}): AsyncGenerator<StoredFile, void, undefined> {
    this.#check([], options, ["signal"]);
    check(typeof prefix === "string" && prefix.isWellFormed(), "a prefix must be a well-formed string");
    yield* this.#stream(options, (signal) => this.#backend.queries.files(prefix, signal));
  }

  /**
   * Yields a stored file in pieces, at least up to the length that it had at the start. It needs no lock,
   * and survives a failover. Throws NotFoundError if the file is missing, or is deleted or replaced meanwhile.
   */
  async *read(file: string, options: ReadOptions = {}): AsyncGenerator<Uint8Array, void, undefined> {
    this.#check([file], options, ["offset", "signal"]);
    const { offset = 0 } = options;
    check(Number.isSafeInteger(offset) && offset >= 0, "offset must be a number of bytes, at least 0");
    yield* this.#stream(options, (signal) => this.#backend.queries.read(file, offset, signal));
  }

  /**
   * Ends all waits, and aborts the signal of each lock. A lock stays taken until its callback has ended
   * or it is released. Waits up to 5 s for the callbacks.
   *
   * A lock from `acquire` is no longer renewed. It is released by `release` or when the process has nothing left
   * to do, or else expires. If its slots have been marked, `close` releases it.
   */
  close(): Promise<void> {
    return this.#backend.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Returns a signal that follows the caller's, the client's close and a controller, and a function to call at the end. */
  #begin(given: AbortSignal | undefined, query = new AbortController()): [AbortSignal, () => void] {
    given?.throwIfAborted();
    const onClose = (): void => query.abort(closedError());
    this.#backend.onClose.add(onClose);
    return [given ? AbortSignal.any([given, query.signal]) : query.signal, () => this.#backend.onClose.delete(onClose)];
  }

  async #ask<T>({ signal: given }: QueryOptions, ask: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const [signal, end] = this.#begin(given);
    return ask(signal).finally(end);
  }

  async *#stream<T>(
    { signal: given }: QueryOptions,
    open: (signal: AbortSignal) => AsyncIterable<T> | Iterable<T>,
  ): AsyncGenerator<T, void, undefined> {
    const stream = new AbortController();
    const [signal, end] = this.#begin(given, stream);
    try {
      for await (const item of open(signal)) {
        yield item;
        signal.throwIfAborted();
      }
    } finally {
      end();
      stream.abort(ENDED); // that closes its connections
    }
  }

  #check(names: readonly string[], options: object, known: string[]): void {
    if (this.#backend.closed) throw closedError();
    for (const name of names) checkName(name);
    checkOptions(options, known);
  }

  async #run<L extends Held, T>(
    names: readonly string[],
    options: LockOptions | TryOptions,
    callback: Callback<L, T> | undefined,
    wrap: (hold: Hold) => L,
    leads = false,
  ): Promise<T> {
    if (typeof callback !== "function") throw new InvalidArgumentError("the callback is missing");
    const hold = await this.#acquire(names, options, leads, true);
    hold?.requireUsable();
    const lock = hold && wrap(hold);
    let result: T;
    try {
      result = await callback(lock as L); // null only with ifAvailable, whose overload allows it
    } catch (error) {
      await hold?.end();
      throw error;
    }
    await lock?.release();
    return result;
  }

  async #acquire(names: readonly string[], options: LockOptions | TryOptions, leads: boolean, scoped: boolean): Promise<Hold | null> {
    this.#check(names, options, leads ? LEAD_OPTIONS : LOCK_OPTIONS);
    const [request, { signal, ifAvailable }] = [requestOf(names, options, leads), options];
    signal?.throwIfAborted();
    const hold = new Hold(this.#backend, request, scoped);
    const cancel = (): void => {
      if (!hold.token) hold.fail(signal?.reason);
    };
    signal?.addEventListener("abort", cancel);
    try {
      this.#backend.start(hold);
      await hold.granted;
      return hold;
    } catch (error) {
      if (ifAvailable && error instanceof NotAcquiredError) return null;
      throw error;
    } finally {
      signal?.removeEventListener("abort", cancel);
    }
  }
}
