// The README's election loop, on the fake.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Fake } from "dlm-client/testing";
import { README } from "./harness.mjs";

const SERVE = /^export (async function serve.*?)^```/ms.exec(README)[1];

test("the election pauses, and campaigns again until SIGTERM", async () => {
  const fake = new Fake();
  let terminate;
  const failForLong = () => {
    fake.beginOutage();
    fake.lose("scheduler");
  };
  // What the loop must do next, and what then happens to it.
  const script = [
    ["leading", failForLong],
    ["sleep 100"],
    ["not leading"],
    ["sleep 1000"],
    ["not leading"],
    ["sleep 1000", () => fake.endOutage()],
    ["leading", () => fake.revoke("scheduler")],
    ["sleep 100"],
    ["not leading"],
    ["sleep 1000", () => fake.beginOutage()],
    ["not leading"],
    ["sleep 1000", () => terminate()],
  ];
  const step = (event) => {
    const [want, reaction] = script.shift();
    assert.equal(event.split(":")[0], want);
    reaction?.();
  };
  const globals = {
    client: fake.client(),
    console: { log: step },
    process: { once: (_, handler) => (terminate = handler) },
    sleep: (ms) => step(`sleep ${ms}`),
  };
  await new Function(...Object.keys(globals), `${SERVE} return serve();`)(...Object.values(globals));
  assert.deepEqual(script, []);
});
