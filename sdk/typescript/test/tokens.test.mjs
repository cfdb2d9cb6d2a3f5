// Tokens that expire or are replaced. The TTLs are so long that only a new token causes a renewal.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { text } from "node:stream/consumers";
import { describe, test } from "node:test";
import { inspect } from "node:util";
import { Client } from "dlm-client";
import { now } from "../dist/clock.js";
import { Tokens } from "../dist/tokens.js";
import { eventually, scripted } from "./harness.mjs";
import { Site } from "./oidc.mjs";

let skipped = 0;
const realNow = Date.now;
Date.now = () => realNow() + skipped;

const warnings = [];
process.removeAllListeners("warning").on("warning", ({ message }) => warnings.push(message));

const take = (client, name) => client.acquire(name, { ttlMs: 300_000 });

/** The client holds one lock, and waits for another in a second session. */
async function setUp(t) {
  const [site, clients] = [new Site(), []];
  t.after(() => Promise.all(clients.map((client) => client.close())).finally(() => site.close()));
  await site.open();
  const rival = new Client({ servers: site.address, token: site.issuer.token({ sub: "rival" }) });
  const client = new Client({ servers: site.address, tokenFile: site.tokenFile });
  clients.push(rival, client);
  const [blocker, hold] = [await take(rival, "job/awaited"), await take(client, "job/held")];
  const waiter = client.acquire("job/awaited", { ttlMs: 290_000 });
  await site.expect(site.first, "acquire", 202);

  async function finish() {
    await hold.append("job/file", "x");
    assert.equal(await text(client.read("job/file")), "x");
    assert(await client.check("job/held", hold.token));
    await blocker.release();
    const granted = await waiter;
    await granted.append("job/second", "x");
    await Promise.all([granted.release(), hold.release()]);
    assert.doesNotMatch(site.dlm("locks"), /job\//);
  }
  return { site, client, hold, blocker, waiter, finish };
}

// These tests block their common event loop while they run dlm, which counts against the others' timeouts.
describe("replacements", { concurrency: 2 }, () => {
  test("expiry stops only new work", async (t) => {
    const { site, client, finish } = await setUp(t);
    const expired = await site.expire("job/held", "job/awaited");
    await site.restart();
    await assert.rejects(take(client, "job/new"), /AccessDenied.*expired/);
    await assert.rejects(client.lookup("job/new"), /AccessDenied.*expired/);
    await finish();
    assert(site.results.every(({ token, op }) => op !== "append" || token === expired));
    site.write();
    await (await take(client, "job/new")).release();
  });

  test("an outage with many replacements and a restart", async (t) => {
    const { site, client, hold, finish } = await setUp(t);
    const expired = await site.expire("job/held", "job/awaited");
    site.issuer.down = true;
    site.issuer.rotate();
    for (let i = 0; i < 10; i++) {
      site.write();
      await hold.append("job/log", "x");
    }
    await site.restart();
    site.results = [];
    const [newest, acquiring] = [site.write(), take(client, "job/new")];
    await site.expect(expired, "acquire", 403);
    await site.expect(expired, "renew");
    assert.equal(await text(client.read("job/log")), "x".repeat(10));
    site.issuer.down = false;
    await (await acquiring).release();
    await site.expect(newest, "renew");
    await finish();
  });

  test("a session remembers a token whose responses were lost", async (t) => {
    const { site, finish } = await setUp(t);
    site.unanswered = site.write();
    await site.expect(site.unanswered, "renew");
    site.issuer.down = true;
    await site.restart();
    await site.expect(site.write(), "renew", 503);
    site.unanswered = undefined;
    await finish();
  });

  test("sessions remember different tokens", async (t) => {
    const { site, hold, finish } = await setUp(t);
    await site.expire("job/held", "job/awaited");
    site.dropsRenewals = true;
    for (const claims of [{}, { lifetime: -100 }]) {
      site.write(claims);
      await hold.append("job/log", "x");
    }
    site.dropsRenewals = false;
    await finish();
  });

  test("bad replacements", async (t) => {
    const { site, client, finish } = await setUp(t);
    const expired = await site.expire("job/held", "job/awaited");
    for (const [cause, claims] of [[/AccessDenied.*expired/, { lifetime: -100 }], [/AccessDenied.*audience/, { aud: "x" }]]) {
      site.results = [];
      site.write(claims);
      await assert.rejects(take(client, "job/new"), cause);
      await site.expect(expired, "renew");
    }
    await eventually(() => /audience/.test(warnings.join()));
    await finish();
  });

  test("a replacement with another subject", async (t) => {
    const { site, client, finish } = await setUp(t);
    site.write({ sub: "other" });
    await site.expect(site.first, "renew");
    await (await take(client, "other/new")).release();
    await assert.rejects(take(client, "forbidden"), /AccessDenied.*ci:other/);
    await finish();
  });

  test("an expired holder notices a rollback", async (t) => {
    const { site, hold, blocker, waiter } = await setUp(t);
    await site.expire("job/held", "job/awaited");
    site.server.signal("SIGSTOP");
    cpSync(`${site.directory}/data`, `${site.directory}/older`, { recursive: true });
    site.server.signal("SIGCONT");
    await blocker.release();
    const granted = await waiter;
    await site.restart("older");
    await hold.append("job/file", "x");
    await eventually(() => !granted.held());
    assert(hold.held());
    await Promise.allSettled([granted.release(), hold.release()]);
  });
});

test("a refused acquire does not fail a queued one", async (t) => {
  const { site, client, finish } = await setUp(t);
  site.issuer.down = true;
  await site.restart();
  let failure;
  take(client, "job/new").catch((error) => (failure = error));
  await site.expect(site.first, "acquire", 503);
  while (!failure) {
    skipped += 11_000; // until `retryForMs` has passed
    [site.polls, site.results] = [0, []];
    await eventually(() => failure || (site.polls > 2 && site.results.length > 1));
  }
  assert.equal(failure.name, "UnavailableError");
  site.results = [];
  site.write();
  await eventually(() => site.count(site.first, "renew") >= 2);
  await finish();
});

test("a refused token is offered again within a minute", () => {
  const tokens = new Tokens(() => "new");
  for (let offers = 1; offers <= 20; offers++) {
    tokens.fallBack("old", "denied", { endedMailbox: true });
    tokens.maintain(now() + 60_000);
    assert.equal(tokens.offers, offers);
  }
});

test("no error shows a token", async (t) => {
  const token = `eyJh.${"secret".repeat(50)}.c2ln`;
  const proxy = await scripted(t, { a: [[401, `bad token ${token}`]] });
  for (const [options, expected] of [
    [{ tokenFile: token }, /not the name of a file/],
    [{ token: token + "a".repeat(8192) }, /limit is 8192/],
    [{ token: `Bearer ${token}` }, /malformed/],
    [{ token }, /no server answered/],
  ]) {
    const lookUp = async () => new Client({ servers: proxy.address, retryForMs: 200, ...options }).lookup("a");
    const shown = inspect(await lookUp().catch((error) => error), { depth: null });
    assert.match(shown, expected);
    assert.doesNotMatch(shown, /secret/);
  }
  assert.doesNotMatch(inspect(new Client({ servers: proxy.address, token }), { depth: null, showHidden: true }), /secret/);
});
