import { hostname } from "node:os";
import { basename } from "node:path";
import { link } from "./clock";
import { Cluster } from "./cluster";
import { DlmError, InvalidArgumentError, NotAcquiredError } from "./errors";
import { checkName, Hold } from "./hold";
import type { Lock } from "./lock";
import { type Leader, Observer } from "./observer";
import type { ClientOptions, LeadOptions, LockOptions, ObserveOptions, TryOptions } from "./options";
import { settingsOf } from "./settings";

type Callback<L, T> = (lock: L) => T | PromiseLike<T>;

const CLIENT_OPTIONS = ["servers", "ca", "cert", "key", "token", "tokenFile", "label", "retryForMs"];
const LEAD_OPTIONS = ["ttlMs", "waitMs", "signal", "value"];
const LOCK_OPTIONS = [...LEAD_OPTIONS, "mode", "permits", "weight", "holdLimitMs", "lockDelayMs", "ifAvailable"];

/** Without types, a misspelled option such as `ttl` would be ignored. */
function checkOptions(options: object, known: string[]): void {
  if (typeof options !== "object" || !options) throw new InvalidArgumentError("the options must be an object");
  for (const [key, value] of Object.entries(options)) {
    if (!known.includes(key)) throw new InvalidArgumentError(`unknown option ${key}; expected ${known.join(", ")}`);
    const least = key === "waitMs" || key === "lockDelayMs" ? 0 : 1;
    if (key.endsWith("Ms") && value !== undefined && !(typeof value === "number" && value >= least)) {
      throw new InvalidArgumentError(`${key} must be a number of milliseconds, at least ${least}, not ${String(value)}`);
    }
  }
}

function seconds(ms: number | undefined): number | undefined {
  return ms && ms < Infinity ? ms / 1000 : undefined;
}

/** A client for a dlm cluster. One is enough for a process. */
export class Client {
  readonly #cluster: Cluster;
  readonly #label: string;
  readonly #holds = new Set<Hold>();
  readonly #observers = new Set<AbortController>();
  #closed?: DlmError;

  /** Checks the settings. It does not connect yet. */
  constructor(options: ClientOptions = {}) {
    checkOptions(options, CLIENT_OPTIONS);
    this.#cluster = new Cluster(settingsOf(options), options.retryForMs ?? 30_000);
    const program = basename(process.argv[1] ?? "node").slice(0, 40);
    this.#label = options.label ?? `${program} ${hostname().slice(0, 64)} pid ${process.pid}`;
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

  /** Acquires a lock that the caller must release, directly or with `await using`. */
  acquire(name: string, options?: LockOptions): Promise<Lock>;
  acquire(name: string, options: TryOptions): Promise<Lock | null>;
  acquire(name: string, options: LockOptions | TryOptions = {}): Promise<Lock | null> {
    return this.#acquire(name, options, false);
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
      yield* new Observer(this.#cluster, name, options.withinMs ?? 15_000, observing.signal).states();
    } finally {
      this.#observers.delete(observing);
      unlink();
      observing.abort();
    }
  }

  /** Ends all waits, and reports each lock as lost. It stays taken until its user releases it. */
  async close(): Promise<void> {
    this.#closed = new DlmError("the client is closed", "closed");
    for (const observing of this.#observers) observing.abort(this.#closed);
    await Promise.all([...this.#holds].map((hold) => hold.abort()));
    this.#cluster.closeIdle();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #check(name: string, options: object, known: string[]): void {
    if (this.#closed) throw this.#closed;
    checkName(name);
    checkOptions(options, known);
  }

  async #run<T>(name: string, options: LockOptions | TryOptions, callback: Callback<Lock, T> | undefined, leads: boolean): Promise<T> {
    if (typeof callback !== "function") throw new InvalidArgumentError("the callback is missing");
    const hold = await this.#acquire(name, options, leads);
    let result: T;
    try {
      result = await callback(hold as Lock); // null only with ifAvailable, whose overload allows it
    } catch (error) {
      await hold?.end();
      throw error;
    }
    await hold?.release();
    return result;
  }

  async #acquire(name: string, options: LockOptions | TryOptions, leads: boolean): Promise<Hold | null> {
    this.#check(name, options, leads ? LEAD_OPTIONS : LOCK_OPTIONS);
    const { ifAvailable, waitMs, permits, weight, value } = options;
    if (ifAvailable && waitMs) throw new InvalidArgumentError("ifAvailable does not wait, so it cannot have waitMs");
    if (permits !== undefined && !(permits >= 1)) throw new InvalidArgumentError(`permits must be at least 1, not ${permits}`);
    const acquire = {
      mode: options.mode ?? (permits ? "shared" : "exclusive"),
      permits,
      weight,
      value,
      hold_limit: seconds(options.holdLimitMs),
      lock_delay: seconds(options.lockDelayMs),
    };
    const session = { label: this.#label, ttl: seconds(options.ttlMs) };
    const request = { name, session, acquire, leads, wait: ifAvailable ? 0 : (waitMs ?? Infinity) };
    const hold: Hold = new Hold(this.#cluster, request, () => this.#holds.delete(hold));
    this.#holds.add(hold);
    try {
      await hold.acquire(options.signal);
      return hold;
    } catch (error) {
      if (ifAvailable && error instanceof NotAcquiredError) return null;
      throw error;
    }
  }
}
