// The outages that the fake plays.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UnavailableError } from "dlm-client";
import { Fake } from "dlm-client/testing";

test("calls fail until the outage ends", async () => {
  const fake = new Fake();
  const client = fake.client();
  await client.request("a", async (lock) => {
    for (const call of [
      () => client.request("b", { ifAvailable: true }, () => {}),
      () => lock.append("log", "x"),
      () => client.read("log").next(),
      () => client.files().next(),
      () => lock.delete("log"),
      () => lock.extend(3_600_000),
      () => client.lookup("a"),
      () => client.check("a", lock.token),
      () => client.observe("a").next(),
    ]) {
      fake.beginOutage();
      await assert.rejects(call, UnavailableError);
      fake.endOutage();
      await call();
    }
  });
});

test("waiters and observers fail, and holders can release", async () => {
  const fake = new Fake();
  const client = fake.client();
  const lock = await client.acquire("a", { mode: "shared" });
  const leaders = client.observe("a");
  await leaders.next();
  const waits = [leaders.next(), client.acquire("a"), client.acquire("a", { mode: "shared" })]; // the last must not move up
  fake.beginOutage();
  await Promise.all(waits.map((wait) => assert.rejects(wait, UnavailableError)));
  await lock.release();
  assert.deepEqual(fake.holders("a"), []);
});
