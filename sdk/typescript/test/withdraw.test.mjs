// An acquire leaves nothing behind, at whichever step its caller gives up (G8).

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "dlm-client";
import { eventually, proxyTo, realServer } from "./harness.mjs";

const HOUR = 3_600_000;
const server = await realServer();

// The library counts a jump of this clock as time that has passed.
const realNow = Date.now;
let skipped = 0;
Date.now = () => realNow() + skipped;

const holdersOf = async (name) => (await server.lock(name)).holders ?? [];

// The acquire seems to wait so long that the library sends an extension to learn its hold limit.
async function abortAt(t, step, names) {
  const controller = new AbortController();
  let [waited, applied] = [false, false];
  const servers = await proxyTo(t, server, async ({ body, forward }) => {
    const op = JSON.parse(body).requests?.find(({ lock }) => lock === names[0])?.op;
    if (op === "acquire" && !waited) {
      waited = true;
      skipped += HOUR / 15;
    }
    if (step === `${op} request`) controller.abort();
    const answer = await forward();
    if (step === `${op} answer`) controller.abort();
    applied ||= op === "acquire";
    return answer;
  });
  const client = new Client({ servers, retryForMs: HOUR });
  t.after(() => client.close());
  const anchor = await client.acquire(`${names[0]}-anchor`, { ttlMs: HOUR }); // a close would hide an orphan
  const options = { ttlMs: HOUR, holdLimitMs: HOUR, signal: controller.signal };
  await assert.rejects(client.acquireAll(names, options), { name: "AbortError" });
  await eventually(() => applied);
  for (const name of names) await eventually(async () => (await holdersOf(name)).length === 0);
  assert(anchor.held());
  await anchor.release();
}

for (const step of ["acquire request", "acquire answer", "extend request", "extend answer"]) {
  const name = step.replace(" ", "-");
  test(`an abort during the ${step} frees the lock`, (t) => abortAt(t, step, [name]));
  test(`an abort during the ${step} frees a group`, (t) => abortAt(t, step, [`${name}-1`, `${name}-2`]));
}
