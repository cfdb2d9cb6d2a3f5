// `divide` on the fake and on a server. share.test.mjs draws the decisions.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { AccessDeniedError, Client } from "dlm-client";
import { Fake } from "dlm-client/testing";
import { now } from "../dist/clock.js";
import { REFUSAL_PAUSE } from "../dist/member.js";
import { Worker } from "../dist/worker.js";
import { eventually, proxyTo, README, realServer } from "./harness.mjs";
import { Site } from "./oidc.mjs";

let skipped = 0;
const realNow = Date.now;
Date.now = () => realNow() + skipped;

const warnings = [];
process.removeAllListeners("warning").on("warning", (warning) => warnings.push(warning));
const failures = () => warnings.filter(({ message }) => message.endsWith("failed"));
const warned = (pattern) => warnings.some(({ message }) => pattern.test(message));

const server = await realServer();
const real = { client: (label) => new Client({ servers: server.address, label }) };

/** Runs the work of a fleet, and judges its overlaps and tokens. */
class Fleet {
  running = new Set();
  starts = 0;
  stuck = new Set(); // the workers whose work does not stop yet
  #tokens = new Map();
  #faults = [];
  #workers = [];

  constructor(t, world, name, partitions) {
    Object.assign(this, { world, name, partitions });
    t.after(async () => {
      this.stuck.clear();
      await Promise.allSettled(this.#workers.map(({ leave }) => leave()));
      assert.deepEqual([this.#faults, this.running.size], [[], 0]);
    });
  }

  join(label, options) {
    const [client, controller] = [this.world.client(label), new AbortController()];
    const [{ name, partitions }, all] = [this, { signal: controller.signal, ...options }];
    const call = partitions
      ? client.divide(name, { partitions, ...all }, (partition, lock) => this.#work({ label, partition, lock }))
      : client.dividePool(name, all, (slot, lock) => this.#work({ label, partition: slot.number, slot, lock }));
    const leave = () => {
      controller.abort();
      return call;
    };
    const worker = { client, call, leave, settled: false };
    call.catch(() => {}).then(() => (worker.settled = true));
    this.#workers.push(worker);
    return worker;
  }

  async #work(run) {
    const { label, partition, lock } = run;
    for (const other of [...this.running].filter((other) => other.partition === partition)) {
      const expired = other.lock.signal.reason?.reason === "lease_expired";
      if (other.label === label || !expired) this.#faults.push(`${label} starts ${partition} while ${other.label} works on it`);
    }
    if (lock.token <= this.#tokens.get(partition)) this.#faults.push(`${label} has ${partition} with the old token ${lock.token}`);
    this.#tokens.set(partition, lock.token);
    this.starts++;
    this.running.add(run);
    try {
      await sleep(2 ** 30, undefined, { signal: lock.signal }); // its error is not reported
    } finally {
      await eventually(() => !this.stuck.has(label));
      this.running.delete(run);
    }
  }

  async expect(moves, counts) {
    const labels = () => [...this.running].map(({ label }) => label).sort().join();
    const want = Object.entries(counts).flatMap(([label, count]) => Array(count).fill(label)).join();
    await eventually(() => this.starts >= moves && labels() === want);
    assert.equal(this.starts, moves);
    this.starts = 0;
  }
}

function onFake(t, partitions) {
  const fake = new Fake();
  return [new Fleet(t, fake, "orders", partitions), fake];
}

for (const [where, world] of Object.entries({ "the fake": new Fake(), "a server": real })) {
  test(`one client hands over 1,000 partitions on ${where}`, async (t) => {
    const fleet = new Fleet(t, world, "large", 1000);
    const a = fleet.join("a");
    await fleet.expect(1000, { a: 1000 });
    const b = fleet.join("b");
    await fleet.expect(500, { a: 500, b: 500 });
    assert.equal(await a.leave(), undefined);
    await fleet.expect(500, { b: 1000 });
    await b.leave();
    assert.deepEqual([(await b.client.lookup("large/partitions")).holders, failures()], [[], []]);
  });
}

const fake = new Fake();
const worlds = {
  "the fake": {
    client: (label) => fake.client(label),
    revoke: (name) => fake.revoke(name),
    expire: (name, { partition }) => fake.lose(name, { slot: partition }),
    apply: (name, inventory) => fake.applyInventory(name, inventory),
    disable: (name, slot) => fake.disableSlot(name, slot),
    resize: (name, size) => fake.setPool(name, size),
  },
  "a server": {
    ...real,
    revoke: (name) => server.dlm("revoke", name),
    expire: (name, { lock }) => server.dlm("revoke", name, "--token", String(lock.token), "--now"),
    apply: (name, slots) => changePool(name, "apply", { inventory: Object.entries(slots).map(([name, attributes]) => ({ name, attributes })) }),
    disable: (name, slot) => changePool(name, "disable", { slot }),
    resize: (name, size) => changePool(name, "set", { size }),
  },
};

async function changePool(name, action, change) {
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(change) };
  const response = await fetch(`http://${server.address}/v1/pools/${encodeURIComponent(name)}/${action}`, request);
  assert(response.ok, await response.text());
}

const valuesOf = async (client, name) => (await client.lookup(name)).holders.map(({ value }) => value);
const stateOf = ({ client }, { name }) => client.workerStatus(name).state;

for (const [where, world] of Object.entries(worlds)) {

  test(`a planned stop leaves the hold valid until a loss on ${where}`, async (t) => {
    const fleet = new Fleet(t, world, "planned", 1);
    const a = fleet.join("a", { graceMs: 600_000, ttlMs: 12_000 });
    await fleet.expect(1, { a: 1 });
    const [{ lock }] = fleet.running;
    fleet.stuck.add("a");
    void a.leave();
    assert.deepEqual([lock.signal.reason.reason, lock.ioSignal.aborted, lock.held()], ["handed_over", false, true]);
    const partitions = [{ number: 0, name: "", token: lock.token, state: "stopping", lastError: undefined }];
    assert.deepEqual(a.client.workerStatus("planned"), { state: "stopped", ready: false, error: undefined, partitions });
    const aborted = once(lock.ioSignal, "abort");
    world.revoke("planned/partitions");
    await eventually(() => lock.ioSignal.aborted);
    await aborted;
    assert.deepEqual([lock.ioSignal.reason.reason, lock.held()], ["lock_revoked", false]);
  });

  test(`work that outlasts the grace is aborted, and keeps its partition on ${where}`, async (t) => {
    const fleet = new Fleet(t, world, "overdue", 1);
    const a = fleet.join("a", { graceMs: 50 });
    await fleet.expect(1, { a: 1 });
    const [{ lock }] = fleet.running;
    fleet.stuck.add("a");
    void a.leave();
    await eventually(async () => (await valuesOf(a.client, "overdue/partitions")).join() === "hung");
    assert.deepEqual([lock.ioSignal.reason.reason, lock.held()], ["handed_over", false]);
    assert(await a.client.check(lock.name, lock.token));
  });

  test(`a hung worker leaves its share to a healthy one on ${where}`, async (t) => {
    const fleet = new Fleet(t, world, "hung", 2);
    const a = fleet.join("a", { graceMs: 0, ttlMs: 12_000 });
    await fleet.expect(2, { a: 2 });
    const b = fleet.join("b");
    await fleet.expect(1, { a: 1, b: 1 });
    const run = [...fleet.running].find(({ label }) => label === "a");
    fleet.stuck.add("a");
    fleet.running.delete(run); // an operator has decided that it may overlap
    world.expire("hung/partitions", run);
    await fleet.expect(1, { b: 2 });
    const { state, ready, error, partitions } = a.client.workerStatus("hung");
    assert.deepEqual([state, ready, partitions.map(({ state }) => state), stateOf(b, fleet)], ["unwell", false, ["hung"], "joined"]);
    assert.match(error.message, /partition 0 has not returned/);
    assert(warned(/"hung" is unwell/));
    assert.match((await valuesOf(a.client, "hung/members"))[0], /^seen=\d+ unwell=hung$/);
    fleet.stuck.clear();
    await fleet.expect(1, { a: 1, b: 1 });
  });

  test(`a fleet follows its pool on ${where}`, async (t) => {
    const fleet = new Fleet(t, world, "tenants");
    await assert.rejects(fleet.join("early").call, { name: "NotFoundError", message: /define "tenants\/partitions" with dlm pools/ });
    await world.apply("tenants/partitions", { acme: { plan: "gold" } });
    const a = fleet.join("a");
    await fleet.expect(1, { a: 1 });
    assert.deepEqual([...fleet.running][0].slot, { number: 0, name: "acme", attributes: { plan: "gold" } });
    const b = fleet.join("b");
    await eventually(() => stateOf(b, fleet) === "standing_by");
    await world.apply("tenants/partitions", { acme: { plan: "gold" }, bolt: {} });
    await fleet.expect(1, { a: 1, b: 1 });
    assert.deepEqual([a, b].map(({ client }) => client.workerStatus("tenants").partitions[0].name), ["acme", "bolt"]);
    await world.disable("tenants/partitions", 1);
    await fleet.expect(0, { a: 1 });
  });

  test(`a pool without names can shrink and pause on ${where}`, async (t) => {
    const fleet = new Fleet(t, world, "plain");
    await world.resize("plain/partitions", 3);
    fleet.join("a");
    await fleet.expect(3, { a: 3 });
    await world.resize("plain/partitions", 1);
    await fleet.expect(0, { a: 1 });
    assert.deepEqual([...fleet.running][0].slot, { number: 0, name: "", attributes: {} });
    await world.resize("plain/partitions", 0);
    await fleet.expect(0, {});
  });
}

test("a worker whose work all fails leaves its share to a healthy one, and publishes no error", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const [fake, controller] = [new Fake(), new AbortController()];
  const [a, b, options] = [fake.client("a"), fake.client("b"), { partitions: 4, signal: controller.signal }];
  const fault = new Error("password=secret");
  const calls = [a.divide("sick", options, () => Promise.reject(fault)), b.divide("sick", options, (_, { signal }) => once(signal, "abort"))];
  const pass = async (seconds) => {
    for (let step = 0; step < 10 * seconds; step++) t.mock.timers.tick(await nextTurn(100));
  };
  await pass(20);
  assert.deepEqual(a.workerStatus("sick").partitions.map(({ state, lastError }) => [state, lastError]), Array(2).fill(["failing", fault]));
  assert.match((await valuesOf(a, "sick/members")).join(), /^seen=\d+ work=failing,seen=\d+$/);
  await pass(30);
  assert.deepEqual([fake.holders("sick/partitions"), a.workerStatus("sick").state], [Array(4).fill("b"), "unwell"]);
  controller.abort();
  await Promise.all(calls);
  assert.deepEqual(a.workerStatus("sick"), { state: "stopped", ready: false, partitions: [] });
});

test("a member and a spare worker know of an outage, and of its end", async (t) => {
  const own = await realServer();
  const fleet = new Fleet(t, { client: (label) => new Client({ servers: own.address, label }) }, "frozen", 1);
  const a = fleet.join("a");
  assert.equal(stateOf(a, fleet), "cut_off");
  await fleet.expect(1, { a: 1 });
  const b = fleet.join("b");
  const states = () => [a, b].map((worker) => stateOf(worker, fleet)).join();
  await eventually(() => states() === "joined,standing_by");
  own.signal("SIGSTOP");
  await eventually(() => states() === "cut_off,cut_off").finally(() => own.signal("SIGCONT"));
  await eventually(() => states().split(",").sort().join() === "joined,standing_by");
});

test("a worker without a server names the address and the cause", async (t) => {
  const servers = await proxyTo(t, server, () => ({ status: 502, body: "no backend" }));
  const fleet = new Fleet(t, { client: () => new Client({ servers }) }, "nowhere", 1);
  fleet.join("a");
  await eventually(() => warned(new RegExp(`"nowhere" is cut off .*${servers}: .*no backend`)));
});

/** While `leader.isOld`, the server seems to be one of 0.12. */
async function changingLeader(t, isOld) {
  const leader = { isOld, refused: new Set(), lookups: 0 };
  const servers = await proxyTo(t, server, async ({ path, body, forward }) => {
    if (path.startsWith("/v1/watch")) return { status: 502 };
    if (path.startsWith("/v1/locks")) leader.lookups++;
    if (leader.isOld && body.includes('"set_value"')) {
      const requests = JSON.parse(body).requests.filter(({ op }) => op === "set_value");
      for (const { session, sequence } of requests) leader.refused.add(`${session} ${sequence}`);
      return { status: 400, body: JSON.stringify({ reason: "invalid", message: "unknown op" }) };
    }
    const answer = await forward();
    return { status: answer.status, body: leader.isOld ? String(answer.body).replace('"batch_value"', '"other"') : answer.body };
  });
  return [leader, { client: (label) => new Client({ servers, label }) }];
}

const realAt = Worker.prototype.at;
const warningsOfAge = (name) => warnings.filter(({ message }) => message.includes(`too old for "${name}"`)).length;

test("on servers of 0.12, workers divide without values, and get them after an upgrade without a move", async (t) => {
  const [leader, world] = await changingLeader(t, true);
  const fleet = new Fleet(t, world, "old", 2);
  const minutes = [];
  const at = t.mock.method(Worker.prototype, "at", function (moment, awaited, action) {
    if (moment < now() + REFUSAL_PAUSE / 2 || moment === Infinity) return realAt.call(this, moment, awaited, action);
    minutes.push(() => realAt.call(this, moment, awaited, action));
    return () => {};
  });
  const a = fleet.join("a", { ttlMs: 600_000 });
  await fleet.expect(2, { a: 2 });
  const b = fleet.join("b", { ttlMs: 600_000 });
  await fleet.expect(1, { a: 1, b: 1 });
  await eventually(() => warningsOfAge("old") === 2);
  at.mock.restore();
  assert.deepEqual([await valuesOf(a.client, "old/members"), leader.refused.size], [["", ""], 2]);
  const passMinute = () => {
    skipped += REFUSAL_PAUSE;
    for (const ring of minutes.splice(0)) ring();
  };
  leader.isOld = false;
  passMinute();
  await eventually(async () => /^seen=(\d+),seen=\1$/.test((await valuesOf(a.client, "old/members")).join()));
  const { lookups } = leader;
  await eventually(() => leader.lookups > lookups + 4);
  await fleet.expect(0, { a: 1, b: 1 });
  assert.equal(warningsOfAge("old"), 2);
  await Promise.all([a.leave(), b.leave()]);
});

test("a member whose value a leader of 0.12 refuses joins again without one, and warns once", async (t) => {
  const [leader, world] = await changingLeader(t, false);
  const fleet = new Fleet(t, world, "back", 2);
  const a = fleet.join("a");
  await fleet.expect(2, { a: 2 });
  await eventually(async () => /^seen=[1-9]/.test((await valuesOf(a.client, "back/members"))[0]));
  leader.isOld = true;
  const b = new Fleet(t, real, "back", 2).join("b");
  await eventually(async () => /^seen=\d+,$/.test((await valuesOf(b.client, "back/members")).join()));
  await eventually(() => leader.refused.size === 2); // one for each membership
  const { lookups } = leader;
  await eventually(() => leader.lookups > lookups + 2);
  await eventually(() => [a, b].every(({ client }) => client.workerStatus("back").partitions.length === 1));
  assert.deepEqual([leader.refused.size, warningsOfAge("back")], [2, 1]);
  await Promise.all([a.leave(), b.leave()]);
});

for (const when of ["within the grace", "before the leave"]) {
  test(`both signals abort before the release of work that returns ${when}`, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] }); // so the pause lasts
    const [fake, controller, aborts] = [new Fake(), new AbortController(), []];
    const call = fake.client("a").divide("streams", { partitions: 2, graceMs: 600_000, signal: controller.signal }, async (_, lock) => {
      for (const signal of [lock.signal, lock.ioSignal]) {
        signal.addEventListener("abort", () => aborts.push([signal.reason.reason, fake.holders("streams/partitions").length]));
      }
      if (when === "within the grace") await once(lock.signal, "abort");
    });
    await nextTurn();
    controller.abort();
    await call;
    assert.deepEqual(aborts, Array(4).fill(["handed_over", 2]));
    assert.deepEqual(fake.holders("streams/partitions"), []);
  });
}

test("outside a fleet, the signal for I/O is the lock's signal", async () => {
  const client = new Fake().client();
  for (const lock of [await client.acquire("a"), await client.acquireAll(["b", "c"])]) assert.equal(lock.ioSignal, lock.signal);
});

test("the README's relay doubles no message in a rolling restart", async (t) => {
  const source = [...README.matchAll(/```js\n(.*?)\n```/gs)].find((match) => match[1].includes("function relay"))[1];
  const relayOf = new Function("client", source.replace("export", "return"));
  const [fake, positions, sent] = [new Fake(), Array(64).fill(0), []];
  const outbox = {
    next: (partition, io) => sleep(1, { partition, position: positions[partition] }, io),
    send: (message, io) => sleep(20, sent.push(JSON.stringify(message)), io),
    markSent: async ({ partition }, _, io) => (positions[partition] += await sleep(1, 1, io)),
  };
  const start = (label) => {
    const controller = new AbortController();
    t.after(() => controller.abort());
    return { controller, call: relayOf(fake.client(label))(outbox, controller.signal) };
  };
  let previous;
  for (const label of ["a", "b", "c"]) {
    const [next, before] = [start(label), positions[0]];
    await eventually(() => fake.holders("outbox/partitions").includes(label) && positions[0] > before);
    previous?.controller.abort();
    await previous?.call;
    previous = next;
  }
  assert.equal(new Set(sent).size, sent.length);
});

test("the fleets of one client are independent", async (t) => {
  const client = new Fake().client("a");
  const world = { client: () => client };
  const [orders, mail] = [new Fleet(t, world, "orders", 4), new Fleet(t, world, "mail", 3)];
  const a = orders.join("a");
  await orders.expect(4, { a: 4 });
  mail.join("a");
  await mail.expect(3, { a: 3 });
  await orders.expect(0, { a: 4 });
  await a.leave();
  await mail.expect(0, { a: 3 });
});

test("the membership and the partitions have the requested TTL", async (t) => {
  const fleet = new Fleet(t, real, "ttl", 2);
  fleet.join("with-ttl", { ttlMs: 600_000 });
  await fleet.expect(2, { "with-ttl": 2 });
  const { sessions } = await (await fetch(`http://${server.address}/v1/sessions`)).json();
  const ttls = sessions.filter(({ label }) => label === "with-ttl").map((session) => session.ttl_seconds);
  assert.deepEqual(new Set(ttls), new Set([600]));
});

test("a leave ends the membership first, and waits for the work", async (t) => {
  const [fleet, fake] = onFake(t, 3);
  const a = fleet.join("a");
  await fleet.expect(3, { a: 3 });
  fleet.join("b");
  await fleet.expect(1, { a: 2, b: 1 });
  fleet.stuck.add("a");
  void a.leave();
  await eventually(() => fake.waiters("orders/partitions").length === 2);
  assert.deepEqual([fake.holders("orders/members"), a.settled], [["b"], false]);
  fleet.stuck.clear();
  await fleet.expect(2, { b: 3 });
});

test("after the loss of one partition, its new work waits for the old", async (t) => {
  const [fleet, fake] = onFake(t, 3);
  const { client } = fleet.join("a");
  await fleet.expect(3, { a: 3 });
  fleet.stuck.add("a");
  fake.lose("orders/partitions", { slot: 1 });
  assert.deepEqual([...fleet.running].map(({ lock }) => lock.held()), [true, false, true]);
  await eventually(() => fake.holders("orders/partitions").length === 3);
  await eventually(() => warnings.some(({ message }) => message.includes('partition 1 of "orders" waits for work')));
  assert.equal(fleet.starts, 0);
  assert.deepEqual(client.workerStatus("orders").partitions.map(({ state }) => state), ["running", "waiting", "running"]);
  fleet.stuck.clear();
  await fleet.expect(1, { a: 3 });
  assert.throws(() => fake.lose("orders/partitions", { slot: 3 }), /slot 3/);
});

test("a spare worker replaces a lost one", async (t) => {
  const [fleet, fake] = onFake(t, 1);
  fleet.join("a");
  fleet.join("b");
  await fleet.expect(1, { a: 1 });
  fake.loseClient("a");
  await fleet.expect(1, { b: 1 });
  await eventually(() => fake.waiters("orders/members").includes("a"));
  assert.throws(() => fake.loseClient("a"), { reason: "not_found" });
});

test("a worker outlasts revocations and an outage, and warns once of each", async (t) => {
  const [fleet, fake] = onFake(t, 2);
  const { client } = fleet.join("a");
  await fleet.expect(2, { a: 2 });
  warnings.length = 0;
  for (const name of ["orders/partitions", "orders/members"]) {
    fake.revoke(name);
    await fleet.expect(2, { a: 2 });
  }
  assert.equal(warnings.length, 2);
  fake.beginOutage();
  fake.loseClient("a");
  await eventually(() => warned(/"orders" is cut off .* outage/));
  assert.deepEqual([client.workerStatus("orders").state, client.workerStatus("orders").error.reason], ["cut_off", "unavailable"]);
  await fleet.expect(0, {});
  fake.endOutage();
  await fleet.expect(2, { a: 2 });
  await eventually(() => warned(/"orders" has reached the cluster again/));
});

test("a close keeps a partition until its work has ended", async (t) => {
  const fleet = new Fleet(t, real, "closed", 2);
  const a = fleet.join("a");
  await fleet.expect(2, { a: 2 });
  fleet.stuck.add("a");
  const closing = a.client.close();
  await eventually(async () => (await server.lock("closed/members")).holders.length === 0);
  assert.equal((await server.lock("closed/partitions")).holders.length, 2);
  fleet.stuck.clear();
  await assert.rejects(a.call, { name: "LockLostError", reason: "client_closed" });
  await closing;
  await eventually(async () => (await server.lock("closed/partitions")).holders.length === 0);
});

test("another number of partitions ends the call", async (t) => {
  const [fleet] = onFake(t, 2);
  fleet.join("a");
  await assert.rejects(fleet.join("b", { partitions: 3 }).call, { reason: "other_permits" });
  await fleet.expect(2, { a: 2 });
});

test("an expired token is outlasted, and a missing permission is not", async (t) => {
  const site = new Site();
  const fleet = new Fleet(t, { client: () => new Client({ servers: site.address, tokenFile: site.tokenFile }) }, "job/fleet", 1);
  t.after(() => site.close());
  await site.open();
  const { client } = fleet.join("a", { ttlMs: 12_000 });
  t.after(() => client.close());
  await assert.rejects(client.divide("other/fleet", { partitions: 1 }, assert.fail), AccessDeniedError);
  await fleet.expect(1, { a: 1 });
  await site.expire("job/fleet/members");
  site.dlm("revoke", "job/fleet/partitions");
  await eventually(() => warnings.some(({ message }) => /will try again: the token .* expired/.test(message)));
  site.write();
  await fleet.expect(1, { a: 1 });
});

test("an expired token without a session is outlasted", async (t) => {
  const site = new Site();
  const fleet = new Fleet(t, { client: () => new Client({ servers: site.address, tokenFile: site.tokenFile }) }, "job/fleet", 1);
  t.after(() => site.close());
  await site.open();
  site.write({ lifetime: -3600 });
  const worker = fleet.join("a");
  t.after(() => worker.client.close());
  await eventually(() => worker.settled || warnings.some(({ message }) => /will try again: .*no open session uses it/.test(message)));
  assert(!worker.settled);
  site.write();
  await fleet.expect(1, { a: 1 });
});

test("an expired access token without a session is outlasted", async (t) => {
  const site = new Site();
  const tokenFile = `${site.directory}/access`;
  const fleet = new Fleet(t, { client: () => new Client({ servers: site.address, tokenFile }) }, "job/access", 1);
  t.after(() => site.close());
  await site.open();
  site.dlm("rights", "token", "admin", "--file", tokenFile, "--expires", "2s");
  await eventually(async () => !(await site.mayRead(readFileSync(tokenFile, "utf8").trim())));
  const worker = fleet.join("a");
  t.after(() => worker.client.close());
  await eventually(() => worker.settled || warnings.some(({ message }) => /"job\/access" will try again: .*expired at/.test(message)));
  assert(!worker.settled);
});

test("revoked work delays only its own partition", async (t) => {
  const [client, controller, starts] = [real.client("a"), new AbortController(), []];
  const aborted = (signal) => signal.aborted || once(signal, "abort");
  const call = client.divide("slow", { partitions: 2, ttlMs: 12_000, signal: controller.signal }, async (partition, lock) => {
    starts.push({ partition, token: lock.token });
    await aborted(partition === 0 ? controller.signal : lock.signal);
  });
  t.after(() => controller.abort());
  await eventually(() => starts.length === 2);
  for (const { token } of [...starts]) server.dlm("revoke", "slow/partitions", "--token", String(token));
  await eventually(() => starts.length === 3);
  assert.equal(starts[2].partition, 1);
  controller.abort();
  await call;
});

test("work starts again after the pause, under the same hold, also with fake timers", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const [tokens, controller] = [[], new AbortController()];
  const steps = [() => assert.fail("bad row"), () => Promise.reject(), () => {}, () => controller.abort()];
  warnings.length = 0;
  const call = new Fake().client().divide("orders", { partitions: 1, signal: controller.signal }, (_, { token }) => {
    tokens.push(token);
    return steps.shift()();
  });
  for (let runs = 1; runs <= 4; runs++) {
    await nextTurn();
    assert.equal(tokens.length, runs);
    t.mock.timers.tick(runs === 2 ? 2000 : 1000);
  }
  await call;
  assert.equal(new Set(tokens).size, 1);
  assert.deepEqual(failures().map(({ detail }) => detail.includes("bad row")), [true, false]);
});

test("bad input", async () => {
  const client = new Fake().client();
  const partitions = [0, -1, 2 ** 31, 1.5, "2", undefined].map((partitions) => ({ partitions }));
  for (const options of [...partitions, { waitMs: 1 }, { ttlMs: 0 }, { graceMs: -1 }, { graceMs: Infinity }]) {
    await assert.rejects(client.divide("orders", { partitions: 1, ...options }, assert.fail), { reason: "invalid" });
  }
  for (const args of [["", { partitions: 1 }, assert.fail], ["orders", 1, assert.fail], ["orders", { partitions: 1 }]]) {
    await assert.rejects(client.divide(...args), { reason: "invalid" });
  }
  await assert.rejects(client.dividePool("orders", { partitions: 1 }, assert.fail), /unknown option partitions/);
  await assert.rejects(client.dividePool("orders", {}), /the work is missing/);
  assert.equal(await client.divide("orders", { partitions: 1, signal: AbortSignal.abort() }, assert.fail), undefined);
});

async function output(t, body) {
  const program = `import { Client } from "dlm-client"; import { Fake } from "dlm-client/testing"; ${body}`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], { env: { DLM_SERVER: server.address }, timeout: 60_000 });
  t.after(() => child.kill());
  const [printed, [code]] = await Promise.all([text(child.stdout), once(child, "exit")]);
  return [printed, code];
}

test("the process runs while a worker pauses, and exits after the leave", async (t) => {
  const body = `
    const [controller, client] = [new AbortController(), new Client()];
    let runs = 0;
    await client.divide("exit", { partitions: 1, signal: controller.signal }, () => ++runs === 2 && controller.abort());
    console.log(runs);`;
  assert.deepEqual(await output(t, body), ["2\n", 0]);
  assert.deepEqual((await server.lock("exit/partitions")).holders, []);
});

test("a worker at rest on the fake keeps no process running", async (t) => {
  const body = `new Fake().client().divide("rest", { partitions: 1 }, () => new Promise(() => console.log("working")));`;
  assert.deepEqual(await output(t, body), ["working\n", 0]);
});

test("work is told to stop by the stop margin, which does not end the membership", async (t) => {
  const fleet = new Fleet(t, real, "margin", 1);
  const { client } = fleet.join("a", { ttlMs: 600_000 });
  await fleet.expect(1, { a: 1 });
  const [[{ lock }], plain] = [fleet.running, await client.acquire("margin", { ttlMs: 600_000 })];
  const members = async () => (await client.lookup("margin/members")).holders.map(({ token }) => token);
  const before = await members();
  while (lock.held()) skipped += 1000; // no renewal can come in between
  assert(plain.held());
  await plain.release();
  await fleet.expect(1, { a: 1 });
  assert.deepEqual(await members(), before);
});
