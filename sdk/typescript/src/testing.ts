/** An in-memory cluster for unit tests. Its clients are the real ones, without the network. */

import { Backend } from "./backend.js";
import { Client } from "./client.js";
import { Alarm, testClock } from "./clock.js";
import { InvalidArgumentError, NotAcquiredError, NotFoundError, UnavailableError } from "./errors.js";
import { type End, type Grant, type Hold, MOST_SLOTS } from "./hold.js";
import { type Devices, devicesOf, Inventory } from "./inventory.js";
import { Limit, TRUST } from "./lease.js";
import { type Leader, leaderOf, type Leaders, same } from "./observer.js";
import { type Queries, withAge, withDelay } from "./queries.js";
import { check, checkName, MOST_POOL_SLOTS } from "./request.js";
import { matches, parseSelector, type Term } from "./slots.js";
import type { Holder, LockState, StoredFile, Waiter } from "./state.js";
import type { Watch, Watcher } from "./watch.js";
import type { Write } from "./writer.js";

/** The slots from `first` up to, but without, `end`. */
type Span = [first: number, end: number];

const DEFAULT_TTL = 30;
const PIECE = 64 << 10; // bytes
const SPREAD = 0x9e3779b97f4a7c15n; // 2^64 divided by the golden ratio

/** A hold in the fake's table. It is listed by each of its locks. */
class Claim implements Grant {
  readonly weight: number;
  /** In a pool, they only bound the numbers of its slots. */
  readonly permits: number | undefined;
  readonly terms: Term[];
  readonly locks: Lock[];
  /** Its slots of each lock. A weight may be too large to list them. */
  readonly spans = new Map<Lock, Span[]>();
  readonly revoked = new Set<Lock>();
  /** Whether it only waits for the end of its minimum hold time. */
  kept = false;
  #value: string;
  #since: number; // when it began to wait, and later when it was granted

  constructor(
    private readonly table: Table,
    readonly hold: Hold,
    readonly label: string,
  ) {
    this.#since = table.now();
    this.#value = hold.request.firstValue ?? hold.request.fields.value ?? "";
    this.weight = hold.request.fields.weight ?? 1;
    this.permits = hold.request.fields.pool ? MOST_POOL_SLOTS : hold.request.fields.permits;
    this.terms = hold.request.fields.selector ? parseSelector(hold.request.fields.selector) : [];
    this.locks = hold.request.names.map((name) => table.lock(name));
  }

  acquire(): void {
    const { hold, locks } = this;
    if (!this.table.available) return hold.fail(outage());
    const conflict = locks.map((lock) => lock.conflict(this)).find(Boolean);
    if (conflict) return hold.fail(conflict);
    hold.awaitGrant(() => this.end("finished", false));
    for (const lock of locks) lock.waiters.push(this);
    this.table.serve(locks);
    if (hold.token || hold.giveUp === Infinity) return;
    const paused = this.permits && locks.some(({ pool }) => pool?.isPaused());
    const why = paused ? "the pool has no slot in service" : "another client has it";
    const refuse = (reason: string): void => hold.fail(new NotAcquiredError(why, reason));
    if (hold.request.waitMs === 0) refuse("not_acquired");
    else hold.setTimer(hold.giveUp, () => refuse("wait_timeout"));
  }

  grant(): void {
    const { hold, table } = this;
    this.#since = table.now();
    const parts = this.locks.map((lock) => {
      const token = ++table.lastToken;
      lock.admit(this, token);
      const listed = this.weight > MOST_SLOTS ? [] : (this.spans.get(lock) ?? []);
      const slots = listed.flatMap(([first, end]) => Array.from({ length: end - first }, (_, index) => first + index));
      const { pool } = lock;
      const namedSlots = pool?.inventory?.describe(slots);
      pool?.inventory?.mark(hold.request.shared ? slots : pool.numbers(), { dirty: true });
      return { name: lock.name, token, slots, namedSlots };
    });
    const { ttl = DEFAULT_TTL, holdLimitMs } = hold.request;
    hold.grant(this, parts, { ttl: 1000 * ttl, until: Infinity, drift: 1 }, holdLimitMs < Infinity ? this.#limitOf(holdLimitMs) : undefined);
  }

  extend(limitMs: number): Promise<Limit> {
    this.table.checkAvailable();
    return Promise.resolve(this.#limitOf(limitMs));
  }

  setValue(value: string): Promise<void> {
    this.table.checkAvailable();
    this.#value = value;
    for (const lock of this.locks) lock.tellWatchers();
    return Promise.resolve();
  }

  #limitOf(ms: number): Limit {
    const time = this.table.now();
    return Limit.answered(ms, time, time, [{ limit_ms: ms }]);
  }

  onLimitChange(): void {
    const limit = this.hold.until();
    if (limit < Infinity) this.hold.setTimer(limit, () => this.#reachLimit());
    else this.hold.cancelTimer();
  }

  /** It sets the rest of the time anew, because fake timers run ahead of the clock. */
  #reachLimit(): void {
    this.hold.lose("it reached its hold limit", "hold_limit");
    this.hold.setTimer(this.table.now() + (1 - TRUST) * this.hold.limit()!.ms, () => this.expire());
    this.onLoss();
  }

  onLoss(): void {
    for (const lock of this.locks) lock.keepRunningForWaiters();
  }

  end(how: End, keep: boolean): void {
    this.#markSlots(how);
    this.kept = keep && this.revoked.size === 0;
    if (this.kept) {
      this.hold.setTimer(this.hold.keepUntil(), () => this.expire());
      for (const lock of this.locks) lock.tellWatchers();
      this.table.serve(this.locks); // to keep the process running for the waiters
    } else {
      this.#leave(this.revoked.size > 0 || how !== "finished");
    }
    this.hold.onReleased();
  }

  #markSlots(how: End): void {
    const { pool, holders } = this.locks[0]!;
    if (!pool?.inventory || !holders.includes(this) || this.revoked.size > 0) return;
    const { slots } = this.hold.parts[0]!;
    if (this.hold.clean && how === "finished") pool.inventory.mark(slots, { dirty: false });
    if (this.hold.disabledFor !== undefined) for (const slot of slots) pool.disabled.add(slot);
  }

  /** The end of a kept hold is no loss. */
  expire(): void {
    this.hold.cancelTimer();
    this.#leave(!this.kept);
  }

  #leave(lost: boolean): void {
    for (const lock of this.locks) lock.remove(this, lost);
    this.table.serve(this.locks);
  }

  asWaiter(now: number): Waiter {
    return withAge({ label: this.label, mode: this.hold.request.shared ? "shared" : "exclusive" }, now - this.#since);
  }

  asHolderOf(lock: Lock, now: number = this.table.now()): Holder {
    const { token, slots } = this.hold.parts[this.locks.indexOf(lock)]!;
    const value = this.#value;
    return Object.assign(this.asWaiter(now), { token, value, slots: [...slots], revoked: this.revoked.has(lock), kept: this.kept });
  }

  write({ lock, file, data }: Write): Promise<number> {
    this.table.checkAvailable();
    return Promise.resolve(data ? this.#append(lock, file, data) : this.#delete(lock, file));
  }

  #append(name: string, file: string, data: Buffer): number {
    const { appendBytes } = this.table;
    check(data.length <= appendBytes, `the append has ${data.length} bytes, but the fake's appendBytes is ${appendBytes}`);
    const { lock, content } = this.table.files.get(file) ?? { lock: name, content: Buffer.alloc(0) };
    this.#checkWriter(name, file, lock);
    this.table.files.set(file, { lock, content: Buffer.concat([content, data]) });
    return content.length;
  }

  #delete(name: string, file: string): number {
    this.#checkWriter(name, file, this.table.file(file).lock);
    this.table.files.delete(file);
    return 0;
  }

  #checkWriter(name: string, file: string, guard: string): void {
    if (guard !== name) throw new InvalidArgumentError(`the file "${file}" is bound to the lock "${guard}"`, "wrong_lock");
    if (this.hold.request.shared) throw new InvalidArgumentError("changing a file needs an exclusive hold", "not_exclusive");
  }
}

function noPool(name: string): NotFoundError {
  return new NotFoundError(`there is no pool "${name}"; the fake's setPool or applyInventory defines one`, "not_found");
}

function outage(): UnavailableError {
  return new UnavailableError("no server answered: the test has begun an outage", "unavailable");
}

function otherPermits(why: string): InvalidArgumentError {
  return new InvalidArgumentError(why, "other_permits");
}

function checkUpTo(name: string, value: number, most: number): void {
  check(Number.isInteger(value) && value >= 0 && value <= most, `${name} must be an integer from 0 to ${most}, not ${value}`);
}

class Pool {
  size = 0;
  readonly disabled = new Set<number>();
  inventory?: Inventory;

  constructor(private readonly lock: Lock) {}

  numbers(): number[] {
    return this.inventory?.slots.map(({ number }) => number) ?? [...Array(this.size).keys()];
  }

  inService(below = this.size): number[] {
    return this.numbers().filter((slot) => slot < below && !this.disabled.has(slot));
  }

  isPaused(): boolean {
    return this.inService().length === 0;
  }

  free(below = this.size): number[] {
    const taken = new Uint8Array(this.size);
    for (const [first, end] of this.lock.taken()) taken.fill(1, first, end);
    return this.inService(below).filter((slot) => !taken[slot]);
  }

  /** Returns the named slots that a shared claim allows, also the disabled ones. */
  #matches({ terms, permits = 0 }: Claim): number[] {
    const selected = this.inventory!.slots.filter((slot) => terms.every((term) => matches(slot, term)));
    return selected.map(({ number }) => number).filter((number) => number < permits);
  }

  /** Returns the named slots that a waiter keeps from younger ones. */
  #claimedBy(waiter: Claim): number[] {
    if (!waiter.hold.request.shared) return this.numbers();
    const usable = this.#matches(waiter).filter((slot) => !this.disabled.has(slot));
    return usable.length >= waiter.weight ? usable : [];
  }

  /** Returns the slots that a shared waiter could get now. */
  unclaimed(claim: Claim): number[] {
    if (!this.inventory) return this.free(claim.permits ?? 0);
    const free = new Set(this.free());
    const slots = new Set(this.#matches(claim).filter((slot) => free.has(slot)));
    for (const older of this.lock.waiters) {
      if (older === claim || slots.size === 0) break;
      for (const slot of this.#claimedBy(older)) slots.delete(slot);
    }
    return [...slots];
  }

  /** As on a server, named slots are spread by the token, and other slots are the lowest free ones. */
  choose(claim: Claim, token: bigint): Span[] {
    const free = this.unclaimed(claim);
    const start = this.inventory ? Number((BigInt.asUintN(64, token * SPREAD) * BigInt(free.length)) >> 64n) : 0;
    const chosen = [...free.slice(start), ...free.slice(0, start)].slice(0, claim.weight);
    return chosen.sort((a, b) => a - b).map((slot) => [slot, slot + 1]);
  }

  admits(claim: Claim): boolean {
    if (claim.hold.request.shared) return claim.weight <= this.unclaimed(claim).length;
    const { waiters } = this.lock;
    return waiters.slice(0, waiters.indexOf(claim)).every((older) => this.#claimedBy(older).length === 0);
  }

  apply(devices: Devices): void {
    const { name, holders } = this.lock;
    if (holders.length > 0 && !this.inventory) {
      throw new InvalidArgumentError(`"${name}" cannot get its first names while it has holders`, "in_use");
    }
    const inventory = (this.inventory ??= new Inventory());
    const exclusive = holders.some(({ hold }) => !hold.request.shared);
    const taken = this.lock.taken().map(([slot]) => slot);
    for (const slot of inventory.alteredBy(devices)) {
      if (taken.includes(slot.number)) throw new InvalidArgumentError(`the held slot "${slot.name}" cannot be changed or removed`, "in_use");
      if (exclusive && !devices.has(slot.name)) {
        throw new InvalidArgumentError(`"${slot.name}" cannot be removed under an exclusive hold`, "in_use");
      }
    }
    const removed = inventory.apply(devices);
    this.size = inventory.size;
    for (const slot of this.disabled) if (removed.includes(slot) || slot >= this.size) this.disabled.delete(slot);
  }

  conflict(claim: Claim): InvalidArgumentError | undefined {
    const { permits, weight, terms } = claim;
    const { name } = this.lock;
    if (!permits) return otherPermits(`"${name}" is a pool, so a shared acquire must ask for slots of it`);
    if (this.inventory) {
      const { length } = this.#matches(claim);
      return weight <= length ? undefined : otherPermits(`the acquire needs ${weight} slots, but "${name}" has ${length} that match`);
    }
    if (terms.length > 0) return otherPermits(`the slots of "${name}" have no names to select; the fake's applyInventory adds them`);
    const usable = this.inService(permits).length;
    if (weight <= usable || this.isPaused()) return undefined;
    return otherPermits(`the acquire needs ${weight} slots, but "${name}" has ${usable} in service for it`);
  }
}

class Lock {
  pool?: Pool;
  holders: Claim[] = [];
  waiters: Claim[] = [];
  readonly watchers = new Set<Watcher>();
  #delays = 0; // the lock-delays that are running
  #delayedUntil = -Infinity;

  constructor(
    private readonly table: Table,
    readonly name: string,
  ) {}

  /** Returns why a claim may not wait for this lock. */
  conflict(claim: Claim): InvalidArgumentError | undefined {
    const { shared, fields } = claim.hold.request;
    if (!shared) return undefined;
    if (this.pool) return this.pool.conflict(claim);
    if (fields.pool) return noPool(this.name);
    const other = [...this.holders, ...this.waiters].find((other) => other.hold.request.shared) ?? claim;
    return other.permits === claim.permits ? undefined : otherPermits(`"${this.name}" is in use with other permits`);
  }

  /** Rejects and counts the waiters that a changed pool cannot serve, and serves the others. */
  reviseQueue(): number {
    const rejected = this.waiters.filter((claim) => this.conflict(claim));
    for (const claim of rejected) claim.hold.fail(this.conflict(claim));
    this.table.serve([this]);
    this.tellWatchers();
    return rejected.length;
  }

  remove(claim: Claim, lost: boolean): void {
    const delay = claim.hold.request.fields.lock_delay;
    if (delay && lost && this.holders.includes(claim)) {
      this.#delayedUntil = this.table.now() + Math.max(this.delayLeft(), 1000 * delay);
      this.#delays++;
      setTimeout(() => {
        this.#delays--;
        this.table.serve([this]);
      }, 1000 * delay);
    }
    if (this.holders.includes(claim)) this.tellWatchers();
    this.holders = this.holders.filter((other) => other !== claim);
    this.waiters = this.waiters.filter((other) => other !== claim);
  }

  /** The timers decide whether a lock-delay runs, because fake ones need not agree with the clock. */
  delayLeft(): number {
    return this.#delays > 0 ? Math.max(1, this.#delayedUntil - this.table.now()) : 0;
  }

  /** Makes a waiter a holder. */
  admit(claim: Claim, token: bigint): void {
    if (claim.permits) claim.spans.set(this, this.pool ? this.pool.choose(claim, token) : this.#lowestSlots(claim));
    this.waiters.splice(this.waiters.indexOf(claim), 1);
    this.holders.push(claim);
    this.tellWatchers();
  }

  tellWatchers(): void {
    for (const watcher of this.watchers) watcher.onEvent("");
  }

  keepRunningForWaiters(): void {
    for (const { hold } of this.holders) hold.setAwaited(this.waiters.length > 0);
  }

  candidates(): Claim[] {
    return this.pool?.inventory ? this.waiters : this.waiters.slice(0, 1);
  }

  admits(claim: Claim): boolean {
    if (!this.candidates().includes(claim)) return false;
    const all = [...this.holders, claim];
    if (this.#delays > 0 || (all.length > 1 && !all.every(({ hold }) => hold.request.shared))) return false;
    if (this.pool) return this.pool.admits(claim);
    return all.reduce((sum, { weight }) => sum + weight, 0) <= (claim.permits ?? Infinity);
  }

  taken(): Span[] {
    return this.holders.flatMap((holder) => holder.spans.get(this) ?? []);
  }

  #lowestSlots({ weight }: Claim): Span[] {
    const taken = this.taken().sort(([a], [b]) => a - b);
    const spans: Span[] = [];
    let [first, missing] = [0, weight];
    for (const [next, end] of [...taken, [Infinity, Infinity] as Span]) {
      const count = Math.min(missing, next - first);
      if (count > 0) spans.push([first, first + count]);
      [first, missing] = [end, missing - count];
    }
    return spans;
  }

  /** Returns the holders that may still work. */
  current(): Holder[] {
    return this.holders.map((claim) => claim.asHolderOf(this)).filter(({ revoked, kept }) => !revoked && !kept);
  }
}

interface File {
  /** The lock that guards it. */
  lock: string;
  content: Buffer;
}

class Table {
  readonly files = new Map<string, File>();
  readonly #locks = new Map<string, Lock>();
  readonly now = testClock();
  lastToken = 0n;
  available = true;

  constructor(readonly appendBytes: number) {}

  checkAvailable(): void {
    if (!this.available) throw outage();
  }

  beginOutage(): void {
    this.available = false;
    for (const lock of this.#locks.values()) for (const { hold } of [...lock.waiters]) hold.fail(outage());
    for (const lock of this.#locks.values()) for (const watcher of lock.watchers) watcher.onBreak();
  }

  holders(): Claim[] {
    return [...new Set([...this.#locks.values()].flatMap((lock) => lock.holders))];
  }

  lock(name: string): Lock {
    return this.#locks.getOrInsertComputed(name, () => new Lock(this, name));
  }

  file(name: string): File {
    const file = this.files.get(name);
    if (!file) throw new NotFoundError(`there is no file "${name}"`, "not_found");
    return file;
  }

  /** Grants what a change of these locks allows. All locks of a group must admit it. */
  serve(changed: readonly Lock[]): void {
    const locks = [...changed];
    for (const lock of locks) {
      const first = lock.candidates().find((claim) => claim.locks.every((each) => each.admits(claim)));
      if (first && this.available) {
        first.grant();
        locks.push(...first.locks);
      }
      lock.keepRunningForWaiters();
    }
  }
}

class FakeBackend extends Backend implements Queries {
  readonly queries = this;

  constructor(
    private readonly table: Table,
    private readonly label: string,
  ) {
    super();
  }

  lookup(name: string): Promise<LockState> {
    if (!this.table.available) return Promise.reject(outage());
    const lock = this.table.lock(name);
    const now = this.table.now();
    const holders = lock.holders.map((claim) => claim.asHolderOf(lock, now));
    const waiters = lock.waiters.map((claim) => claim.asWaiter(now));
    return Promise.resolve(withDelay({ holders, waiters, more: false }, lock.delayLeft()));
  }

  check(name: string, token: bigint): Promise<boolean> {
    if (!this.table.available) return Promise.reject(outage());
    return Promise.resolve(this.table.lock(name).current().some((holder) => holder.token === token));
  }

  slotsInService(name: string): Promise<number[]> {
    if (!this.table.available) return Promise.reject(outage());
    const { pool } = this.table.lock(name);
    return pool ? Promise.resolve(pool.inService()) : Promise.reject(noPool(name));
  }

  files(prefix: string): StoredFile[] {
    this.table.checkAvailable();
    const all = [...this.table.files].map(([name, { lock, content }]) => ({ name, lock, length: content.length }));
    return all.filter(({ name }) => name.startsWith(prefix)).sort((a, b) => Buffer.from(a.name).compare(Buffer.from(b.name)));
  }

  /** It yields pieces, so that a test notices code that expects only one. */
  *read(file: string, offset: number): Generator<Uint8Array> {
    this.table.checkAvailable();
    const { content } = this.table.file(file);
    for (let start = offset; start < content.length; start += PIECE) {
      this.table.checkAvailable();
      yield Buffer.from(content.subarray(start, start + PIECE));
    }
  }

  override now(): number {
    return this.table.now();
  }

  watch(name: string, watcher: Watcher): Watch {
    const { table } = this;
    const { watchers } = table.lock(name);
    watcher.signal.addEventListener("abort", () => watchers.delete(watcher));
    return {
      get live() {
        return table.available;
      },
      start: () => watchers.add(watcher).has(watcher),
    };
  }

  /** Fake timers control it. A test may wait for the end of a pause, but a worker at rest keeps no process running. */
  after(delay: number, action: () => void, awaited = false): () => void {
    const timer = setTimeout(action, Math.max(0, Math.ceil(delay)));
    if (!awaited) timer.unref?.();
    return () => clearTimeout(timer);
  }

  /** An outage fails the waiters, and any other hold without a grant is in the queue. */
  isQueued(hold: Hold): boolean {
    return !hold.ended;
  }

  outage(): UnavailableError {
    return outage();
  }

  override keepRunning(): () => void {
    return () => {};
  }

  protected acquire(hold: Hold): void {
    const [earlier] = this.unawaitedReleases(hold.request.names); // it must not fail a try
    if (earlier) earlier.afterRelease(() => this.acquire(hold));
    else if (!hold.ended) new Claim(this.table, hold, this.label).acquire();
  }

  async *observe(name: string, _: number, signal: AbortSignal): Leaders {
    const changed = new Alarm();
    this.watch(name, { onEvent: changed.ring, onBreak: changed.ring, signal }).start();
    for (let reported: Leader | null | undefined; ; await changed.sleepUntil(Infinity, signal)) {
      this.table.checkAvailable();
      const leader = leaderOf(this.table.lock(name).current());
      if (!same(leader, reported)) yield (reported = leader);
    }
  }
}

/** The holds are all lost before the first is granted again, as with a session. */
function expire(claims: readonly Claim[]): void {
  for (const { hold } of claims) hold.lose("the test has let its lease expire", "lease_expired");
  for (const claim of claims) claim.expire();
  for (const { hold } of claims) hold.notify();
}

/** A cluster in memory. Its clients exclude each other, and lose a lock only when the test says so. */
export class Fake {
  readonly #table: Table;

  /** `appendBytes` is the cluster's limit on one append, and has the same default. */
  constructor(options?: { appendBytes?: number });
  /**
   * With a server's tokens, it also chooses that server's named slots.
   * @internal
   */
  constructor(options: { appendBytes?: number }, lastToken: bigint);
  constructor({ appendBytes = 1 << 20 }: { appendBytes?: number } = {}, lastToken = 0n) {
    check(Number.isInteger(appendBytes) && appendBytes >= 0, "appendBytes must be a number of bytes");
    this.#table = new Table(appendBytes);
    this.#table.lastToken = lastToken;
  }

  client(label = "fake"): Client {
    return new Client({}, new FakeBackend(this.#table, label));
  }

  /**
   * Lets the holders' leases expire. The next waiter gets the lock while they may still work. With `slot`, only
   * the holder of that slot loses it, as in `lose("orders/partitions", { slot: 3 })`. Unlike a server, the fake
   * ignores the minimum hold time.
   */
  lose(name: string, { slot }: { slot?: number } = {}): void {
    const lock = this.#table.lock(name);
    const claims = this.#holds(name).filter((claim) => slot === undefined || claim.asHolderOf(lock).slots.includes(slot));
    if (claims.length === 0) throw new InvalidArgumentError(`nobody holds slot ${slot} of "${name}"`, "not_found");
    expire(claims);
  }

  /** Lets all leases of the clients with this label expire. Their workers then join again. */
  loseClient(label: string): void {
    const claims = this.#table.holders().filter((claim) => claim.label === label);
    if (claims.length === 0) throw new InvalidArgumentError(`no client with the label "${label}" holds a lock`, "not_found");
    expire(claims);
  }

  /** Revokes the lock as an operator would. The next waiter gets it once the holders release it. */
  revoke(name: string, why = ""): void {
    const lock = this.#table.lock(name);
    for (const claim of this.#holds(name)) {
      claim.revoked.add(lock);
      claim.hold.lose(`the lock was revoked: ${why}`, "lock_revoked");
      if (claim.kept) lock.remove(claim, false);
      claim.hold.notify();
    }
    lock.tellWatchers();
    this.#table.serve([lock]);
  }

  /**
   * Fails the waiters, and until `endOutage` all calls that need a server, with UnavailableError. Holders
   * keep their locks, and can release them. `lose` plays an outage that outlasts a lease.
   */
  beginOutage(): void {
    this.#table.beginOutage();
  }

  /** Lets the clients work again. */
  endOutage(): void {
    this.#table.available = true;
  }

  /**
   * Defines a pool of named slots, as in `{ "pixel-a": { os: "android" } }`, or replaces its inventory.
   * Returns the number of rejected waiters. Throws InvalidArgumentError if a held slot would change,
   * but an exclusive hold prevents only removals. A slot whose attributes change becomes dirty.
   */
  applyInventory(name: string, slots: Readonly<Record<string, Readonly<Record<string, string>>>>): number {
    checkName(name);
    const lock = this.#table.lock(name);
    const pool = lock.pool ?? new Pool(lock);
    pool.apply(devicesOf(slots));
    lock.pool = pool;
    return lock.reviseQueue();
  }

  /** Defines or resizes a pool. Returns the number of waiters that the change has rejected. */
  setPool(name: string, size: number): number {
    checkName(name);
    checkUpTo("size", size, MOST_POOL_SLOTS);
    const lock = this.#table.lock(name);
    if (lock.holders.some(({ hold, permits }) => hold.request.shared && !permits)) {
      throw new InvalidArgumentError(`"${name}" has shared holds without slots`, "in_use");
    }
    check(!lock.pool?.inventory, `the named pool "${name}" has the size of its inventory`);
    if (lock.pool?.size === size) return 0;
    lock.pool ??= new Pool(lock);
    lock.pool.size = size;
    return lock.reviseQueue();
  }

  /** Takes a slot out of service; its holder keeps it. Returns the number of rejected waiters. */
  disableSlot(name: string, slot: number): number {
    const { disabled } = this.#poolOf(name, slot);
    if (disabled.has(slot)) return 0;
    disabled.add(slot);
    return this.#table.lock(name).reviseQueue();
  }

  /** Puts a slot back into service, a named one as dirty. That rejects no waiter, so it returns 0. */
  enableSlot(name: string, slot: number): number {
    const { disabled, inventory } = this.#poolOf(name, slot);
    if (disabled.delete(slot)) inventory?.mark([slot], { dirty: true });
    return this.#table.lock(name).reviseQueue();
  }

  /** Removes a pool. Throws InvalidArgumentError while it has holders or waiters. */
  removePool(name: string): void {
    const lock = this.#table.lock(name);
    const users = lock.holders.length + lock.waiters.length;
    if (lock.pool && users > 0) throw new InvalidArgumentError(`the pool "${name}" is in use`, "in_use");
    lock.pool = undefined;
    lock.tellWatchers();
  }

  /** Returns the labels of the clients that have the lock. */
  holders(name: string): string[] {
    return this.#table.lock(name).holders.map((claim) => claim.label);
  }

  /** Returns the labels of the clients that wait for the lock, in order. */
  waiters(name: string): string[] {
    return this.#table.lock(name).waiters.map((claim) => claim.label);
  }

  /** Returns all that was appended to a file. */
  read(file: string): Uint8Array {
    return Buffer.from(this.#table.files.get(file)?.content ?? []);
  }

  #poolOf(name: string, slot: number): Pool {
    checkUpTo("slot", slot, MOST_POOL_SLOTS - 1);
    const lock = this.#table.lock(name);
    if (!lock.pool) throw noPool(name);
    const vacant = lock.pool.inventory && !lock.pool.numbers().includes(slot);
    if (vacant) throw new NotFoundError(`the pool "${name}" has no slot ${slot}`, "not_found");
    return lock.pool;
  }

  #holds(name: string): Claim[] {
    const { holders } = this.#table.lock(name);
    if (holders.length === 0) throw new InvalidArgumentError(`nobody holds "${name}"`, "not_found");
    return [...holders];
  }
}
export * as default from "./testing.js";
