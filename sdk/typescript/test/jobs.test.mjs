// How jobs begin, take turns and end. Most tests run on the fake and on a server. SEED draws other jobs.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { inspect } from "node:util";
import { Client, NotAcquiredError } from "dlm-client";
import { Fake } from "dlm-client/testing";
import { drawing, eventually, proxyTo, realServer } from "./harness.mjs";

const MOST_PASSES = 8; // the acquires of one lock that are in flight may arrive in any order
const TOO_LARGE = Buffer.alloc((1 << 20) + 1);

const [server, fake] = [await realServer(), new Fake()];
const worlds = {
  server: { connect: () => new Client({ servers: server.address }), revoke: (name) => server.dlm("revoke", name) },
  fake: { connect: () => fake.client(), revoke: (name) => fake.revoke(name) },
};

const times = (length, make) => Array.from({ length }, (_, index) => make(index));
const reasonOf = ({ reason }) => reason;

function assertFair(order) {
  const passes = Math.max(...order.map((job, place) => order.slice(0, place).filter((other) => other > job).length));
  assert(passes <= MOST_PASSES, `a job was passed by ${passes} later ones`);
}

/** Each job logs its number under each of its locks, and does not wait for that. */
async function play(client, seed) {
  const [draw, writes] = [drawing(seed), []];
  const orders = new Map(times(3, (index) => [`${seed}/shop/${index}`, []]));
  const job = async (number) => {
    const names = new Set([`${seed}/customer/${number}`, ...times(2, () => `${seed}/shop/${draw(3)}`)].slice(draw(2)));
    const [options, fails] = [{ waitMs: [0, 20][draw(10)], releaseInBackground: draw(3) === 0 }, draw(5) === 0];
    const work = ({ locks }) => {
      for (const lock of locks.filter(({ name }) => orders.has(name))) {
        orders.get(lock.name).push(number);
        writes.push(lock.append(lock.name, `${number} `));
      }
      if (fails) throw new RangeError();
    };
    await client.requestAll(names, options, work).catch((error) => assert(error instanceof NotAcquiredError || error instanceof RangeError, error));
  };
  await Promise.all(times(120, job));
  await Promise.all(writes);
  for (const [shop, order] of orders) {
    assertFair(order);
    assert.equal(await text(client.read(shop)), `${order.join(" ")} `);
  }
}

for (const [world, { connect, revoke }] of Object.entries(worlds)) {
  const client = connect();

  for (const seed of process.env.SEED ? [process.env.SEED] : [1, 2]) {
    test(`${world}: drawn groups take turns and keep their writes, SEED=${seed}`, () => play(client, seed));
  }

  test(`${world}: a try behind a waiting group is refused`, async () => {
    await client.request("front", async () => {
      const stop = times(12, () => new AbortController());
      const waiting = Promise.allSettled(stop.map(({ signal }, index) => client.acquireAll([`front/${index}`, "front"], { signal })));
      assert.equal(await client.acquire("front/11", { ifAvailable: true }), null);
      for (const controller of stop) controller.abort();
      await waiting;
      await client.request("front/11", { waitMs: 60_000 }, () => {});
    });
  });

  test(`${world}: a background release follows its writes, and fails no try`, async () => {
    const [closing, writes] = [connect(), []];
    for (const data of ["a", TOO_LARGE, "b"]) {
      const lock = await closing.acquire("background", { waitMs: 0, releaseInBackground: true });
      writes.push(lock.append("background", data).catch(reasonOf));
      void lock.release();
      writes.push(lock.append("background", "late").catch(reasonOf));
    }
    await closing.close();
    assert.deepEqual(await Promise.all(writes), [0, "not_held", "invalid", "not_held", 1, "not_held"]);
  });

  test(`${world}: no callback starts on a hold that was lost before its turn`, async () => {
    const closing = connect();
    const first = closing.request("turn/1", () => void closing.close());
    const second = closing.request("turn/2", { atLeastMs: 600_000 }, () => assert.fail("it has started"));
    assert.deepEqual(await Promise.all([first.catch(reasonOf), second.catch(reasonOf)]), ["client_closed", "client_closed"]);
    await client.request("turn/2", { waitMs: 60_000 }, () => {});
  });

  test(`${world}: a lookup has ages and the lock-delay`, async () => {
    const lock = await client.acquire("aged", { ttlMs: 3000, lockDelayMs: 2000 });
    const next = client.acquire("aged");
    await eventually(async () => (await client.lookup("aged")).waiters[0]?.ageMs > 100);
    const state = await client.lookup("aged");
    assert(state.holders[0].ageMs >= state.waiters[0].ageMs);
    assert.match(inspect(state.holders), /token[^]*ageMs/);
    assert.equal(state.lockDelayMs, undefined);
    revoke("aged");
    await lock.release().catch(() => {});
    const { lockDelayMs, holders } = await client.lookup("aged");
    assert(holders.length > 0 || (lockDelayMs > 2 && lockDelayMs <= 2000));
    await (await next).release();
    assert.equal((await client.lookup("aged")).lockDelayMs, undefined);
  });
}

test("a fake takes another limit", async () => {
  assert.equal(await new Fake({ appendBytes: 2 << 20 }).client().request("a", (lock) => lock.append("a", TOO_LARGE)), 0);
});

test("callers take turns in a full window", async () => {
  const small = await realServer();
  small.dlm("limits", "set", "window", "8");
  small.dlm("limits", "set", "sessions", "1");
  const [client, numbers, order] = [new Client({ servers: small.address }), Array(200).keys(), []];
  const worker = async () => {
    for (const number of numbers) await client.requestAll([`a/${number}`, `b/${number}`], () => order.push(number));
  };
  await Promise.all(times(20, worker));
  assertFair(order);
});

test("the process runs until the writes of a background release are stored", async () => {
  const program = `
    const client = new (require("dlm-client").Client)({ servers: "${server.address}" });
    client.request("exit", { releaseInBackground: true }, (lock) => void lock.append("exit", "x"));`;
  execFileSync(process.execPath, ["-e", program]);
  assert.deepEqual([server.dlm("cat", "exit"), (await server.lock("exit")).holders], ["x", []]);
});

/** Releases a lock while a proxy refuses the requests that match `proxy.refused`. */
async function releaseWhileWriting(t, proxy, ttlMs, retryForMs = Infinity) {
  let granted = false; // a slow acquire needs a renewal
  const refuses = (body) => granted && proxy.refused?.test(body);
  const servers = await proxyTo(t, server, ({ body, forward }) => (refuses(body) ? { status: 502 } : forward()));
  const lock = await new Client({ servers, retryForMs }).acquire(t.name, { ttlMs });
  granted = true;
  const writes = Promise.all(times(100, (index) => lock.append(`${t.name}/${index}`, "x").catch(({ name }) => name)));
  await lock.release();
  assert(!lock.held());
  return { outcomes: writes.then((all) => [...new Set(all)]) };
}

const isTaken = async (name) => (await server.lock(name)).holders.length > 0;

test("slow writes", { concurrency: true }, async (t) => {
  const warn = t.mock.method(process, "emitWarning", () => {});
  const warned = (name) => warn.mock.calls.some((call) => call.arguments[0].includes(`"${name}" may be missing`));
  await Promise.all([
    t.test("outlast the wait for the release", async (t) => {
      const proxy = { refused: /"append"/ };
      const { outcomes } = await releaseWhileWriting(t, proxy, 600_000);
      const taken = await isTaken(t.name);
      proxy.refused = undefined;
      assert.deepEqual([taken, await outcomes, warned(t.name)], [true, [0], false]);
      await eventually(async () => !(await isTaken(t.name)));
    }),
    t.test("fail with the lease", async (t) => {
      const { outcomes } = await releaseWhileWriting(t, { refused: /"append"|"renew"/ }, 5000);
      assert.deepEqual([await outcomes, warned(t.name)], [["LockLostError"], true]);
    }),
    t.test("all fail with the first timeout", { timeout: 120_000 }, async (t) => {
      const { outcomes } = await releaseWhileWriting(t, { refused: /"append"/ }, 600_000, 3000);
      assert.deepEqual([await outcomes, warned(t.name)], [["UnavailableError"], true]);
      await eventually(async () => !(await isTaken(t.name)));
    }),
  ]);
});

test("fake: the ages in a lookup are of one moment", async (t) => {
  const fake = new Fake();
  const client = fake.client();
  const lock = await client.acquire("aged");
  const next = client.acquire("aged");
  await eventually(() => fake.waiters("aged").length === 1);
  let time = Date.now();
  const clock = t.mock.method(Date, "now", () => (time += 1000));
  const { holders, waiters } = await client.lookup("aged");
  clock.mock.restore();
  await lock.release();
  await (await next).release();
  assert(holders[0].ageMs >= waiters[0].ageMs);
});
