// Disables and enables named slots. That rejects no waiter. The requests have names, because a number
// could pass to another device while the user decides.

import { affected, field, named, nameField } from "./confirm.js";
import { el } from "./dom.js";
import { plain } from "./links.js";
import { change } from "./poolactions.js";

/** @type {(lock: LockState, slot: NamedSlot) => Content[]} */
const holdersOf = (lock, { number }) =>
  lock.holders.filter((hold) => hold.mode === "exclusive" || hold.slots?.includes(number)).map(named);

/** @type {(lock: LockState, slot: NamedSlot) => Action} */
export const disableNamed = (lock, slot) => ({
  title: ["Disable ", plain(slot.name), " of ", plain(lock.lock), "?"],
  verb: "Disable",
  dangerous: true,
  fields: [field("Reason", "why", { maxlength: "256" }), nameField()],
  effect: () => [
    affected("Its holder keeps it until the release:", holdersOf(lock, slot)),
    el("p", {}, "No waiter is rejected. A job that needs this slot waits until it is enabled."),
  ],
  run: ({ why, by }) => change(lock, "disable", { names: [slot.name], why, by }, `${slot.name} is disabled.`),
});

/** @type {(lock: LockState, slot: NamedSlot, record: DisabledSlot) => Action} */
export const enableNamed = (lock, slot, { why }) => ({
  title: ["Enable ", plain(slot.name), " of ", plain(lock.lock), "?"],
  verb: "Enable",
  fields: nameField(),
  effect: () => [
    why && el("p", {}, "It was disabled for this reason: ", plain(why)),
    affected("It is still held by:", holdersOf(lock, slot)),
    el("p", {}, "Jobs that match it can get it again."),
  ],
  run: ({ by }) => change(lock, "enable", { names: [slot.name], by }, `${slot.name} is enabled.`),
});
