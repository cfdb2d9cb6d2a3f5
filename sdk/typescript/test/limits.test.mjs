// Hold limits in doubt: the drift bound, and the list of holds behind a proxy.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "dlm-client";
import { now } from "../dist/clock.js";
import { Limit } from "../dist/lease.js";
import { Sending } from "../dist/send.js";
import { Session } from "../dist/session.js";
import { eventually, failure, proxyTo, realServer, renewed, scripted } from "./harness.mjs";

const server = await realServer();

/** Holds a lock whose extension gets no answer, behind a proxy that answers listings with a status. */
async function setUp(t, status) {
  const seen = { listings: 0, ended: 0, warnings: 0 };
  t.mock.method(process, "emitWarning", (message) => (seen.warnings += message.includes("/v1/sessions/holds")));
  const { run } = Sending.prototype;
  t.mock.method(Sending.prototype, "run", function () {
    return run.call(this).finally(() => (seen.ended += this.query.path === "/v1/sessions/holds"));
  });
  t.after(() => lock.release().catch(() => {}).then(() => client.close())); // before the proxy closes
  const servers = await proxyTo(t, server, ({ path, body, forward }) => {
    if (body.includes('"hold_limit":1000')) return void (seen.extended ??= now());
    if (path !== "/v1/sessions/holds") return forward();
    seen.listings++;
    return { status, body: "no" };
  });
  const claim = t.mock.method(Session.prototype, "claim");
  const client = new Client({ servers });
  const lock = await client.acquire(t.name, { ttlMs: 3_000_000, holdLimitMs: 2_000_000 });
  const { this: session, arguments: [hold] } = claim.mock.calls.at(-1);
  lock.extend(1_000_000).catch(() => {});
  await eventually(() => seen.extended);
  return { seen, client, lock, session, hold };
}

test("a refusal warns once", async (t) => {
  const { seen, lock, session } = await setUp(t, 403);
  for (const count of [1, 2]) {
    session.renew();
    await eventually(() => seen.ended === count);
  }
  assert.equal(seen.warnings, 1);
  assert(lock.held());
});

test("an outage is retried silently until the close", async (t) => {
  const { seen, client, session } = await setUp(t, 502);
  session.renew();
  await eventually(() => seen.listings > 1);
  assert.equal(seen.ended, 0);
  await client.close();
  await eventually(() => seen.ended === 1);
  assert.equal(seen.warnings, 0);
});

test("the limit follows the drift bound", async (t) => {
  const { seen, session, hold } = await setUp(t, 403);
  assert(hold.until() <= seen.extended + 900_000 / 1.01);
  assert(hold.until() > hold.started + 900_000 / 1.2);
  server.dlm("limits", "set", "drift-ppm", "500000");
  await eventually(() => {
    session.renew();
    return hold.until() <= seen.extended + 900_000 / 1.5;
  });
});

test("a group's extension that two leaders have answered counts as known only to the first", async (t) => {
  const extended = [200, { limit_ms: 900_000 }];
  const fromNextLeader = () => {
    cluster.leader = "next";
    return extended;
  };
  const cluster = await scripted(t, {
    acquire: [[200, { token: 1, also: [{ lock: "b", token: 2 }], limit_ms: 600_000 }]],
    extend: [extended, failure(503, "unavailable"), fromNextLeader],
    check: [[200, { current: true, holders: [] }]],
    renew: [renewed],
  });
  await using client = new Client({ servers: cluster.address });
  const limits = t.mock.method(Limit, "answered");
  await using group = await client.acquireAll(["a", "b"], { holdLimitMs: 600_000 });
  await group.extend(900_000);
  assert.equal(limits.mock.calls.at(-1).result.leader, "l");
});
