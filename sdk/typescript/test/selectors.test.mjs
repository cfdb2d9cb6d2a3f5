// The selectors on which all clients, fakes and servers must agree.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Fake } from "dlm-client/testing";

const TABLE = JSON.parse(readFileSync(new URL("../../testdata/selectors.json", import.meta.url)));

const fake = new Fake();
fake.applyInventory("lab", Object.fromEntries(TABLE.slots.map(({ name, attributes }) => [name, attributes])));
const take = (select, weight) => fake.client().request("lab", { select, weight }, ({ namedSlots }) => namedSlots.map(({ name }) => name));

test("valid selectors take exactly their matches", async () => {
  for (const { selector, matches } of TABLE.valid) {
    await assert.rejects(take(selector, matches.length + 1), { reason: "other_permits" }, selector);
    if (matches.length > 0) assert.deepEqual(await take(selector, matches.length), matches, selector);
  }
});

test("invalid selectors are refused", async () => {
  for (const selector of TABLE.invalid) await assert.rejects(take(selector, 1), { reason: "invalid" }, selector);
});
