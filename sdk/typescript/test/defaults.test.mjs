// What a plain program gets after a revocation, in an outage, and beside its own waiters.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, UnavailableError } from "dlm-client";
import { eventually, failure, granted, realServer, scripted } from "./harness.mjs";

let skipped = 0;
const realNow = Date.now;
const clientOf = ({ address }) => new Client({ servers: address, retryForMs: Infinity });
const locksOf = (requests) => new Set(requests.map(({ lock }) => lock));
Date.now = () => realNow() + skipped;

/** Lets five TTLs pass, and gives the library's timers a turn after each. */
async function passLeases() {
  for (let i = 0; i < 5; i++) {
    skipped += 600_000;
    await sleep(550);
  }
}

test("the answer to a release shows a loss", async (t) => {
  for (const reason of ["lock_revoked", "session_revoked", "stale_token", "session_ended"]) {
    const client = clientOf(await scripted(t, { release: [failure(410, reason)] }));
    await assert.rejects(client.request("a", () => {}), { name: "LockLostError", reason });
    await assert.rejects(client.request("b", () => Promise.reject(new RangeError())), RangeError);
    const lock = await client.acquire("c");
    await assert.rejects(lock.release(), { reason });
    await lock.release();
  }
});

test("only a revocation counts after the lease", async (t) => {
  for (const reason of ["session_expired", "hold_limit", "lock_revoked"]) {
    const late = () => {
      skipped += 2500;
      return failure(410, reason);
    };
    const lock = await clientOf(await scripted(t, { release: [late], renew: [null] })).acquire("a");
    skipped += 537_600; // of 540 s
    const wasHeld = lock.held(); // unless the machine is very slow
    const error = await lock.release().catch((error) => error);
    if (wasHeld) assert.equal(error?.reason, reason === "lock_revoked" ? reason : undefined);
  }
});

test("a retired session still asks", async (t) => {
  const acquire = [granted, failure(409, "sequence_reused"), granted];
  const client = clientOf(await scripted(t, { acquire, release: [failure(410, "lock_revoked")] }));
  const lock = await client.acquire("a");
  await assert.rejects(client.request("b", () => {}), { reason: "lock_revoked" }); // in a new session
  await assert.rejects(lock.release(), { reason: "lock_revoked" });
});

test("one batch of releases is repeated through a long outage", async (t) => {
  let answer = null;
  const server = await scripted(t, { release: [() => answer], close: [() => answer], renew: [null] });
  const client = clientOf(server);
  const names = Array.from({ length: 10_000 }, (_, number) => `${number}`);
  for (const lock of await Promise.all(names.map((name) => client.acquire(name)))) void lock.release();
  await eventually(() => server.sent("release").length > 0);
  await passLeases();
  assert.equal(locksOf(server.sent("release")).size, 1); // the server hangs up at the first request of a batch
  answer = [200, {}];
  await eventually(() => locksOf(server.sent("release")).size === names.length);
});

test("the repeats end with a close or a refusal", async (t) => {
  for (const answer of [null, failure(400, "invalid")]) {
    const server = await scripted(t, { release: [answer], close: [null], renew: [null] });
    const [client, name] = [clientOf(server), answer ? "refused" : "closed"];
    let gaveUp = false;
    const onWarning = ({ message }) => (gaveUp ||= message.includes(`cannot release "${name}":`));
    process.on("warning", onWarning);
    await client.request(name, { releaseInBackground: true }, () => {});
    await eventually(() => server.sent("release").length > 0);
    if (!answer) void client.close();
    for (let turn = 0; turn < 20 && !gaveUp; turn++) await passLeases();
    process.off("warning", onWarning);
    assert(gaveUp);
  }
});

test("an unanswered release keeps no process alive", async (t) => {
  const silent = () => new Promise(() => {});
  const program = 'import { Client } from "dlm-client"; await new Client().request("a", () => {});';
  const exits = [null, silent].map(async (answer) => {
    const { address } = await scripted(t, { release: [answer], close: [answer] });
    const child = spawn(process.execPath, ["--input-type=module", "-e", program], { env: { DLM_SERVER: address }, timeout: 120_000 });
    assert.deepEqual(await once(child, "exit"), [0, null]);
  });
  await Promise.all(exits);
});

test("tries are unavailable while sessions are refused", async (t) => {
  const client = clientOf(await scripted(t, { sessions: [failure(503, "overloaded")] }));
  const tries = [{ pool: true }, ...Array(10).fill({})].map((options) => client.acquire("a", { ...options, ifAvailable: true }));
  await Promise.all(tries.map((one) => assert.rejects(one, UnavailableError)));
});

test("a try on a pool passes own waiters that leave a slot", async (t) => {
  const server = await realServer();
  const body = JSON.stringify({ inventory: [{ name: "a" }, { name: "b" }] });
  await fetch(`http://${server.address}/v1/pools/p/apply`, { method: "POST", body, headers: { "Content-Type": "application/json" } });
  server.dlm("pools", "disable", "p", "a");
  const client = clientOf(server);
  t.after(() => client.close());
  for (let i = 0; i < 260; i++) client.acquire("p", { pool: true, weight: 2 }).catch(() => {});
  await client.request("other", () => {}); // it has heard of them by now
  const options = { pool: true, ifAvailable: true };
  await client.request("p", options, async (lock) => {
    assert.equal(lock?.namedSlots[0].name, "b");
    assert.equal(await client.acquire("p", options), null);
  });
});

test("an own slot does not make a pool busy at the session limit", async (t) => {
  const server = await realServer();
  server.dlm("limits", "set", "window", "4"); // room for one waiter
  server.dlm("pools", "set", "p", "--size", "2");
  server.dlm("limits", "set", "sessions", "2");
  const [rival, client, wait] = [clientOf(server), clientOf(server), new AbortController()];
  t.after(() => Promise.all([rival.close(), client.close()]));
  await rival.acquire("a");
  await client.acquire("p", { pool: true });
  client.acquire("a", { signal: wait.signal }).catch(() => {});
  const attempt = client.acquire("p", { pool: true, ifAvailable: true });
  await sleep(1000); // another session is refused meanwhile
  wait.abort();
  assert(await attempt);
});
