// The dialogs that disable and enable named slots. That rejects no waiter.

import { Failure } from "./api.js";
import { checkedSlots, checklist } from "./checklist.js";
import { affected, named, nameField, reasonField } from "./confirm.js";
import { el } from "./dom.js";
import { count } from "./format.js";
import { slotNames, wishOf } from "./holds.js";
import { isHeld } from "./inventory.js";
import { plain } from "./links.js";
import { parseSelector } from "./selector.js";
import { addReason, keepsSeveralReasons, reasonChoices, removeReasons, subjectOf } from "./service.js";
import { muted } from "./widgets.js";

/** @typedef {import("./inventory.js").Row} Row */

/** @type {(rows: Row[]) => Content[]} */
const holdersOf = (rows) =>
  rows.flatMap(({ name, holder }) => (holder ? [[named(holder), muted(" holds ", plain(name))]] : []));

/**
 * Also offers the slots that are disabled already, or the end of their repair would undo this drain.
 * @type {(lock: LockState, rows: Row[], all: Row[]) => Action}
 */
export function disableNamed(lock, rows, all) {
  const groups = [
    { title: "Held", slots: rows.filter((row) => !row.disabled && isHeld(row)) },
    { title: "Free", slots: rows.filter((row) => !row.disabled && !isHeld(row)) },
    { title: "Already disabled", slots: rows.filter((row) => row.disabled) },
  ].filter(({ slots }) => slots.length > 0);
  /** @param {Record<string, string>} values */
  const chosenOf = (values) => (rows.length === 1 ? rows : checkedSlots(groups, values).flat());
  return {
    title: ["Disable ", plain(subjectOf(rows)), " of ", plain(lock.lock), "?"],
    verb: "Disable",
    dangerous: true,
    choices: rows.length > 1 && checklist(groups, true),
    fields: [reasonField("Reason"), nameField()],
    effect: (values) => effectOfDisabling(lock, chosenOf(values), all),
    async run(values) {
      if (chosenOf(values).length === 0) throw new Failure("Choose at least one slot.", 400);
      return addReason(lock, chosenOf(values), values);
    },
  };
}

/** @type {(lock: LockState, chosen: Row[], all: Row[]) => Content} */
function effectOfDisabling(lock, chosen, all) {
  if (chosen.length === 0) return el("p", {}, "No slot is chosen.");
  const before = all.filter((row) => !row.disabled);
  const after = before.filter((row) => !chosen.includes(row));
  const short = lock.waiters.filter((waiter) => !canServe(after, waiter) && canServe(before, waiter));
  const disabled = chosen.filter((row) => row.disabled);
  const fate = keepsSeveralReasons() ? "Your reason is added to those of " : "Already disabled, and left as they are: ";
  const remainder =
    after.length > 0 ? `In service afterwards: ${count(after.length, "slot")}.` : "The pool will be paused.";
  return [
    el("p", {}, `${remainder} No waiter is rejected. A job that needs a disabled slot waits until it is enabled.`),
    disabled.length > 0 && el("p", {}, fate, slotNames(disabled), "."),
    affected(
      "These waiters will have too few matches in service",
      short.map((waiter) => [named(waiter), muted(" wants ", plain(wishOf(waiter)))]),
    ),
    affected("Holders keep their slots until they release them", holdersOf(chosen)),
  ];
}

/** @type {(rows: Row[], waiter: Waiter) => boolean} */
function canServe(rows, { selector = "", weight = 0, slots_below = Infinity }) {
  const { matches } = parseSelector(selector);
  return rows.filter((row) => row.number < slots_below && matches(row)).length >= weight;
}

/**
 * Offers those of the shown slots that are disabled.
 * @type {(lock: LockState, shown: Row[]) => Action}
 */
export function enableNamed(lock, shown) {
  const rows = shown.filter((row) => row.disabled);
  const { choices, onlyReason, removals, freed } = reasonChoices(rows);
  return {
    title: ["Enable ", plain(rows.length === 1 ? rows[0].name : "slots"), " of ", plain(lock.lock), "?"],
    verb: "Enable",
    choices,
    fields: nameField(),
    effect: (values) => [
      onlyReason(),
      removals(values).length > 0 ? effectOfEnabling(freed(values), rows) : el("p", {}, "No reason is chosen."),
    ],
    run: (values) => removeReasons(lock, removals(values), values.by),
  };
}

/** @type {(freed: Row[], offered: Row[]) => Content} */
function effectOfEnabling(freed, offered) {
  const left = offered.filter((row) => !freed.includes(row));
  return [
    offered.length === 1 && affected("It is still held by", holdersOf(offered)),
    freed.length > 0 && el("p", {}, "Jobs can get ", plain(subjectOf(freed)), " again."),
    left.length > 0 && el("p", {}, "Still disabled afterwards: ", slotNames(left), "."),
  ];
}
