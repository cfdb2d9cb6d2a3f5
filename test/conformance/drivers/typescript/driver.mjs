// The conformance driver for the TypeScript library. See package protocol for the commands.

import { once } from "node:events";
import { readSync } from "node:fs";
import { createInterface } from "node:readline";
import * as dlm from "dlm-client";
import { Fake } from "dlm-client/testing";

// A starved machine must not look like an outage.
const RETRY_FOR_MS = 120_000;
const OBSERVE_WITHIN_MS = 45_000;

class Cancelled extends Error {}

const ERRORS = [
  [dlm.NotAcquiredError, "busy"],
  [Cancelled, "cancelled"],
  [dlm.LockLostError, "lost"],
  [dlm.UnavailableError, "unavailable"],
  [dlm.AccessDeniedError, "refused"],
  [dlm.TlsError, "refused"],
  [dlm.ServerTooOldError, "too_old"],
  [Object, "other"],
];

const objects = new Map();
const fake = process.env.USE_FAKE && new Fake();

// On Linux, a write to a pipe is synchronous.
const reply = ({ id }, fields) => process.stdout.write(`${JSON.stringify({ id, ...fields })}\n`);

/** Resolves when the library's callback begins, and stays in that callback until the release. */
function acquire(client, { id, lock: name, ttl, wait, shared, permits, weight, lead, at_least = 0 }) {
  const hold = { controller: new AbortController() };
  objects.set(id, hold);
  const options = { ttlMs: ttl * 1000, signal: hold.controller.signal, waitMs: wait ? wait * 1000 : undefined };
  return new Promise((resolve, reject) => {
    const callback = (lock) => {
      if (!lock) throw new dlm.NotAcquiredError("the callback got null", "not_acquired");
      hold.lock = lock;
      hold.aborted = once(lock.signal, "abort");
      resolve({ token: String(lock.token) });
      return new Promise((leave) => (hold.leave = leave));
    };
    const mode = shared ? "shared" : undefined;
    hold.done = lead
      ? client.lead(name, { ...options, value: lead }, callback)
      : client.request(name, { ...options, mode, permits, weight, atLeastMs: at_least * 1000, ifAvailable: wait === 0 }, callback);
    hold.done.catch(reject);
  });
}

async function run(command) {
  const [client, hold] = [objects.get(command.client), objects.get(command.hold)];
  switch (command.op) {
    case "ping":
      return;
    case "connect":
      if (fake) return void objects.set(command.id, fake.client(command.label));
      for (const [name, value] of Object.entries(command.env ?? {})) {
        if (value) process.env[name] = value;
        else delete process.env[name];
      }
      objects.set(command.id, new dlm.Client({ servers: command.servers, label: command.label, retryForMs: RETRY_FOR_MS }));
      return;
    case "close":
      return client.close();
    case "acquire":
      return acquire(client, command);
    case "cancel":
      return hold.controller.abort(new Cancelled());
    case "held":
      return { held: hold.lock.held() };
    case "slots":
      return { slots: hold.lock.slots };
    case "lost":
      return void (await hold.aborted);
    case "append":
      return { offset: await hold.lock.append(command.file, command.text) };
    case "release":
      hold.leave();
      return hold.done;
    case "observe":
      return void objects.set(command.id, client.observe(command.lock, { withinMs: OBSERVE_WITHIN_MS }));
    case "next": {
      const { value: leader } = await objects.get(command.observer).next();
      return leader && { token: String(leader.token), value: leader.value };
    }
    case "block":
      reply(command);
      readSync(3, Buffer.alloc(1));
      return { held: !hold.lock.signal.aborted || hold.lock.held() };
    case "lookup":
      return { holders: fake.holders(command.lock), waiters: fake.waiters(command.lock) };
    case "revoke":
      return fake.revoke(command.lock);
    case "expire":
      return fake.lose(command.lock);
    case "read":
      return { value: new TextDecoder().decode(fake.read(command.lock)) };
    default:
      throw new Error(`unknown op ${command.op}`);
  }
}

createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (line) => {
    const command = JSON.parse(line);
    const describe = (error) => ({ error: ERRORS.find(([type]) => error instanceof type)[1], message: String(error) });
    reply(command, await run(command).catch(describe));
  });
