// Named slots. pools.test.mjs compares the fake's queue with a server's.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, InvalidArgumentError, LockLostError } from "dlm-client";
import { Fake } from "dlm-client/testing";
import { realServer } from "./harness.mjs";

const PHONES = { pixel: { os: "android" }, iphone: { os: "ios" } };
const server = await realServer();

const operator = {
  client: () => new Client({ servers: server.address }),
  async applyInventory(pool, slots) {
    const body = JSON.stringify({ inventory: Object.entries(slots).map(([name, attributes]) => ({ name, attributes })) });
    await fetch(`http://${server.address}/v1/pools/${pool}/apply`, { method: "POST", body, headers: { "Content-Type": "application/json" } });
  },
};

test("nobody waits in the process behind another selector", async (t) => {
  await operator.applyInventory("crowded", PHONES);
  const client = operator.client();
  t.after(() => client.close());
  await client.acquire("crowded", { select: "os=ios" });
  for (let i = 0; i < 260; i++) client.acquire("crowded", { select: "os=ios" }).catch(() => {});
  for (const options of [{ select: "os=android" }, { pool: true }]) {
    assert.equal(await client.request("crowded", { ...options, waitMs: 60_000 }, ({ namedSlots }) => namedSlots[0].name), "pixel");
  }
});

test("a close releases only a marked lock", async () => {
  for (const world of [new Fake(), operator]) {
    await world.applyInventory("closed", PHONES);
    const client = world.client();
    const options = { pool: true, ttlMs: 600_000, waitMs: 60_000 };
    const [unmarked, marked] = [await client.acquire("closed", options), await client.acquire("closed", options)];
    marked.markClean();
    await client.close();
    const slots = await world.client().request("closed", options, ({ namedSlots }) => namedSlots);
    assert.deepEqual(slots, [{ ...marked.namedSlots[0], dirty: false }]);
    for (const lock of [marked, unmarked]) await assert.rejects(lock.release(), LockLostError);
  }
});

test("a lost lock leaves its slot dirty", async () => {
  const fake = new Fake();
  fake.applyInventory("phones", PHONES);
  const lock = await fake.client().acquire("phones", { select: "os=ios" });
  lock.markClean();
  fake.lose("phones");
  assert.throws(() => lock.markDisabled(), LockLostError);
  await assert.rejects(lock.release(), LockLostError);
  assert(await fake.client().request("phones", { select: "os=ios" }, ({ namedSlots }) => namedSlots[0].dirty));
});

test("the fake spreads only named slots", async () => {
  const fake = new Fake();
  fake.applyInventory("named", { a: {}, b: {}, c: {}, d: {}, e: {} });
  fake.setPool("plain", 5);
  for (const [name, want] of Object.entries({ named: [[3, 4], [1, 2], [0, 4], [2, 3], [0, 1]], plain: Array(5).fill([0, 1]) })) {
    for (const slots of want) assert.deepEqual(await fake.client().request(name, { pool: true, weight: 2 }, (lock) => lock.slots), slots);
  }
});

test("bad input", async () => {
  const fake = new Fake();
  for (const slots of [{}, ["a"], { 7: {} }, { a: null }, { a: { name: "b" } }, { a: { n: 1 } }]) {
    assert.throws(() => fake.applyInventory("phones", slots), InvalidArgumentError);
  }
  const selectors = [undefined, null, "", { os: "ios" }, `os=${"é".repeat(600)}`].map((select) => ({ select }));
  for (const options of [...selectors, { pool: false }, { mode: "exclusive" }, { permits: 2 }]) {
    await assert.rejects(fake.client().acquire("phones", { select: "os=ios", ...options }), { reason: "invalid" });
  }
  await assert.rejects(fake.client().acquireAll(["phones", "sims"], { select: "os=ios" }), { reason: "invalid" });
});
