// The conformance driver for the TypeScript library. See package protocol for the commands.

import { once } from "node:events";
import { appendFileSync, existsSync, readSync } from "node:fs";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import * as dlm from "dlm-client";

// A starved machine must not look like an outage.
const RETRY_FOR_MS = 120_000;
const OBSERVE_WITHIN_MS = 45_000;

const CAPABILITIES = [
  "http", "wait", "cancel", "shared", "semaphores", "pools", "several-locks", "hold-limit", "timeouts",
  "extend", "at-least", "lock-delay", "elections", "early-notice", "append", "files", "lookup",
  "tokens", "tls", "certificates", "managed-sessions", "behind-own", "ordered-writes", "libc",
  "background-release", "idle-sessions", "close-ends-holds", "untyped", "fake",
  "named-slots", "comparisons", "fake-outages", "fleets", "fleet-health",
  "awaits-unlock", "checked-release", "limited-waits", "lasting-release", "pool-tries",
  "inherited-token", "expiry-field",
];

class Cancelled extends Error {}

const ERRORS = [
  [dlm.NotAcquiredError, "busy"],
  [Cancelled, "cancelled"],
  [dlm.LockLostError, "lost"],
  [dlm.UnavailableError, "unavailable"],
  [dlm.AccessDeniedError, "refused"],
  [dlm.TlsError, "refused"],
  [dlm.ServerTooOldError, "too_old"],
  [dlm.NotFoundError, "not_found"],
  [dlm.InvalidArgumentError, "invalid"],
  [Object, "other"],
];

const objects = new Map();
const fake = process.env.USE_FAKE && new (await import("dlm-client/testing")).Fake();

// On Linux, a write to a pipe is synchronous.
const reply = ({ id }, fields) => process.stdout.write(`${JSON.stringify({ id, ...fields })}\n`);

/** Leaves out what is not asked for, so that the library's defaults apply. */
function optionsOf({ ttl, wait, shared, permits, pool, weight, at_least, hold_limit, lock_delay, release_in_background, options }) {
  const durations = { ttlMs: ttl, waitMs: wait, atLeastMs: at_least, holdLimitMs: hold_limit, lockDelayMs: lock_delay };
  const all = { mode: shared && "shared", permits, pool, weight, ifAvailable: wait === 0, releaseInBackground: release_in_background };
  for (const [name, seconds] of Object.entries(durations)) all[name] = seconds * 1000;
  return { ...Object.fromEntries(Object.entries(all).filter(([, value]) => value)), ...options };
}

/** Resolves when the library's callback begins, and stays in that callback until the release. */
function acquire(client, command) {
  const { id, lock: name, also, lead, manual } = command;
  const hold = { controller: new AbortController() };
  objects.set(id, hold);
  const options = { ...optionsOf(command), signal: hold.controller.signal };
  if ("select" in command) options.select = command.select;
  return new Promise((resolve, reject) => {
    const callback = (lock) => {
      if (!lock) throw new dlm.NotAcquiredError("the callback got null", "not_acquired");
      hold.lock = lock;
      hold.aborted = lock.signal.aborted || once(lock.signal, "abort");
      hold.first = lock.locks?.[0] ?? lock;
      resolve({ token: String(hold.first.token), tokens: lock.locks?.map(({ token }) => String(token)) });
      return new Promise((leave) => (hold.leave = leave));
    };
    const take = () => (also ? client.acquireAll([name, ...also], options) : client.acquire(name, options));
    if (manual) hold.done = take().then(callback).then(() => hold.lock.release());
    else if (also) hold.done = client.requestAll([name, ...also], options, callback);
    else if (lead) hold.done = client.lead(name, { ...options, value: lead }, callback);
    else hold.done = client.request(name, options, callback);
    hold.done.catch(reject);
  });
}

function divide(client, { id, lock: name, permits, ttl, file, text: worker, wait = 0 }) {
  const controller = new AbortController();
  const options = { ...optionsOf({ ttl }), signal: controller.signal };
  const work = async (partition, { token, signal }) => {
    if (existsSync(`${file}.${worker}.fails`)) throw new Error("the scenario lets the work fail");
    appendFileSync(file, `start ${worker} ${partition} ${token}\n`);
    if (!signal.aborted) await once(signal, "abort");
    await sleep(1000 * wait);
    while (existsSync(`${file}.${worker}.hangs`)) await sleep(50);
    appendFileSync(file, `end ${worker} ${partition} ${token}\n`);
  };
  const workOnSlot = (slot, lock) => work(/\d+$/.exec(slot.name)[0], lock);
  const done = permits ? client.divide(name, { ...options, partitions: permits }, work) : client.dividePool(name, options, workOnSlot);
  done.catch(() => {}); // a later command asks for the error
  objects.set(id, { controller, done, status: () => client.workerStatus(name) });
}

/** Does what the fake timers of a test framework do. */
function freezeClock() {
  const [wall, monotonic] = [Date.now(), process.hrtime.bigint()];
  const timer = { ref: () => timer, unref: () => timer };
  globalThis.Date = class extends Date {
    static now = () => wall;
  };
  process.hrtime.bigint = () => monotonic;
  globalThis.setTimeout = globalThis.setInterval = globalThis.setImmediate = () => timer;
}

function labelsOf({ holders, waiters }) {
  return { holders: holders.map(({ label }) => label), waiters: waiters.map(({ label }) => label) };
}

async function namesOf(files) {
  const names = [];
  for await (const { name } of files) names.push(name);
  return names;
}

async function run(command) {
  const [client, hold] = [objects.get(command.client), objects.get(command.hold)];
  switch (command.op) {
    case "ping":
      return;
    case "capabilities":
      return { capabilities: CAPABILITIES };
    case "connect":
      if (fake) return void objects.set(command.id, fake.client(command.label));
      for (const [name, value] of Object.entries(command.env ?? {})) {
        if (value) process.env[name] = value;
        else delete process.env[name];
      }
      objects.set(command.id, new dlm.Client({ servers: command.servers, label: command.label, retryForMs: 1000 * command.retry_for || RETRY_FOR_MS }));
      return;
    case "close":
      return client.close();
    case "exit":
      lines.off("close", exit).close();
      process.stdin.destroy();
      return new Promise(() => {});
    case "acquire":
      return acquire(client, command);
    case "cancel":
      return hold.controller.abort(new Cancelled());
    case "held":
      return { held: hold.lock.held() };
    case "slots":
      return { slots: hold.first.slots };
    case "named_slots":
      return { named_slots: hold.lock.namedSlots };
    case "mark_clean":
      return hold.lock.markClean();
    case "mark_disabled":
      return hold.lock.markDisabled(command.text);
    case "lost":
      return void (await hold.aborted);
    case "append":
      return { offset: await hold.first.append(command.file, command.text) };
    case "appends":
      return { offsets: await Promise.all(command.texts.map((one) => hold.first.append(command.file, one))) };
    case "delete":
      return hold.first.delete(command.file);
    case "extend":
      return hold.lock.extend(command.hold_limit && 1000 * command.hold_limit);
    case "check":
      return { held: await client.check(command.lock, BigInt(command.token ?? 0)) };
    case "list":
      return { files: await namesOf(client.files(command.text)) };
    case "release":
      hold.leave();
      return hold.done;
    case "finish": {
      const appends = Promise.all(command.texts.map((one) => hold.first.append(command.file, one)));
      const outcome = appends.then((offsets) => ({ offsets }), ({ reason }) => ({ value: reason }));
      hold.leave();
      await hold.done;
      return outcome;
    }
    case "observe":
      return void objects.set(command.id, client.observe(command.lock, { withinMs: OBSERVE_WITHIN_MS }));
    case "next": {
      const { value: leader } = await objects.get(command.observer).next();
      return leader && { token: String(leader.token), value: leader.value };
    }
    case "divide":
      return divide(client, command);
    case "status":
      return { value: hold.status().state };
    case "leave":
      hold.controller.abort();
      return hold.done;
    case "divided":
      return hold.done;
    case "block":
      reply(command);
      readSync(3, Buffer.alloc(1));
      return { held: !hold.lock.signal.aborted || hold.lock.held() };
    case "misbehave":
      return freezeClock();
    case "lookup":
      if (client) return labelsOf(await client.lookup(command.lock));
      return { holders: fake.holders(command.lock), waiters: fake.waiters(command.lock) };
    case "revoke":
      return fake.revoke(command.lock);
    case "expire":
      return fake.lose(command.lock);
    case "resize":
      return void fake.setPool(command.lock, command.number ?? 0);
    case "apply": {
      const slots = command.inventory.map(({ name, attributes = {} }) => [name, attributes]);
      return void fake.applyInventory(command.lock, Object.fromEntries(slots));
    }
    case "begin_outage":
      return fake.beginOutage();
    case "end_outage":
      return fake.endOutage();
    case "disable":
      return void fake.disableSlot(command.lock, command.number ?? 0);
    case "enable":
      return void fake.enableSlot(command.lock, command.number ?? 0);
    case "remove":
      return fake.removePool(command.lock);
    case "read":
      if (client) return { value: await text(client.read(command.file)) };
      return { value: new TextDecoder().decode(fake.read(command.lock)) };
    default:
      throw new Error(`unknown op ${command.op}`);
  }
}

const exit = () => process.exit();
const lines = createInterface({ input: process.stdin })
  .on("close", exit)
  .on("line", async (line) => {
    const describe = (error) => ({ error: ERRORS.find(([type]) => error instanceof type)[1], message: String(error) });
    for (let command = JSON.parse(line); command; command = command.then) reply(command, await run(command).catch(describe));
  });
