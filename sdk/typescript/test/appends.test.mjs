// Concurrent appends must end as if they had been awaited one by one. SEED repeats a drawn case.

import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "dlm-client";
import { drawing, proxyTo, realServer } from "./harness.mjs";

const [APPEND_BYTES, FILE_BYTES] = [4096, 30_000];
const [server, limited] = await Promise.all([realServer(), realServer()]);
limited.dlm("limits", "set", "append-bytes", String(APPEND_BYTES));
limited.dlm("limits", "set", "file-bytes", String(FILE_BYTES));

const appendsIn = (body) => JSON.parse(body || "{}").requests?.filter(({ op }) => op === "append") ?? [];

/** Returns the result of a write, and applies it to the model. */
function expected(files, { file, data }) {
  if (file === "foreign") return "wrong_lock";
  if (data === undefined) return files.delete(file) ? undefined : "not_found";
  const content = files.get(file) ?? "";
  if (data.length > APPEND_BYTES) return "invalid";
  if (content.length + data.length > FILE_BYTES) return "limit";
  files.set(file, content + data);
  return content.length;
}

function drawWrites(draw, seed) {
  let file = `${seed}/0`;
  return Array.from({ length: 150 }, (_, index) => {
    if (draw(15) === 0) file = `${seed}/${draw(2)}`;
    if (draw(50) === 0) return { file: "foreign", data: "x" };
    if (draw(100) === 0) return { file };
    const size = draw(20) === 0 ? APPEND_BYTES - 1 + draw(3) : draw([1, 20, 1500][draw(3)]);
    return { file, data: "".padEnd(size, `${index},`), pause: draw(20) === 0 };
  });
}

function faulty(draw) {
  const faults = [
    ({ response }) => void response.destroy(),
    ({ forward, response }) => forward().then(() => void response.destroy()),
    ({ forward }) => forward().then(() => ({ status: 502 })),
    ({ forward }) => forward().then(forward),
    ({ forward, response }) => void (response.destroy(), sleep(60).then(forward)), // it arrives after its successors
    ({ body }) => {
      const results = JSON.parse(body).requests?.map(() => ({ status: 503, reason: "overloaded", message: "busy" }));
      return { status: results ? 200 : 503, body: JSON.stringify({ results }) };
    },
  ];
  return (request) => {
    const writes = appendsIn(request.body).length > 0 || request.body.includes('"op":"delete"');
    return writes && draw(6) === 0 ? faults[draw(faults.length)](request) : request.forward();
  };
}

for (const seed of process.env.SEED ? [process.env.SEED] : [1, 2, 3, 4, 5, 6]) {
  test(`drawn writes under limits and repeats, SEED=${seed}`, async (t) => {
    const client = new Client({ servers: await proxyTo(t, limited, faulty(drawing(`faults ${seed}`))) });
    await client.request("other", (lock) => lock.append("foreign", ""));
    const [writes, files, results] = [drawWrites(drawing(seed), seed), new Map(), []];
    await client.request(`lock/${seed}`, async (lock) => {
      for (const { file, data, pause } of writes) {
        results.push((data === undefined ? lock.delete(file) : lock.append(file, data)).catch(({ reason }) => reason));
        if (pause) await sleep(1);
      }
      assert.deepEqual(await Promise.all(results), writes.map((write) => expected(files, write)));
    });
    for (const [file, content] of files) assert.equal(await text(client.read(file)), content);
    await client.close();
  });
}

async function appendAll(servers, file, lines) {
  const client = new Client({ servers });
  const outcomes = await client.request(file, (lock) => Promise.allSettled(lines.map((line) => lock.append(file, line))));
  await client.close();
  return outcomes.map(({ value, reason }) => value ?? reason.name);
}

test("512 appends share one request", async (t) => {
  const sequences = new Set();
  const servers = await proxyTo(t, server, ({ body, forward }) => {
    for (const { sequence } of appendsIn(body)) sequences.add(sequence);
    return forward();
  });
  const lines = Array(512).fill("x".repeat(100));
  assert.deepEqual([await appendAll(servers, "shared", lines), sequences.size], [lines.map((_, index) => 100 * index), 1]);
});

const LINES = Array(8).fill("x".repeat(10_000));

test("appends that are too large for a proxy only when joined get through", async (t) => {
  const servers = await proxyTo(t, server, ({ body, forward }) => (body.length > 30_000 ? { status: 413 } : forward()));
  assert.deepEqual(await appendAll(servers, "split", LINES), LINES.map((_, index) => 10_000 * index));
});

test("a refused copy causes no duplicates if an earlier one may have taken effect", async (t) => {
  const full = { status: 200, body: JSON.stringify({ results: [{ status: 507, reason: "disk_full", message: "full" }] }) };
  for (const [refusal, error] of [[{ status: 413 }, "UnavailableError"], [full, "LimitExceededError"]]) {
    let copies = 0;
    const servers = await proxyTo(t, server, ({ body, forward, response }) => {
      if (body.length < 100_000) return forward();
      return copies++ === 0 ? forward().then(() => void response.destroy()) : refusal;
    });
    assert.deepEqual(await appendAll(servers, error, LINES), LINES.map(() => error));
    assert.equal(server.dlm("cat", error), LINES.join(""));
  }
});
