// The API against a real server. Faults are the business of test/conformance.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { after, test } from "node:test";
import { Client, NotAcquiredError } from "dlm-client";
import { Fake } from "dlm-client/testing";
import { command, eventually, README, realServer, startServer, temporary } from "./harness.mjs";

const server = await realServer();
const client = new Client({ servers: server.address });
after(() => client.close());

test("the README's examples run, and the process exits by itself", () => {
  const examples = [...README.matchAll(/```js\n(.*?)\n```/gs)].map((match) => match[1]);
  assert.equal(examples[0].split("\n").length, 5);
  const env = { ...process.env, DLM_SERVER: server.address };
  const args = ["--input-type=module", "-e", examples.join("\n")];
  const { status, stderr } = spawnSync(process.execPath, args, { env, encoding: "utf8", timeout: 120_000 });
  assert.deepEqual([status, stderr], [0, ""]);
  assert.equal(server.dlm("cat", "import.log"), "a\nb\n");
});

const run = (program) => spawn(process.execPath, ["--input-type=module", "-e", program], { env: { DLM_SERVER: server.address } });
const PRELUDE = 'import { Client } from "dlm-client"; const client = new Client();';

test("the README's shutdown releases the lock", async () => {
  const serve = [...README.matchAll(/```js\n(.*?)\n```/gs)].find((match) => match[1].includes("SIGTERM"))[1];
  const leader = run(`${PRELUDE} ${serve} await serve();`);
  await once(leader.stdout, "data");
  leader.kill("SIGTERM");
  assert.deepEqual(await once(leader, "exit"), [0, null]);
  assert.deepEqual((await server.lock("scheduler")).holders, []);
});

test("a busy error names the holder", async () => {
  await new Client({ servers: server.address, label: "owner" }).request("busy", async () => {
    for (const waitMs of [0, 200]) await assert.rejects(client.acquire("busy", { waitMs }), /cannot acquire "busy": .*held by "owner"/);
  });
});

test("the exit releases what a closed client has", async () => {
  await once(run(`${PRELUDE} await client.acquire("exit", { ttlMs: 600_000 }); await client.close();`), "exit");
  assert.deepEqual((await server.lock("exit")).holders, []);
});

test("a minimum hold time outlives the process, and does not keep it running", async () => {
  const bodies = [
    "await client.request(name, options, () => {});",
    "await client.request(name, options, () => Promise.reject(new Error()));",
    "await client.request(name, options, () => {}); await client.close();",
    "await client.acquire(name, options); await client.close();",
    "await client.request(name, options, () => {}); process.exit();",
  ];
  for (const [number, body] of bodies.entries()) {
    await once(run(`${PRELUDE} const name = "kept/${number}", options = { atLeastMs: 6e5 }; ${body}`), "exit");
    const [holder] = (await server.lock(`kept/${number}`)).holders;
    assert(holder.kept, body);
    assert(Math.abs(holder.age_seconds + holder.lease_seconds - 600) <= 0.01, body);
    assert.match(holder.label, /^node \S+ pid \d+$/);
  }
});

test("a minimum hold time leaves the TTL alone", async () => {
  const locks = [await client.acquire("kept/plain"), await client.acquire("kept/long", { atLeastMs: 6e5 })];
  const [plain, long] = await Promise.all(locks.map(async ({ name }) => (await server.lock(name)).holders[0]));
  assert.equal(plain.session, long.session);
  for (const lock of locks) await lock.release();
});

test("a minimum hold time ends with a revocation", async () => {
  const work = client.request("kept/revoked", { ttlMs: 6e5, atLeastMs: 6e5 }, () => server.dlm("revoke", "kept/revoked"));
  await assert.rejects(work, { reason: "lock_revoked" });
  await eventually(async () => (await server.lock("kept/revoked")).holders.length === 0);
});

test("an impossible minimum hold time is refused", async () => {
  for (const options of [{ atLeastMs: -1 }, { atLeastMs: Infinity }, { atLeastMs: 2, holdLimitMs: 1 }, { atLeastMs: 1e12 }]) {
    await assert.rejects(client.acquire("kept/never", options), { name: "InvalidArgumentError" });
  }
});

test("in the fake, a minimum hold time keeps the process running only for a waiter", async () => {
  const program = `import { Fake } from "dlm-client/testing"; const client = new Fake().client();
    for (const atLeastMs of [50, 6e6]) await client.request("a", { atLeastMs }, () => {});`;
  assert.deepEqual(await once(run(program), "exit"), [0, null]);
});

test("in the fake, fake timers end a hold limit, and the signal aborts at once", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const fake = new Fake();
  await fake.client().acquire("limited", { holdLimitMs: 600_000 });
  t.mock.timers.tick(550_000);
  assert.deepEqual(fake.holders("limited"), ["fake"]);
  t.mock.timers.tick(70_000);
  assert.deepEqual(fake.holders("limited"), []);
  const { signal } = await fake.client().acquire("revoked");
  fake.revoke("revoked");
  assert(signal.aborted);
});

test("a refused release is repeated", async () => {
  const own = await realServer();
  const user = new Client({ servers: own.address });
  await user.request("a", { ttlMs: 600_000 }, async () => {
    await user.request("longer", { ttlMs: 600_000 }, () => own.dlm("limits", "set", "name-bytes", "3"));
    own.dlm("limits", "set", "name-bytes", "255");
    await eventually(async () => (await own.lock("longer")).holders.length === 0);
  });
});

test("the slots of a huge weight are not listed", async () => {
  for (const user of [client, new Fake().client()]) {
    const huge = await user.acquire("huge", { permits: 2 ** 50, weight: 2 ** 49 });
    assert.throws(() => huge.slots, { name: "LimitExceededError" });
    assert.deepEqual(await user.request("huge", { permits: 2 ** 50 }, (lock) => lock.slots), [2 ** 49]);
  }
});

test("the default label fits the limit", async (t) => {
  const [own, script] = [await realServer(), process.argv[1]];
  const labelOf = (options) => new Client({ servers: own.address, ...options }).request("a", async () => (await own.lock("a")).holders[0].label);
  t.after(() => (process.argv[1] = script));
  process.argv[1] = "/srv/é/dist/index.js";
  assert.match(await labelOf(), new RegExp(`^é \\S+ pid ${process.pid}$`));
  own.dlm("limits", "set", "text-bytes", "3");
  assert.equal(await labelOf(), "é ");
  await assert.rejects(labelOf({ label: "mine" }), { name: "InvalidArgumentError" });
});

test("a hold limit counts from the grant, and spares other locks", async () => {
  await client.request("unlimited", async () => {
    const blocker = await client.acquire("late limit");
    setTimeout(() => blocker.release(), 3000);
    const request = client.request("late limit", { holdLimitMs: 3000 }, (lock) => assert(lock.held()) ?? once(lock.signal, "abort"));
    await assert.rejects(request, { reason: "hold_limit" });
  });
});

test("an invalid request fails alone", async () => {
  const requests = [{ permits: 1.5 }, {}].map((options, index) => client.request(`alone/${index}`, options, () => "ran"));
  const [bad, good] = await Promise.allSettled(requests);
  assert.deepEqual([bad.reason.name, good.value], ["InvalidArgumentError", "ran"]);
});

test("an outage fails a waiter, and leaves nothing behind", async () => {
  const own = await realServer();
  const impatient = new Client({ servers: own.address, retryForMs: 1000 });
  await impatient.request("outage", async () => {
    const waiter = impatient.acquire("outage");
    await eventually(async () => (await own.lock("outage")).waiters.length === 1);
    own.signal("SIGSTOP");
    await assert.rejects(waiter, { name: "UnavailableError", message: /no response/ });
    own.signal("SIGCONT");
    await eventually(async () => (await own.lock("outage")).waiters.length === 0);
  });
});

test("try, wait and release", async () => {
  const first = await client.acquire("try");
  assert.equal(await client.request("try", { ifAvailable: true }, (lock) => lock), null);
  await assert.rejects(client.acquire("try", { waitMs: 50 }), NotAcquiredError);
  assert(first.held());
  await first[Symbol.asyncDispose]();
  await first.release();
  assert(!first.held() && !first.signal.aborted);
  await assert.rejects(first.append("file", "late"), { reason: "not_held" });
  assert((await client.request("try", (lock) => lock.token)) > first.token);
});

test("semaphore", async () => {
  await client.acquire("pool", { permits: 3, weight: 2 });
  await client.acquire("pool", { permits: 3 });
  assert.equal(await client.acquire("pool", { permits: 3, ifAvailable: true }), null);
  await assert.rejects(client.acquire("pool", { permits: 4 }), { name: "InvalidArgumentError", reason: "other_permits" });
});

test("names and data are kept, and appends stay in order", async () => {
  for (const name of ["a/b/acquire", "50% ?#&;+", "żółć 🔒", '{"token":1}']) {
    await client.lead(name, { value: name }, async ({ token }) => {
      for await (const leader of client.observe(name)) return assert.deepEqual(leader, { token, value: name });
    });
  }
  const pieces = ["é", new Uint8Array([255, 0]), "x"];
  const offsets = await client.request("bytes", (lock) => Promise.all(pieces.map((data) => lock.append("dir/f", data))));
  assert.deepEqual(offsets, [0, 2, 4]);
});

test("a loss does not mask the callback's error", async () => {
  for (const own of [undefined, new RangeError("own")]) {
    const request = client.request("revoked", async (lock) => {
      server.dlm("revoke", "revoked", "--why", "call Ann");
      await assert.rejects(lock.append("revoked.log", "late"), /call Ann/);
      assert.throws(() => lock.signal.throwIfAborted(), /call Ann/);
      assert.equal((await server.lock("revoked")).holders.length, 1, "released while the callback still runs");
      if (own) throw own;
    });
    await assert.rejects(request, own ?? { name: "LockLostError", reason: "lock_revoked" });
  }
});

test("a hold limit keeps the lock-delay", async () => {
  const options = { holdLimitMs: 3000, lockDelayMs: 60_000 };
  await assert.rejects(client.request("limited", options, (lock) => once(lock.signal, "abort")), { reason: "hold_limit" });
  await eventually(async () => (await server.lock("limited")).delay_seconds);
});

test("a close after a hold limit keeps the lock-delay", async () => {
  const own = new Client({ servers: server.address });
  const options = { holdLimitMs: 3000, lockDelayMs: 60_000 };
  await assert.rejects(own.request("limited-closed", options, (lock) => once(lock.signal, "abort")), { reason: "hold_limit" });
  await own.close();
  await eventually(async () => (await server.lock("limited-closed")).delay_seconds);
});

test("an observer sees each leader", async () => {
  const stop = new AbortController();
  const leaders = client.observe("election", { withinMs: Infinity, signal: stop.signal });
  assert.equal((await leaders.next()).value, null);
  await client.lead("election", { value: "a" }, async ({ token }) => {
    assert.deepEqual((await leaders.next()).value, { token, value: "a" });
  });
  assert.equal((await leaders.next()).value, null);
  const next = leaders.next();
  stop.abort();
  await assert.rejects(next, { name: "AbortError" });
});

test("a signal cancels the wait, but not the hold", async () => {
  const [early, late] = [new AbortController(), new AbortController()];
  const lock = await client.acquire("cancel", { signal: late.signal });
  late.abort();
  const waiter = client.acquire("cancel", { signal: early.signal, ttlMs: 300_000 });
  await eventually(async () => (await server.lock("cancel")).waiters.length === 1);
  early.abort(new RangeError("own"));
  await assert.rejects(waiter, RangeError);
  await eventually(async () => (await server.lock("cancel")).waiters.length === 0);
  assert.equal(await lock.append("cancel.log", "still held"), 0);
});

test("close ends holders and waiters", async () => {
  const closing = new Client({ servers: [server.address] });
  const lock = await closing.acquire("closed");
  const waiter = assert.rejects(closing.acquire("closed"), { reason: "client_closed" });
  await eventually(async () => (await server.lock("closed")).waiters.length === 1);
  await Promise.all([closing.close(), waiter]);
  assert.equal(lock.signal.reason.reason, "client_closed");
  assert.equal((await server.lock("closed")).holders.length, 1, "released while its user may still work");
  await assert.rejects(lock.release(), { reason: "client_closed" });
  await eventually(async () => (await server.lock("closed")).holders.length === 0);
  await assert.rejects(closing.acquire("closed"), { reason: "closed" });
});

test("TLS errors name the cause", async () => {
  const [ours, other] = [temporary(), temporary()];
  for (const directory of [ours, other]) {
    for (const args of ["ca", "issue server --host a.example", "issue alice"]) command(["certs", ...args.split(" ")], directory);
  }
  const ca = `${ours}/certs/ca.crt`;
  const alice = (directory) => ({ cert: `${directory}/certs/alice.crt`, key: `${directory}/certs/alice.key` });
  const flags = ["--tls-cert", `${ours}/certs/server.crt`, "--tls-key", `${ours}/certs/server.key`, "--tls-client-ca", ca];
  const { address: servers } = await startServer(flags, ["--ca", ca, "--cert", alice(ours).cert, "--key", alice(ours).key]);
  await new Client({ servers, ca, ...alice(ours) }).request("tls", () => {});
  for (const [options, expected] of [
    [{ servers, ca: `${other}/certs/ca.crt` }, /TlsError.*server's certificate/],
    [{ servers: `https://${servers}` }, /TlsError.*server's certificate/],
    [{ servers, ca }, /AccessDenied.*certificate/],
    [{ servers, ca, ...alice(other) }, /(Tls|AccessDenied)Error.*certificate/],
    [{ servers, ca, token: "dlm_wrong" }, /AccessDenied.*token/],
    [{ servers }, /TLS/],
    [{ servers: server.address, ca }, /TlsError.*does not use TLS/],
  ]) {
    await assert.rejects(new Client(options).acquire("tls"), expected);
  }
});
