// The session and the connections of a client that locks now and then. Only the test moves the library's clock.

import assert from "node:assert/strict";
import { subscribe } from "node:diagnostics_channel";
import dns from "node:dns";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import net from "node:net";
import { beforeEach, test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { eventually, failure, granted, opened, openedToIdle, renewed, scripted, temporary } from "./harness.mjs";

const RELEASE_WAIT = 5000; // its timer does not read the clock again
let time = 0;

/** The library keeps the clocks and timers that it finds. Its timers fire early, and then read the clock again. */
async function importWithTestClock() {
  const { Date, setTimeout } = globalThis;
  globalThis.Date = class extends Date {
    static now = () => time;
  };
  globalThis.setTimeout = (action, delay) => setTimeout(action, delay === RELEASE_WAIT ? delay : Math.min(delay, 20));
  performance.now = () => time;
  const library = await import("dlm-client");
  Object.assign(globalThis, { Date, setTimeout });
  delete performance.now;
  return library;
}

const { Client } = await importWithTestClock();
const renewedToIdle = [200, { ...renewed[1], may_idle: true }];
const warnings = [];
process.on("warning", ({ message }) => warnings.push(message));

/** @type {import("node:net").Socket[]} */
let sockets = [];
subscribe("net.client.socket", ({ socket }) => sockets.push(socket));
beforeEach(() => void (sockets = []));

const allClosed = () => sockets.every((socket) => socket.destroyed);
const lock = (client, options = {}) => client.request("a", options, () => {});
const sessionsOf = (requests) => [...new Set(requests.map(({ session }) => session))];

const LISTENERS = process.listenerCount("beforeExit"); // the library adds one while it has a session

/** Lets 11 s pass, after which the client must end its sessions. */
function untilNoSession() {
  time += 11_000;
  return eventually(() => process.listenerCount("beforeExit") === LISTENERS);
}

/** A close waits by the clock. */
async function close(client) {
  const ticks = setInterval(() => time++, 5);
  await client.close().finally(() => clearInterval(ticks));
}

/** @type {WeakRef<import("dlm-client").Client>} */
let current;

/** Returns a client that has had one session, and a server that lets sessions idle unless the script says otherwise. */
async function usedOnce(t, script = {}, optionsFor = () => ({})) {
  const server = await scripted(t, { sessions: [openedToIdle], renew: [renewedToIdle], ...script });
  const client = new Client({ servers: server.address, ...optionsFor(server) });
  current = new WeakRef(client);
  await lock(client);
  await new Client({ servers: server.address }).close();
  await untilNoSession();
  return { server, client };
}

/** Closes the test's client before its server, so that the next test starts without a session. */
function idleTest(name, body) {
  test(name, async (t) => {
    await body(t);
    if (current.deref()) await close(current.deref());
    await untilNoSession();
    assert.deepEqual(warnings.splice(0), []);
  });
}

/** Lets 200 s pass, in which a session of the scripted server is renewed once. */
async function untilRenewed(server) {
  const renewals = server.sent("renew").length;
  const read = () => sockets.reduce((sum, socket) => sum + socket.bytesRead, 0);
  const before = read();
  time += 200_000;
  await eventually(() => server.sent("renew").length > renewals && read() > before);
}

async function withIdleSession(...args) {
  const state = await usedOnce(...args);
  await lock(state.client);
  await untilRenewed(state.server);
  return state;
}

idleTest("the newest client keeps its first session", async (t) => {
  const server = await scripted(t, { sessions: [openedToIdle], renew: [renewedToIdle] });
  const client = new Client({ servers: server.address });
  current = new WeakRef(client);
  await lock(client);
  await untilRenewed(server);
  await lock(client);
  assert.deepEqual(sessionsOf(server.sent("acquire")), ["s1"]);
});

idleTest("an older client that was used once keeps neither its session nor a connection", async (t) => {
  await usedOnce(t);
  assert(allClosed());
});

idleTest("a client that came back keeps its session for five minutes after each use", async (t) => {
  const { server, client } = await withIdleSession(t);
  for (let use = 0; use < 3; use++) {
    await lock(client);
    await untilRenewed(server);
  }
  assert.deepEqual(sessionsOf(server.sent("acquire")), ["s1", "s2"]);
  assert.deepEqual(sessionsOf(server.sent("close")), ["s1"]);
  time += 90_000;
  await untilNoSession();
});

idleTest("an acquire takes the connection that the renewals have kept", async (t) => {
  const { client } = await withIdleSession(t);
  time += 60_000;
  await eventually(() => sockets.filter((socket) => !socket.destroyed).length === 1);
  const { length } = sockets;
  await client.request("a", () => assert.equal(sockets.length, length));
});

idleTest("a session closes unless the server lets it idle", async (t) => {
  const { client } = await usedOnce(t, { sessions: [opened] });
  await lock(client);
  await untilNoSession();
});

idleTest("a renewal can withdraw that", async (t) => {
  await withIdleSession(t, { renew: [renewed] });
  await untilNoSession();
});

idleTest("only the session that was used last is kept", async (t) => {
  const { server, client } = await withIdleSession(t);
  await lock(client, { ttlMs: 600_000 });
  await untilRenewed(server);
  await eventually(() => sessionsOf(server.sent("close")).length === 2);
  assert.deepEqual(sessionsOf(server.sent("close")), ["s1", "s2"]);
});

for (const reason of ["session_expired", "session_revoked"]) {
  idleTest(`an idle session that ends with ${reason} costs no error`, async (t) => {
    const { server, client } = await withIdleSession(t, { acquire: [granted, granted, failure(410, reason), granted] });
    await lock(client);
    assert.deepEqual(sessionsOf(server.sent("acquire")), ["s1", "s2", "s3"]);
  });
}

idleTest("an idle session whose renewals fail costs no error", async (t) => {
  const { server, client } = await withIdleSession(t, { renew: [failure(503, "overloaded")] });
  await lock(client);
  assert.deepEqual(sessionsOf(server.sent("acquire")), ["s1", "s2"]);
});

idleTest("an idle session is left to expire in an outage", async (t) => {
  const { server } = await withIdleSession(t, { renew: [failure(503, "overloaded")] });
  await untilNoSession();
  assert.deepEqual(sessionsOf(server.sent("close")), ["s1"]);
});

idleTest("a new token gets a new session", async (t) => {
  const tokenFile = `${temporary()}/token`;
  writeFileSync(tokenFile, "dlm_first");
  const { server, client } = await withIdleSession(t, {}, () => ({ tokenFile }));
  writeFileSync(tokenFile, "dlm_another");
  await lock(client);
  assert.deepEqual(sessionsOf(server.sent("acquire")), ["s1", "s2", "s3"]);
});

idleTest("an idle session follows a moved name", async (t) => {
  let address = "127.0.0.1";
  t.mock.method(dns.promises, "lookup", async () => [{ address, family: 4 }]);
  const { server, client } = await withIdleSession(t, {}, (server) => ({ servers: server.address.replace(address, "locks.test") }));
  const port = Number(server.address.split(":")[1]);
  let relayed = "";
  const moved = net.createServer((socket) => {
    const onward = net.connect(port, "127.0.0.1").on("error", () => {});
    socket.on("data", (data) => (relayed += data)).on("error", () => {});
    socket.unref().pipe(onward.unref()).pipe(socket);
  });
  address = "127.0.0.2";
  await once(moved.unref().listen(port, address), "listening");
  await lock(client);
  assert.match(relayed, /"session":"s2"[^}]*"op":"acquire"/);
});

idleTest("a client that the program has dropped ends its session", async (t) => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  const state = await withIdleSession(t);
  delete state.client;
  await eventually(() => {
    collect();
    return !current.deref();
  });
  await untilNoSession();
  assert(allClosed());
});

idleTest("an idle session does not keep the process running", async (t) => {
  const running = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  await withIdleSession(t);
  await new Promise(setImmediate); // the test's own timer is gone by then
  assert.equal(running(), 0);
});

idleTest("without an idle session, connections are kept for less than two minutes", async (t) => {
  const { client } = await usedOnce(t, { sessions: [opened] });
  const lockAndPause = () => lock(client).then(() => untilNoSession());
  await lockAndPause();
  const { length } = sockets;
  for (let use = 0; use < 11; use++) await lockAndPause(); // longer than any connection may stay idle
  assert.equal(sockets.length, length);
  time += 110_000;
  await eventually(allClosed);
});

idleTest("close closes the idle session and the connections", async (t) => {
  const { server, client } = await withIdleSession(t);
  await close(client);
  assert.deepEqual(sessionsOf(server.sent("close")), ["s1", "s2"]);
  assert(allClosed());
});
