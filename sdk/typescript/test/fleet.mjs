// A fleet in virtual time: a model of its two locks, the real decisions of its workers, and the judge of their work.

import assert from "node:assert/strict";
import { Member } from "../dist/member.js";
import { peerOf } from "../dist/rollcall.js";
import { MOST_WAITING, PAUSE } from "../dist/share.js";
import { drawing } from "./harness.mjs";

export const TTL = 30_000;
const SETTLING = 2 * TTL; // longer than a lease, the slowest work and a hanging watch together

export class Fleet {
  now = 0;
  joined = []; // the memberships, and then those that wait
  holders = new Map();
  waiters = [];
  working = new Set();
  moves = 0;
  waitsForOwn = 0;
  /** Says whether the work under a claim fails. */
  fails = () => false;
  #started = new Map(); // by partition: the highest token
  #events = []; // the next is last
  #token = 0n;

  /** What the options leave out is drawn. */
  constructor(seed, options = {}) {
    this.draw = drawing(seed);
    this.isPool = options.isPool ?? this.draw(3) === 0;
    this.slots = new Set(Array(options.partitions ?? this.pick([1, 2, 3, 7, 16, 150])).keys()); // those in service
    this.latency = options.latency ?? this.pick([2, 75, 400]);
  }

  pick(items) {
    return items[this.draw(items.length)];
  }

  at(moment, action) {
    this.#events.splice(this.#events.findLastIndex((event) => event.moment > moment) + 1, 0, { moment, action });
  }

  runFor(duration) {
    const end = this.now + duration;
    while (this.#events.at(-1)?.moment <= end) {
      const { moment, action } = this.#events.pop();
      this.now = Math.max(this.now, moment);
      action();
    }
    this.now = end;
  }

  /** Runs for a while, and returns the mean fraction of the partitions that have work. */
  measure(duration) {
    let sum = 0;
    for (let passed = 0; passed < duration; passed += 100) {
      this.runFor(100);
      sum += this.working.size;
    }
    return sum / (duration / 100) / this.slots.size;
  }

  members() {
    return this.isPool ? this.joined : this.joined.slice(0, this.slots.size);
  }

  setJoined(joined) {
    this.joined = joined;
    for (const membership of this.members().filter(({ token }) => !token)) {
      membership.token = ++this.#token;
      membership.worker.receive(() => membership.worker.onJoin(membership));
    }
    this.tellWatchers();
  }

  tellWatchers() {
    for (const { worker } of this.members()) if (!worker.watchHangs) worker.receive(() => worker.member.onChange());
  }

  view() {
    const members = this.members().map(({ token, value }) => peerOf(token, value));
    return { members, hasWaiters: this.joined.length > members.length, partitions: this.isPool ? new Set(this.slots) : this.slots.size };
  }

  /** Enables or disables a slot of the pool. */
  toggle(slot) {
    if (!this.slots.delete(slot)) this.slots.add(slot);
    this.tellWatchers();
    this.#serve();
  }

  acquire(claim) {
    this.waiters.push(claim);
    this.#serve();
  }

  release(claim) {
    this.waiters = this.waiters.filter((other) => other !== claim);
    if (this.holders.get(claim.partition) === claim) this.holders.delete(claim.partition);
    this.#serve();
  }

  #serve() {
    for (const partition of this.slots) {
      if (this.waiters.length === 0) return;
      if (this.holders.has(partition)) continue;
      const claim = Object.assign(this.waiters.shift(), { partition, token: ++this.#token });
      this.holders.set(partition, claim);
      claim.worker.receive(() => claim.worker.onGrant(claim));
    }
  }

  /** An operator's revocation, with or without a wait for the release. */
  revoke(claim, atOnce) {
    const { worker } = claim;
    worker.receive(() => worker.onLoss(claim));
    if (atOnce) this.release(Object.assign(claim, { expired: true }));
  }

  onStart(claim) {
    for (const other of [...this.working].filter(({ partition }) => partition === claim.partition)) {
      assert(other.worker !== claim.worker, "a worker runs a partition twice");
      assert(other.expired || claim.expired, "work overlaps within its lease");
    }
    const latest = this.#started.get(claim.partition) ?? 0n;
    assert(claim.token >= latest || claim.expired, "a token has gone back");
    assert(this.now >= claim.returned + PAUSE, "work has started again without a pause");
    assert(claim.returned === -Infinity || this.now <= claim.returned + TTL / 4, "a pause is too long");
    if (claim.token > latest) {
      this.moves++;
      this.#started.set(claim.partition, claim.token);
    }
    this.working.add(claim);
  }

  claimsOf(worker) {
    return [...this.holders.values()].filter((claim) => claim.worker === worker);
  }

  /** Requires that these workers, and no others, work on all partitions in equal parts. */
  assertBalance(workers = this.members().map(({ worker }) => worker)) {
    const counts = workers.map((worker) => this.claimsOf(worker).filter((claim) => this.working.has(claim)).length);
    assert.deepEqual(new Set(this.holders.keys()), this.slots);
    assert.equal(counts.reduce((a, b) => a + b), this.slots.size, `a partition is idle: ${counts}`);
    assert(Math.max(...counts) - Math.min(...counts) <= 1, `unbalanced: ${counts}`);
    assert.equal(this.waiters.length, 0, "an acquire waits in a balanced fleet");
  }

  settle() {
    this.runFor(SETTLING);
    this.assertBalance();
    this.moves = 0;
  }
}

export class Worker {
  lookedUp = [];
  runs = new Map();
  membership;
  #asked = new Set();
  #sent = 0;
  #received = 0;
  #timer;

  /** An `old` one behaves as 0.12 does: it neither writes values nor reads them. What the options leave out is drawn. */
  constructor(fleet, options = {}) {
    this.fleet = fleet;
    this.old = options.old ?? false;
    this.watchHangs = options.watchHangs ?? fleet.draw(5) === 0;
    this.stopping = options.stopping ?? fleet.pick([1, 100, 8000]);
    this.grace = options.grace ?? fleet.pick([0, 5000]);
    this.member = new Member(this, this.grace);
    this.step();
  }

  #arrival(previous) {
    return Math.max(previous, this.fleet.now + this.fleet.draw(this.fleet.latency));
  }

  #send(action) {
    this.#sent = this.#arrival(this.#sent);
    this.fleet.at(this.#sent, action);
  }

  receive(action) {
    if (this.dead) return;
    this.#received = this.#arrival(this.#received);
    this.fleet.at(this.#received, () => this.step(action));
  }

  step(action) {
    if (this.dead) return;
    action?.();
    const moment = this.member.advance(this.fleet.now, true);
    if (moment === Infinity || moment === this.#timer) return;
    this.#timer = moment;
    this.fleet.at(moment, () => this.step());
  }

  onJoin(membership) {
    if (membership === this.membership) this.member.onJoin(membership.token, TTL);
  }

  onGrant(claim) {
    const earlier = this.runs.get(claim.partition);
    if (earlier) [earlier.lost, this.fleet.waitsForOwn] = [true, this.fleet.waitsForOwn + 1];
    this.#asked.delete(claim);
    this.member.share.onGrant(claim, claim.partition, TTL, this.fleet.now);
  }

  onLoss(claim) {
    claim.lost = true;
    this.member.share.onLoss(claim, this.fleet.now);
    assert(!this.fleet.working.has(claim) || claim.aborted, "a loss has not aborted the work");
  }

  leave() {
    this.left = true;
    this.step(() => this.member.leave(this.fleet.now));
  }

  crash() {
    const { fleet } = this;
    this.dead = true;
    for (const claim of this.runs.values()) fleet.working.delete(claim);
    fleet.at(fleet.now + TTL, () => {
      fleet.setJoined(fleet.joined.filter(({ worker }) => worker !== this));
      fleet.waiters = fleet.waiters.filter(({ worker }) => worker !== this);
      for (const claim of fleet.claimsOf(this)) fleet.release(claim);
    });
  }

  returnFrom(claim, failure) {
    if (this.runs.get(claim.partition) !== claim) return;
    this.runs.delete(claim.partition);
    this.fleet.working.delete(claim);
    claim.returned = this.fleet.now;
    this.member.share.onReturn(claim.partition, this.fleet.now, failure);
  }

  /** Lets its work fail if the fleet says so. */
  check(claim) {
    if (this.fleet.fails(claim)) this.step(() => this.returnFrom(claim, { error: "failed" }));
  }

  // The effects.

  at(moment, _, action) {
    let cancelled = false;
    this.fleet.at(moment, () => cancelled || this.step(() => action(this.fleet.now)));
    return () => (cancelled = true);
  }

  join(value) {
    const membership = { worker: this, value: this.old ? "" : value };
    this.#send(() => this.fleet.setJoined([...this.fleet.joined, membership]));
    return (this.membership = membership);
  }

  resign(membership) {
    this.membership = undefined;
    this.#send(() => this.fleet.setJoined(this.fleet.joined.filter((other) => other !== membership)));
  }

  lookUp() {
    const { fleet, membership } = this;
    assert(fleet.now >= (this.lookedUp.at(-1) ?? -Infinity) + 250, "lookups are too close");
    this.lookedUp.push(fleet.now);
    this.#send(() => {
      const view = fleet.view();
      if (this.old) [view.members, view.hasWaiters] = [view.members.map(({ token }) => peerOf(token, "")), false];
      this.receive(() => membership === this.membership && this.member.onLookup(view, fleet.now));
    });
  }

  setValue(hold, value) {
    if (this.old) return;
    this.#send(() => {
      hold.value = value;
      if (this.fleet.joined.includes(hold)) this.fleet.tellWatchers();
    });
  }

  ask() {
    const claim = { worker: this, returned: -Infinity, value: "" };
    assert(this.#asked.add(claim).size <= MOST_WAITING, "too many acquires wait");
    this.#send(() => this.fleet.acquire(claim));
    return claim;
  }

  release(claim) {
    assert(!this.fleet.working.has(claim), "a partition is released under its work");
    this.#asked.delete(claim);
    this.#send(() => this.fleet.release(claim));
  }

  startWork(partition, claim) {
    assert(!this.left, "work starts after the leave");
    this.fleet.onStart(claim);
    this.runs.set(partition, claim);
    this.fleet.at(this.fleet.now + 10, () => this.check(claim));
  }

  reportDelay() {}

  stopWork(claim) {
    claim.stopped = this.fleet.now;
    if (!claim.hangs) this.at(this.fleet.now + this.fleet.draw(this.stopping), true, () => this.returnFrom(claim));
  }

  abortWork(claim) {
    assert(claim.lost || this.fleet.now === claim.stopped + this.grace, "a planned stop has not waited for exactly the grace");
    claim.aborted = true;
  }
}
