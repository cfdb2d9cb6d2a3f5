// The decisions of a fleet's workers, in virtual time, with drawn delays and faults.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Lookups, MOST_WAITING, PAUSE, Share, shareOf } from "../dist/share.js";
import { drawing } from "./harness.mjs";

const SEEDS = Number(process.env.FLEET_SEEDS ?? 40);
const SETTLING = 60_000; // longer than a lease, the slowest work and a hanging watch together

/** A model of the two semaphores, and the judge of the work. */
class Fleet {
  now = 0;
  joined = []; // the members, and then those that wait
  holders = new Map();
  waiters = [];
  working = new Set();
  moves = 0;
  waitsForOwn = 0;
  #started = new Map(); // by partition: the highest token
  #events = []; // the next is last
  #token = 0n;

  constructor(seed) {
    this.draw = drawing(seed);
    this.partitions = this.pick([1, 2, 3, 7, 16, 150]);
    this.latency = this.pick([2, 75, 400]);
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

  members() {
    return this.joined.slice(0, this.partitions);
  }

  setJoined(joined) {
    this.joined = joined;
    for (const worker of this.members()) {
      worker.token ??= ++this.#token;
      worker.receive(() => worker.onEvent());
    }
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
    while (this.waiters.length > 0 && this.holders.size < this.partitions) {
      const claim = Object.assign(this.waiters.shift(), { partition: 0, token: ++this.#token });
      while (this.holders.has(claim.partition)) claim.partition++;
      this.holders.set(claim.partition, claim);
      claim.worker.receive(() => claim.worker.onGrant(claim));
    }
  }

  onStart(claim) {
    for (const other of [...this.working].filter(({ partition }) => partition === claim.partition)) {
      assert(other.worker !== claim.worker, "a worker runs a partition twice");
      assert(other.expired || claim.expired, "work overlaps within its lease");
    }
    const latest = this.#started.get(claim.partition) ?? 0n;
    assert(claim.token >= latest || claim.expired, "a token has gone back");
    assert(this.now >= claim.returned + PAUSE, "work has started again without a pause");
    if (claim.token > latest) {
      this.moves++;
      this.#started.set(claim.partition, claim.token);
    }
    this.working.add(claim);
  }

  settle() {
    this.runFor(SETTLING);
    const counts = this.members().map(({ runs }) => runs.size);
    const busy = [...this.working].map(({ partition }) => partition).sort((a, b) => a - b);
    assert.deepEqual(busy, [...Array(this.partitions).keys()]);
    assert.equal(counts.reduce((a, b) => a + b), this.partitions);
    assert(Math.max(...counts) - Math.min(...counts) <= 1, `unbalanced: ${counts}`);
    assert.equal(this.waiters.length, 0, "an acquire waits in a balanced fleet");
  }
}

class Worker {
  share = new Share(this);
  lookups = new Lookups();
  lookedUp = [];
  runs = new Map();
  #asked = new Set();
  #sent = 0;
  #received = 0;
  #timer;

  constructor(fleet) {
    this.fleet = fleet;
    this.hangs = fleet.draw(5) === 0; // its watch
    this.stopping = fleet.pick([1, 100, 8000]);
    this.#send(() => fleet.setJoined([...fleet.joined, this]));
  }

  #arrival(previous) {
    return Math.max(previous, this.fleet.now + this.fleet.draw(this.fleet.latency));
  }

  #send(action) {
    this.#sent = this.#arrival(this.#sent);
    this.fleet.at(this.#sent, action);
  }

  receive(action) {
    this.#received = this.#arrival(this.#received);
    this.fleet.at(this.#received, () => this.step(action));
  }

  step(action) {
    if (this.dead) return;
    action?.();
    const follows = this.member && !this.left;
    if (follows && this.fleet.now >= this.lookups.next(true)) this.#lookUp();
    const moment = Math.min(follows ? this.lookups.next(true) : Infinity, this.share.advance(this.fleet.now));
    if (moment === Infinity || moment === this.#timer) return;
    this.#timer = moment;
    this.fleet.at(moment, () => this.step());
  }

  #lookUp() {
    const { fleet, lookups } = this;
    assert(fleet.now >= (this.lookedUp.at(-1) ?? -Infinity) + 250, "lookups are too close");
    this.lookedUp.push(fleet.now);
    lookups.onBegin(fleet.now);
    this.#send(() => {
      const tokens = fleet.members().map(({ token }) => token);
      this.receive(() => {
        lookups.onEnd(fleet.now, false);
        if (!this.left) this.share.due = shareOf(fleet.partitions, tokens, this.token);
      });
    });
  }

  onEvent() {
    this.member = true;
    if (!this.hangs) this.lookups.onChange();
  }

  onGrant(claim) {
    if (this.runs.has(claim.partition)) this.fleet.waitsForOwn++;
    this.#asked.delete(claim);
    this.share.onGrant(claim, claim.partition);
  }

  #resign() {
    this.fleet.setJoined(this.fleet.joined.filter((worker) => worker !== this));
  }

  leave() {
    [this.left, this.share.due] = [true, 0];
    this.#send(() => this.#resign());
    this.step();
  }

  crash() {
    const { fleet } = this;
    this.dead = true;
    for (const claim of this.runs.values()) fleet.working.delete(claim);
    fleet.at(fleet.now + 15_000, () => {
      this.#resign();
      for (const claim of [...fleet.waiters, ...fleet.holders.values()]) if (claim.worker === this) fleet.release(claim);
    });
  }

  returnFrom(claim) {
    if (this.runs.get(claim.partition) !== claim) return;
    this.runs.delete(claim.partition);
    this.fleet.working.delete(claim);
    claim.returned = this.fleet.now;
    this.share.onReturn(claim.partition, this.fleet.now);
  }

  ask() {
    const claim = { worker: this, returned: -Infinity };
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
  }

  reportDelay() {}

  stopWork(_, claim) {
    this.fleet.at(this.fleet.now + this.fleet.draw(this.stopping), () => this.step(() => this.returnFrom(claim)));
  }
}

/** Causes one change or fault, and keeps at least one worker. */
function disturb(fleet, workers) {
  const kind = fleet.pick(["join", "join", "leave", "crash", "revoke", "expire", "return"]);
  if (kind === "join") return void workers.push(new Worker(fleet));
  if (kind === "leave" || kind === "crash") {
    if (workers.length > 1) workers.splice(fleet.draw(workers.length), 1)[0][kind]();
    return;
  }
  const claim = fleet.pick([...fleet.holders.values()]);
  if (!claim) return;
  const { worker } = claim;
  if (kind === "return") return worker.step(() => worker.returnFrom(claim));
  worker.receive(() => worker.share.onLoss(claim, fleet.now));
  if (kind === "expire") fleet.release(Object.assign(claim, { expired: true }));
}

function play(fleet) {
  const workers = [new Worker(fleet)];
  for (let round = 0; round < 2; round++) {
    for (let step = 0; step < 20; step++) {
      disturb(fleet, workers);
      fleet.runFor(fleet.pick([0, 10, 300, 2000]));
    }
    fleet.settle();

    fleet.moves = 0;
    workers.push(new Worker(fleet));
    fleet.settle();
    assert.equal(fleet.moves, workers.at(-1).runs.size, "a join has caused needless moves");

    const [leaver] = workers.splice(fleet.draw(workers.length), 1);
    const needed = leaver.runs.size;
    fleet.moves = 0;
    leaver[fleet.pick(["leave", "crash"])]();
    fleet.settle();
    assert.equal(fleet.moves, needed, "a leave has caused needless moves");
  }
  for (const { lookedUp } of fleet.members()) assert(lookedUp.at(-1) - lookedUp.at(-2) >= 5000, "too many lookups at rest");
}

test("drawn fleets", () => {
  let waitsForOwn = 0;
  for (let seed = 0; seed < SEEDS; seed++) {
    const fleet = new Fleet(seed);
    try {
      play(fleet);
    } catch (cause) {
      throw new Error(`seed ${seed} fails`, { cause });
    }
    waitsForOwn += fleet.waitsForOwn;
  }
  assert(waitsForOwn > 0, "no worker got a partition whose old work still ran");
});

function recorded(due) {
  const [holds, calls] = [[..."abcde"], []];
  const record = (what) => (subject) => calls.push(`${what} ${subject}`);
  const work = { startWork: record("start"), stopWork: record("stop"), reportDelay() {} };
  const share = new Share({ ask: () => holds.shift(), release: record("release"), ...work });
  share.due = due;
  share.advance(0);
  return { share, calls };
}

test("a surplus goes waiters first, and newest first", () => {
  const { share, calls } = recorded(5);
  for (const [hold, partition] of Object.entries({ b: 7, a: 8, c: 6 })) share.onGrant(hold, partition);
  share.due = 1;
  share.advance(0);
  share.onGrant("d", 9);
  assert.deepEqual(calls.slice(3), ["release e", "release d", "stop 6", "stop 8"]);
});

test("a loss pauses, and a second grant ends the first hold", () => {
  const { share, calls } = recorded(3);
  share.onGrant("a", 0);
  share.onLoss("c", 10);
  share.onGrant("b", 0);
  assert.equal(share.advance(10), 10 + PAUSE);
  share.onReturn(0, 10);
  assert.deepEqual(calls, ["start 0", "release c", "stop 0", "release a", "start 0"]);
});

test("the oldest members get the remainder", () => {
  assert.deepEqual([9n, 20n, 30n].map((own) => shareOf(11, [30n, 9n, 20n], own)), [4, 4, 3]);
});

test("a lookup without the worker decides nothing", () => {
  assert.equal(shareOf(4, [1n, 2n], 3n), undefined);
});

test("lookups", () => {
  const lookups = new Lookups();
  lookups.onBegin(0);
  lookups.onChange();
  lookups.onChange();
  assert.equal(lookups.next(true), Infinity);
  lookups.onEnd(100, false);
  assert.equal(lookups.next(true), 250);
  lookups.onBegin(1000);
  lookups.onEnd(9000, false);
  assert.deepEqual([lookups.next(true), lookups.next(false)], [14_000, 10_000]);
  lookups.onBegin(14_000);
  lookups.onChange();
  lookups.onEnd(14_000, true);
  assert.equal(lookups.next(true), 14_000 + PAUSE);
});
