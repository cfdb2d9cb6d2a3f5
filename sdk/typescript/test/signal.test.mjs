// A lock's signal. It uses only what Node, Bun and Deno have in common.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { LockLostError } from "dlm-client";
import { Fake } from "dlm-client/testing";

const LIMIT = 50;
const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * LIMIT);

test("each read of a kept signal sees a loss, and fires it once", async () => {
  const reads = [
    (signal) => assert(signal.aborted),
    (signal) => assert(signal.reason instanceof LockLostError),
    (signal) => assert.throws(() => signal.throwIfAborted(), LockLostError),
  ];
  for (const read of reads) {
    const lock = await new Fake().client().acquire("a");
    const { signal } = lock;
    const derived = AbortSignal.any([signal]);
    const seen = [];
    signal.addEventListener("abort", () => seen.push(signal.aborted));
    await lock.extend(LIMIT).catch(() => {}); // on a slow machine, the limit may pass at once
    block();
    read(signal);
    read(signal);
    assert.deepEqual([seen, derived.aborted], [[true], true]);
  }
});

test("a signal that nobody reads stops a fetch, a timer and a derived signal", async () => {
  const silent = createServer(() => {});
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const fake = new Fake();
  const { signal } = await fake.client().acquire("a");
  const outcomes = Promise.allSettled([
    fetch(`http://127.0.0.1:${silent.address().port}`, { signal }),
    sleep(600_000, null, { signal }),
    sleep(600_000, null, { signal: AbortSignal.any([signal]) }),
  ]);
  await once(silent, "request");
  fake.lose("a");
  assert.deepEqual((await outcomes).map(({ status }) => status), Array(3).fill("rejected"));
  silent.closeAllConnections();
  silent.close();
});

test("a signal looks like any other", async () => {
  const { signal } = await new Fake().client().acquire("a");
  const plain = new AbortController().signal;
  const looks = (one) => [one.constructor, one instanceof AbortSignal, String(one), Object.getOwnPropertyNames(one), one.reason];
  assert.deepEqual(looks(signal), looks(plain));
  assert.equal(inspect(signal), inspect(plain));
});
