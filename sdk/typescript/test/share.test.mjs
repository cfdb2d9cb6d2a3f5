// The decisions of a fleet's workers, in virtual time, with drawn delays and faults.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Contact } from "../dist/contact.js";
import { Health } from "../dist/health.js";
import { Lookups, Member } from "../dist/member.js";
import { Publisher } from "../dist/publisher.js";
import { peerOf, RollCall } from "../dist/rollcall.js";
import { PAUSE, Share } from "../dist/share.js";
import { Fleet, TTL, Worker } from "./fleet.mjs";

const SEEDS = Number(process.env.FLEET_SEEDS ?? 40);

function forSeeds(count, options, play) {
  for (let seed = 0; seed < count; seed++) {
    try {
      play(new Fleet(seed, options));
    } catch (cause) {
      throw new Error(`seed ${seed} fails`, { cause });
    }
  }
}

/** Causes one change or fault, and keeps at least one worker and one slot. */
function disturb(fleet, workers, start) {
  const kind = fleet.pick(["join", "join", "leave", "crash", "revoke", "expire", "return", "fail", "toggle"]);
  if (kind === "join") return void workers.push(start());
  if (kind === "leave" || kind === "crash") {
    if (workers.length > 1) workers.splice(fleet.draw(workers.length), 1)[0][kind]();
    return;
  }
  if (kind === "toggle") return void (fleet.isPool && fleet.toggle(1 + fleet.draw(fleet.slots.size + 1)));
  const claim = fleet.pick([...fleet.holders.values()]);
  if (!claim) return;
  if (kind === "revoke" || kind === "expire") return fleet.revoke(claim, kind === "expire");
  claim.worker.step(() => claim.worker.returnFrom(claim, kind === "fail" ? { error: "failed" } : undefined));
}

function play(fleet) {
  const isMixed = !fleet.isPool && fleet.draw(2) === 0;
  const start = () => new Worker(fleet, { old: isMixed && fleet.draw(2) === 0 });
  const workers = [start()];
  for (let round = 0; round < 2; round++) {
    for (let step = 0; step < 20; step++) {
      disturb(fleet, workers, start);
      fleet.runFor(fleet.pick([0, 10, 300, 2000]));
    }
    fleet.settle();

    workers.push(start());
    fleet.runFor(2 * TTL);
    assert.equal(fleet.moves, workers.at(-1).runs.size, "a join has caused needless moves");
    fleet.settle();

    const [leaver] = workers.splice(fleet.draw(workers.length), 1);
    const needed = leaver.runs.size;
    leaver[fleet.pick(["leave", "crash"])]();
    fleet.runFor(2 * TTL);
    assert.equal(fleet.moves, needed, "a leave has caused needless moves");
    fleet.settle();
  }
  for (const { worker } of fleet.members()) assert(worker.lookedUp.at(-1) - worker.lookedUp.at(-2) >= 5000, "too many lookups at rest");
}

test("drawn fleets", () => {
  let waitsForOwn = 0;
  forSeeds(SEEDS, {}, (fleet) => {
    play(fleet);
    waitsForOwn += fleet.waitsForOwn;
  });
  assert(waitsForOwn > 0, "no worker got a partition whose old work still ran");
});

/** Plays a story in fleets that have settled. `workers` has each one's options. */
function story(name, { workers = [{}, {}, {}], ...options }, play) {
  test(name, () => {
    forSeeds(SEEDS / 4, { partitions: 12, ...options }, (fleet) => {
      const started = workers.map((each) => new Worker(fleet, { stopping: 100, ...each }));
      fleet.settle();
      play(fleet, started);
    });
  });
}

function beginFailures(fleet, fails) {
  fleet.fails = fails;
  for (const claim of [...fleet.working]) claim.worker.check(claim);
}

const valuesOf = (claims) => [...new Set(claims.map(({ value }) => value))];

for (const change of ["join", "leave"]) {
  const prompt = { watchHangs: false };
  story(`a ${change} is balanced within a second`, { latency: 2, workers: [prompt, prompt, prompt] }, (fleet, [first]) => {
    if (change === "join") new Worker(fleet, prompt);
    else first.leave();
    fleet.runFor(1000);
    fleet.assertBalance();
  });
}

story("a join is balanced although all watches hang", { latency: 2, workers: [{ watchHangs: true }, { watchHangs: true }] }, (fleet) => {
  fleet.runFor(fleet.draw(5000));
  new Worker(fleet, { watchHangs: true });
  fleet.runFor(6500);
  fleet.assertBalance();
});

story("two thirds run while one of four workers crashes in a loop", { workers: [{}, {}, {}, {}] }, (fleet, workers) => {
  const [lifetime, downtime] = [fleet.pick([50, 500, 3000]), fleet.pick([200, 1000, 5000])];
  const end = fleet.now + 4 * TTL;
  const crash = (worker) => {
    worker.crash();
    if (fleet.now < end) fleet.at(fleet.now + downtime, restart);
  };
  const restart = () => {
    const worker = new Worker(fleet);
    fleet.at(fleet.now + lifetime, () => crash(worker));
  };
  crash(fleet.pick(workers));
  const running = fleet.measure(4 * TTL);
  assert(running >= 2 / 3, `only ${running} run, with a lifetime of ${lifetime} and a downtime of ${downtime}`);
  fleet.settle();
});

story("a worker whose work all fails leaves its share for four TTLs", {}, (fleet, [sick, ...others]) => {
  beginFailures(fleet, ({ worker }) => worker === sick);
  fleet.runFor(TTL);
  assert.deepEqual([fleet.moves, peerOf(0n, sick.membership.value).condition], [0, "work=failing"]);
  fleet.runFor(TTL);
  fleet.assertBalance(others);
  fleet.fails = () => false;
  fleet.runFor(2.5 * TTL);
  assert.deepEqual([fleet.moves, peerOf(0n, sick.membership.value).condition], [4, "unwell=failing"]);
  fleet.settle();
});

story("a failing worker keeps its share beside one of 0.12", { isPool: false, workers: [{}, {}, { old: true }] }, (fleet, [sick]) => {
  beginFailures(fleet, ({ worker }) => worker === sick);
  fleet.runFor(3 * TTL);
  assert.deepEqual([fleet.moves, fleet.claimsOf(sick).length], [0, 4]);
});

story("everybody's failure moves nothing", {}, (fleet, workers) => {
  beginFailures(fleet, () => true);
  fleet.runFor(1.5 * TTL + fleet.draw(TTL));
  assert.deepEqual(valuesOf([...fleet.holders.values()]), ["failing"]);
  assert(workers.every(({ member }) => member.share.health.sickness(fleet.now)));
  fleet.fails = () => false;
  fleet.runFor(3 * TTL);
  assert.deepEqual([fleet.moves, valuesOf([...fleet.holders.values()])], [0, [""]]);
  assert(!workers.some(({ member }) => member.share.health.sickness(fleet.now)));
});

// The first one's work returns at once when the failure is over, which ends its series a TTL before the others'.
story("a worker that recovers first is no witness against the others", {}, (fleet, [first]) => {
  beginFailures(fleet, () => true);
  fleet.runFor(TTL);
  fleet.fails = () => false;
  for (let passed = 0; passed < 3 * TTL; passed += 100) {
    for (const claim of [...first.runs.values()]) first.step(() => first.returnFrom(claim));
    fleet.runFor(100);
  }
  assert.equal(fleet.moves, 0);
});

for (const partitions of [3, 12]) {
  story(`a poison partition among ${partitions} moves nothing`, { partitions }, (fleet) => {
    beginFailures(fleet, ({ partition }) => partition === 1);
    fleet.runFor(4 * TTL);
    const marked = [...fleet.holders.values()].filter(({ value }) => value).map(({ partition, value }) => [partition, value]);
    assert.deepEqual([fleet.moves, marked], [0, [[1, "failing"]]]);
  });
}

for (const [partitions, beside] of [[12, "healthy members"], [1, "a spare worker"]]) {
  story(`a revoked partition that hangs goes to ${beside}`, { partitions, isPool: false }, (fleet, workers) => {
    const claim = Object.assign(fleet.holders.get(0), { hangs: true });
    fleet.revoke(claim, true);
    fleet.runFor(20_000);
    fleet.assertBalance(workers.filter((worker) => worker !== claim.worker));
    claim.worker.step(() => claim.worker.returnFrom(claim));
    fleet.settle();
  });
}

story("a worker says at once that it hangs", { latency: 2, workers: [{ grace: 0 }, { grace: 0 }] }, (fleet) => {
  const claim = Object.assign(fleet.holders.get(0), { hangs: true });
  fleet.revoke(claim, true);
  fleet.runFor(PAUSE + 300);
  assert.match(claim.worker.membership.value, /unwell=hung/);
});

story("if all workers hang, they go on with their other partitions", {}, (fleet, workers) => {
  const claims = workers.map((worker) => Object.assign(fleet.claimsOf(worker)[0], { hangs: true }));
  for (const claim of claims) fleet.revoke(claim, true);
  fleet.runFor(TTL);
  assert(workers.every(({ membership }) => membership.value.endsWith("unwell=hung")));
  assert.deepEqual(workers.map((worker) => fleet.claimsOf(worker).length), [4, 4, 4]);
});

story("hung workers make room at most once in a TTL", { partitions: 1, isPool: false, workers: [{}, {}] }, (fleet, workers) => {
  for (let turn = 0; turn < workers.length; turn++) {
    fleet.revoke(Object.assign(fleet.holders.get(0), { hangs: true }), true);
    fleet.runFor(20_000);
  }
  const memberships = new Set();
  for (let passed = 0; passed < 2 * TTL; passed += 100) {
    for (const membership of fleet.joined) memberships.add(membership);
    fleet.runFor(100);
  }
  assert(memberships.size <= 3 * workers.length, `${memberships.size} joins`);
});

story("work that hangs in a planned move keeps its partition, and says so", {}, (fleet, [first]) => {
  const claim = Object.assign(fleet.claimsOf(first)[0], { hangs: true });
  first.leave();
  fleet.runFor(TTL);
  assert.deepEqual([fleet.holders.get(claim.partition) === claim, claim.value, fleet.working.size], [true, "hung", 12]);
});

story("a change of the pool stops only the slot that it disables", { isPool: true }, (fleet) => {
  fleet.toggle(12);
  fleet.runFor(10_000);
  fleet.assertBalance();
  assert.equal(fleet.moves, 1);
  fleet.toggle(12);
  fleet.runFor(10_000);
  fleet.assertBalance();
  assert.equal(fleet.moves, 1);
});

function recorded(due) {
  const [holds, calls, timers] = [[..."abcde"], [], []];
  const record = (what) => (subject) => calls.push(`${what} ${subject}`);
  const work = { startWork: record("start"), stopWork: record("stop"), abortWork: record("abort"), reportDelay() {} };
  const at = (moment, _, action) => {
    timers.push({ moment, ring: () => action(moment) });
    return () => {};
  };
  const share = new Share({ ask: () => holds.shift(), release: record("release"), setValue() {}, at, ...work }, 5000);
  share.due = due;
  share.advance(0);
  return { share, calls, timers };
}

test("a surplus goes waiters first, and newest first", () => {
  const { share, calls } = recorded(5);
  for (const [hold, partition] of Object.entries({ b: 7, a: 8, c: 6 })) share.onGrant(hold, partition, TTL, 0);
  share.due = 1;
  share.advance(0);
  share.onGrant("d", 9, TTL, 0);
  assert.deepEqual(calls.slice(3), ["release e", "release d", "stop c", "stop a"]);
});

test("a loss pauses, and a second grant ends the first hold", () => {
  const { share, calls } = recorded(3);
  share.onGrant("a", 0, TTL, 0);
  share.onLoss("c", 10);
  share.onGrant("b", 0, TTL, 10);
  assert.equal(share.advance(10), 10 + PAUSE);
  share.onReturn(0, 10);
  assert.deepEqual(calls, ["start 0", "release c", "stop a", "abort a", "release a", "start 0"]);
});

test("a loss counts also after the work is overdue", () => {
  const { share, timers } = recorded(1);
  share.onGrant("a", 0, TTL, 0);
  share.due = 0;
  share.advance(0);
  for (const timer of timers) timer.ring();
  assert.deepEqual([timers.map(({ moment }) => moment), share.health.condition(10_000)], [[5000, 10_000], ""]);
  share.onLoss("a", 11_000);
  assert.equal(share.health.condition(11_000), "unwell=hung");
});

test("a lookup of the pool says nothing of later grants", () => {
  const { share, calls } = recorded(2);
  share.onGrant("a", 0, TTL, 0);
  const { grants } = share;
  share.onGrant("b", 1, TTL, 0);
  share.keepOnly(new Set(), grants, 0);
  assert.deepEqual(calls.slice(2), ["stop a"]);
});

test("the pause after a failure doubles up to a quarter of the TTL", () => {
  const { share, timers } = recorded(1);
  share.onGrant("a", 0, TTL, 0);
  const pauses = [true, true, true, true, true, false, true].map((fails) => {
    share.onReturn(0, 0, fails ? { error: "failed" } : undefined);
    const pause = timers.at(-1);
    pause.ring();
    return pause.moment;
  });
  assert.deepEqual(pauses, [1000, 2000, 4000, 7500, 7500, 1000, 1000]);
});

test("work that is slow to fail must run for twice as long to end its series", () => {
  for (const [lasted, recovery] of [[0, TTL], [TTL, 2 * TTL], [3_600_000, 150_000]]) {
    const { share, timers } = recorded(1);
    share.onGrant("a", 0, TTL, 0);
    share.onReturn(0, lasted, { error: "failed" });
    const pause = timers.at(-1);
    pause.ring();
    assert.equal(timers.at(-1).moment - pause.moment, recovery);
  }
});

test("the oldest members get the remainder", () => {
  const tokens = [9n, 20n, 30n];
  const shares = tokens.map((own) => {
    const rollCall = new RollCall(own);
    rollCall.onLookup(tokens.map((token) => peerOf(token, "seen=30")), 11, 6000, 0);
    return rollCall.share;
  });
  assert.deepEqual(shares, [4, 4, 3]);
});

test("a lookup without the worker keeps its share", () => {
  const member = new Member({ setValue() {} }, 5000);
  member.onJoin(3n, TTL);
  for (const tokens of [[1n, 3n], [1n, 2n], []]) {
    member.onLookup({ members: tokens.map((token) => peerOf(token, "seen=3")), partitions: 4, hasWaiters: false }, 0);
    assert.equal(member.share.due, 2);
  }
});

test("a silent member, and those after it, stop counting once its time has run out", () => {
  const rollCall = new RollCall(1n);
  const shareAt = (now, values) => {
    rollCall.onLookup(values.map((value, index) => peerOf(BigInt(index + 1), value)), 12, 6000, now);
    return rollCall.share;
  };
  assert.equal(shareAt(0, ["seen=0", "seen=3", "seen=0"]), 4);
  assert.equal(shareAt(5999, ["seen=3", "seen=4", "seen=0", "seen=0"]), 4);
  assert.equal(shareAt(6000, ["seen=4", "seen=4", "seen=0", "seen=0"]), 6);
});

test("a worker is unwell only after a TTL beside one witness, when each partition has failed again", () => {
  const health = new Health();
  const fail = (now, ...partitions) => {
    for (const partition of partitions) health.onFailure(partition, TTL, now);
    return health.condition(now);
  };
  for (const partition of [0, 1]) health.onHealthy(partition, 0);
  health.setWitness(1n, 0);
  assert.deepEqual([fail(0, 0, 1, 0), fail(0, 1)], ["", "work=failing"]);
  health.setWitness(2n, 1000);
  assert.deepEqual([fail(TTL, 0, 1), fail(TTL + 1000, 0), fail(TTL + 1000, 1)], ["work=failing", "work=failing", "unwell=failing"]);
});

test("a member's value", () => {
  assert.deepEqual(peerOf(1n, "later=word seen=7 unwell=hung"), { token: 1n, seen: 7n, condition: "unwell=hung" });
  for (const value of ["", "unwell=hung", "seen=x"]) assert.deepEqual(peerOf(1n, value), { token: 1n, condition: "" });
});

test("lookups", () => {
  const lookups = new Lookups();
  lookups.onBegin(0);
  lookups.onChange();
  lookups.onChange();
  assert.equal(lookups.next(true), Infinity);
  lookups.onEnd(100, 3);
  assert.equal(lookups.next(true), 250);
  lookups.onBegin(1000);
  lookups.onEnd(9000, 3);
  assert.deepEqual([lookups.next(true), lookups.next(false)], [14_000, 10_000]);
  lookups.onBegin(14_000);
  lookups.onChange();
  lookups.onEnd(14_000, undefined);
  assert.equal(lookups.next(true), 14_000 + PAUSE);
  lookups.onBegin(15_000);
  lookups.onEnd(15_000, 1000);
  assert.equal(lookups.next(true), 35_000);
});

test("an outage is logged after 5 s, once a minute, and at its end", () => {
  const contact = new Contact();
  assert.deepEqual([contact.isCutOff(0), contact.news(0), contact.next()], [true, undefined, 5000]);
  contact.onAnswer();
  contact.onAsk(1000);
  contact.onAsk(3000);
  assert.deepEqual([contact.news(3000), contact.isCutOff(5999), contact.next()], [undefined, false, 6000]);
  const news = [6000, 11_000, 70_999, 71_000].map((now) => contact.news(now));
  assert.deepEqual(news, [undefined, "cut_off", undefined, "cut_off"]);
  contact.onAnswer();
  assert.deepEqual([contact.news(72_000), contact.news(73_000), contact.next()], ["restored", undefined, Infinity]);
});

test("at most 64 values are refused in one pause", async () => {
  let refusals = 0;
  const publisher = new Publisher(() => new Promise(() => {}));
  const setValue = () => Promise.reject(new Error(`refusal ${++refusals}`));
  for (let count = 0; count < 100; count++) publisher.set({ isHeld: () => true, setValue }, "failing");
  await nextTurn();
  assert.equal(refusals, 64);
});
