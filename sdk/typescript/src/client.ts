import type { Backend } from "./backend.js";
import { link } from "./clock.js";
import { Engine } from "./engine.js";
import { closedError, InvalidArgumentError, NotAcquiredError } from "./errors.js";
import { Hold } from "./hold.js";
import { type Lock, lockOf } from "./lock.js";
import type { Leader } from "./observer.js";
import type { ClientOptions, LeadOptions, LockOptions, ObserveOptions, TryOptions } from "./options.js";
import { checkName, requestOf } from "./request.js";
import { settingsOf } from "./settings.js";

type Callback<L, T> = (lock: L) => T | PromiseLike<T>;

const CLIENT_OPTIONS = ["servers", "ca", "cert", "key", "token", "tokenFile", "label", "retryForMs"];
const LEAD_OPTIONS = ["ttlMs", "waitMs", "signal", "value"];
const LOCK_OPTIONS = [...LEAD_OPTIONS, "mode", "permits", "weight", "holdLimitMs", "lockDelayMs", "atLeastMs", "ifAvailable", "releaseInBackground"];

/** Without types, a misspelled option such as `ttl` would be ignored. */
function checkOptions(options: object, known: string[]): void {
  if (typeof options !== "object" || !options) throw new InvalidArgumentError("the options must be an object");
  for (const [key, value] of Object.entries(options)) {
    if (!known.includes(key)) throw new InvalidArgumentError(`unknown option ${key}; expected ${known.join(", ")}`);
    const least = ["waitMs", "lockDelayMs", "atLeastMs"].includes(key) ? 0 : 1;
    if (key.endsWith("Ms") && value !== undefined && !(typeof value === "number" && value >= least)) {
      throw new InvalidArgumentError(`${key} must be a number of milliseconds, at least ${least}, not ${String(value)}`);
    }
  }
}

/** A client for a dlm cluster. One is enough for a process. */
export class Client {
  readonly #backend: Backend;
  readonly #observers = new Set<AbortController>();

  /** Checks the settings. It does not connect yet. */
  constructor(options?: ClientOptions);
  /** @internal */
  constructor(options: ClientOptions, fake: Backend);
  constructor(options: ClientOptions = {}, fake?: Backend) {
    checkOptions(options, CLIENT_OPTIONS);
    this.#backend = fake ?? new Engine(settingsOf(options), options.label, options.retryForMs ?? 30_000);
  }

  /**
   * Runs a callback under a lock, as `navigator.locks.request` does, and returns its result. Rejects
   * with the callback's error if it has one, and otherwise with LockLostError if the lock was lost.
   */
  request<T>(name: string, callback: Callback<Lock, T>): Promise<T>;
  request<T>(name: string, options: LockOptions, callback: Callback<Lock, T>): Promise<T>;
  request<T>(name: string, options: TryOptions, callback: Callback<Lock | null, T>): Promise<T>;
  request<T>(name: string, options: LockOptions | TryOptions | Callback<Lock, T>, callback?: Callback<Lock, T>): Promise<T> {
    if (typeof options === "function") return this.#run(name, {}, options, false);
    return this.#run(name, options, callback, false);
  }

  /** Acquires a lock whose release does not wait, so that a plain `using` can release it too. */
  acquire(name: string, options: LockOptions & { releaseInBackground: true }): Promise<Lock & Disposable>;
  acquire(name: string, options: TryOptions & { releaseInBackground: true }): Promise<(Lock & Disposable) | null>;
  /** Acquires a lock that the caller must release, directly or with `await using`. */
  acquire(name: string, options?: LockOptions): Promise<Lock>;
  acquire(name: string, options: TryOptions): Promise<Lock | null>;
  acquire(name: string, options: LockOptions | TryOptions = {}): Promise<Lock | null> {
    return this.#acquire(name, options, false, false).then((hold) => hold && lockOf(hold));
  }

  /**
   * Waits to win an election, and runs a callback as the leader. Returning from it resigns. The lock's
   * signal aborts a quarter of the TTL (at most 10 s) early, to leave the leader time to stop.
   */
  lead<T>(name: string, options: LeadOptions, callback: Callback<Lock, T>): Promise<T> {
    return this.#run(name, options, callback, true);
  }

  /** Yields the leader of an election, or null if there is none, and then each change. A slow reader may skip states. */
  async *observe(name: string, options: ObserveOptions = {}): AsyncGenerator<Leader | null, void, undefined> {
    this.#check(name, options, ["withinMs", "signal"]);
    const observing = new AbortController();
    const unlink = link(options.signal, observing);
    this.#observers.add(observing);
    try {
      yield* this.#backend.observe(name, options.withinMs ?? 15_000, observing.signal);
    } finally {
      this.#observers.delete(observing);
      unlink();
      observing.abort();
    }
  }

  /**
   * Ends all waits, and aborts the signal of each lock. A lock stays taken until its callback has ended
   * or it is released. Waits up to 5 s for the callbacks.
   */
  close(): Promise<void> {
    for (const observing of this.#observers) observing.abort(closedError());
    return this.#backend.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #check(name: string, options: object, known: string[]): void {
    if (this.#backend.closed) throw closedError();
    checkName(name);
    checkOptions(options, known);
  }

  async #run<T>(name: string, options: LockOptions | TryOptions, callback: Callback<Lock, T> | undefined, leads: boolean): Promise<T> {
    if (typeof callback !== "function") throw new InvalidArgumentError("the callback is missing");
    const hold = await this.#acquire(name, options, leads, true);
    const lock = hold && lockOf(hold);
    let result: T;
    try {
      result = await callback(lock as Lock); // null only with ifAvailable, whose overload allows it
    } catch (error) {
      await hold?.end();
      throw error;
    }
    await lock?.release();
    return result;
  }

  async #acquire(name: string, options: LockOptions | TryOptions, leads: boolean, scoped: boolean): Promise<Hold | null> {
    this.#check(name, options, leads ? LEAD_OPTIONS : LOCK_OPTIONS);
    const [request, { signal, ifAvailable }] = [requestOf(name, options, leads), options];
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
