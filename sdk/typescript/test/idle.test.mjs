// The connections of a client that locks now and then. Only the test moves the library's clock.

import assert from "node:assert/strict";
import { subscribe } from "node:diagnostics_channel";
import { beforeEach, test } from "node:test";
import { eventually, realServer } from "./harness.mjs";

let time = 0;

/** The library keeps the clocks and timers that it finds. Its timers fire early, and then read the clock again. */
async function importWithTestClock() {
  const { Date, setTimeout } = globalThis;
  const { bigint } = process.hrtime;
  globalThis.Date = class extends Date {
    static now = () => time;
  };
  globalThis.setTimeout = (action, delay) => setTimeout(action, Math.min(delay, 20));
  process.hrtime.bigint = () => BigInt(time) * 1_000_000n;
  const library = await import("dlm-client");
  Object.assign(globalThis, { Date, setTimeout });
  process.hrtime.bigint = bigint;
  return library;
}

const { Client } = await importWithTestClock();
const server = await realServer();

/** @type {import("node:net").Socket[]} */
let sockets = [];
subscribe("net.client.socket", ({ socket }) => sockets.push(socket));
beforeEach(() => void (sockets = []));

const allClosed = () => sockets.every((socket) => socket.destroyed);
const bytesRead = () => sockets.reduce((sum, socket) => sum + socket.bytesRead, 0);

/** @param {import("dlm-client").Client} client */
async function lockAndPause20Seconds(client) {
  const listeners = process.listenerCount("beforeExit"); // the library adds one while it has a session
  const lock = await client.acquire("a", { ttlMs: 120_000 });
  await lock.release();
  const beforeClose = bytesRead();
  time += 11_000;
  await eventually(() => bytesRead() > beforeClose);
  time += 9000;
  await eventually(() => process.listenerCount("beforeExit") === listeners);
}

async function clientUsedTwice() {
  const client = new Client({ servers: [server.address] });
  await lockAndPause20Seconds(client);
  await lockAndPause20Seconds(client);
  assert(!allClosed());
  return client;
}

test("a client that was used once disconnects with its session", async () => {
  await lockAndPause20Seconds(new Client({ servers: [server.address] }));
  assert(allClosed());
});

test("the third and later uses open no connection", async () => {
  const client = await clientUsedTwice();
  const opened = sockets.length;
  for (let i = 0; i < 7; i++) await lockAndPause20Seconds(client); // longer than any connection may stay idle
  assert.equal(sockets.length, opened);
});

test("kept connections are closed within two minutes", async () => {
  await clientUsedTwice();
  time += 100_000;
  await eventually(allClosed);
});

test("close closes kept connections", async () => {
  const client = await clientUsedTwice();
  await client.close();
  assert(allClosed());
});

test("kept connections do not keep the process running", async () => {
  await clientUsedTwice();
  await new Promise(setImmediate); // the test's own timer is gone by then
  assert.doesNotMatch(process.getActiveResourcesInfo().join(), /TCP|Timeout/);
});
