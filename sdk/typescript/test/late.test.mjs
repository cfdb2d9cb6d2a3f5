// Requests that take effect late.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "dlm-client";
import { proxyTo, realServer } from "./harness.mjs";

const server = await realServer();

test("a failed write cannot follow the next", async (t) => {
  let deliverLate;
  const servers = await proxyTo(t, server, async ({ body, forward }) => {
    if (body.length > 20_000) {
      deliverLate = forward;
      return { status: 413 };
    }
    return forward();
  });
  await new Client({ servers }).request("a", { ttlMs: 600_000, value: "mine" }, async (lock) => {
    await assert.rejects(lock.append("file", "late".repeat(5000)));
    await lock.append("file", "next");
    assert.equal(JSON.parse((await deliverLate()).body).results[0].status, 409);
    assert.equal((await server.lock("a")).holders[0].value, "mine");
  });
  assert.equal(server.dlm("cat", "file"), "next");
});
