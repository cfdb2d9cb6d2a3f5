// Where a read continues, and how long it waits for a piece. calls.test.mjs reads from a server.

import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { Client } from "dlm-client";
import { now } from "../dist/clock.js";
import { Sending } from "../dist/send.js";

const SILENCE = 2000;
const ENDINGS = { whole: { ended: true }, broken: { ended: true, error: new Error("hang up") }, silent: { ended: false } };

/**
 * Reads responses of one byte and no length, which end in the given ways. Returns for each request the server that
 * it avoids, and the bounds of the patience with its response.
 */
async function requestsOf(t, endings, options) {
  const requests = [];
  t.mock.method(Sending.prototype, "run", async function () {
    const [ending, asked] = [endings[requests.length], now()];
    const [request, pieces] = [{ avoided: this.query.broken }, ending ? [Buffer.from("x")] : []];
    requests.push(request);
    const read = async (until) => {
      Object.assign(request, { least: until - now(), most: until - asked });
      return pieces.shift();
    };
    const copy = { server: ending, header: () => "1", length() {}, hasPieces: () => pieces.length > 0, read, abort() {} };
    return { checked: () => ({ ...copy, ...ENDINGS[ending] }) };
  });
  assert.equal(await text(new Client(options).read("a")), "x".repeat(endings.length));
  return requests;
}

function assertPatience(requests, expected) {
  for (const [index, patience] of expected.entries()) {
    const { least, most } = requests[index];
    assert(least <= patience && patience <= most, `response ${index} gets ${least} to ${most} ms, not ${patience}`);
  }
}

test("a read leaves a server only after a response that broke off or fell silent", async (t) => {
  const requests = await requestsOf(t, ["whole", "broken", "whole", "silent"]);
  assert.deepEqual(requests.map(({ avoided }) => avoided), [undefined, undefined, "broken", undefined, "silent"]);
});

test("a read's patience grows only after a silence, and up to retryForMs", async (t) => {
  const requests = await requestsOf(t, ["whole", "broken", "silent", "silent", "whole"], { retryForMs: 4000 });
  assertPatience(requests, [SILENCE, SILENCE, SILENCE, 1.5 * SILENCE, 4000]);
});
