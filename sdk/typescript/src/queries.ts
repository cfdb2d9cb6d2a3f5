/** Asks a cluster about locks and files. Each answer is linearizable, and needs no session. */

import { keepRunning, now } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { download } from "./download.js";
import { call, pathOf, type Query } from "./send.js";
import type { Holder, LockState, StoredFile, Waiter } from "./state.js";
import { Turns } from "./turns.js";

const MOST_AT_ONCE = 8;
const PAGE = 1000; // files

/** What a cluster and the fake both answer. */
export interface Queries {
  lookup(name: string, signal: AbortSignal): Promise<LockState>;
  check(name: string, token: bigint, signal: AbortSignal): Promise<boolean>;
  slotsInService(pool: string, signal: AbortSignal): Promise<number[]>;
  files(prefix: string, signal: AbortSignal): AsyncIterable<StoredFile> | Iterable<StoredFile>;
  read(file: string, offset: number, signal: AbortSignal): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** A holder or a waiter, as the server lists it. */
interface Party extends Partial<Omit<Holder, "token" | "ageMs">> {
  token: number | string;
  value_base64?: string;
  age_seconds?: number;
}

export interface ListedLock {
  holders: Party[];
  waiters: Party[];
  more?: boolean;
  delay_seconds?: number;
}

interface ListedPool {
  size: number;
  disabled: { slot: number }[];
  vacant?: number[];
}

interface FilePage {
  files: { file: string; lock: string; length: number }[];
  next?: string;
}

/** Adds the age, which `console.log` shows although it is not enumerable. */
export function withAge<T extends Waiter>(party: T, age: number): T {
  const ageMs = Math.round(age);
  return Object.defineProperties(party, {
    ageMs: { value: ageMs },
    [Symbol.for("nodejs.util.inspect.custom")]: { value: () => ({ ...party, ageMs }) },
  });
}

export function withDelay(state: LockState, delay: number): LockState {
  return delay > 0 ? { ...state, lockDelayMs: Math.ceil(delay) } : state;
}

function waiterOf({ label = "", mode = "exclusive", age_seconds = 0 }: Party): Waiter {
  return withAge({ label, mode }, 1000 * age_seconds);
}

export function holderOf(party: Party): Holder {
  const { label = "", mode = "exclusive", slots = [], revoked = false, kept = false, age_seconds = 0 } = party;
  const value = party.value ?? Buffer.from(party.value_base64 ?? "", "base64").toString();
  return withAge({ label, mode, token: BigInt(party.token), value, slots, revoked, kept }, 1000 * age_seconds);
}

export class ClusterQueries implements Queries {
  readonly #turns = new Turns(MOST_AT_ONCE);
  #answered = -Infinity;

  constructor(private readonly cluster: Cluster) {}

  async lookup(name: string, signal: AbortSignal): Promise<LockState> {
    const query = { path: pathOf("locks", name), signature: "holders" };
    const { holders, waiters, more = false, delay_seconds = 0 } = await this.#ask<ListedLock>(query, signal);
    return withDelay({ holders: holders.map(holderOf), waiters: waiters.map(waiterOf), more }, 1000 * delay_seconds);
  }

  async check(name: string, token: bigint, signal: AbortSignal): Promise<boolean> {
    const query = { path: pathOf("locks", name, "check"), body: { token: String(token) }, signature: "current" };
    return (await this.#ask<{ current: boolean }>(query, signal)).current;
  }

  async slotsInService(pool: string, signal: AbortSignal): Promise<number[]> {
    const { size, disabled, vacant = [] } = await this.#ask<ListedPool>({ path: pathOf("pools", pool), signature: "in_service" }, signal);
    const out = new Set([...disabled.map(({ slot }) => slot), ...vacant]);
    return [...Array(size).keys()].filter((slot) => !out.has(slot));
  }

  async *files(prefix: string, signal: AbortSignal): AsyncGenerator<StoredFile> {
    let after: string | undefined = "";
    do {
      const path = `/v1/files?limit=${PAGE}&prefix=${encodeURIComponent(prefix)}&after=${encodeURIComponent(after)}`;
      const page: FilePage = await this.#ask({ path, signature: "files" }, signal);
      for (const { file, lock, length } of page.files) yield { name: file, lock, length };
      after = page.next;
    } while (after);
  }

  read(file: string, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    return download(this.cluster, file, offset, signal);
  }

  /** The wait for a turn counts as a retry only while no query gets an answer. */
  #ask<Body>(query: Query, signal: AbortSignal): Promise<Body> {
    const [{ cluster }, called] = [this, now()];
    const ask = async (): Promise<Body> => {
      const deadline = Math.max(called, this.#answered) + cluster.retryFor;
      const { body } = await call<Body>(cluster, { ...query, deadline, signal });
      this.#answered = now();
      return body;
    };
    return this.#turns.take(ask, signal).finally(keepRunning());
  }
}
