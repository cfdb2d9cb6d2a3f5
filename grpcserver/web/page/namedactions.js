// Disables and enables named slots. That rejects no waiter. The requests have names, because a number
// could pass to another device while the user decides.

import { Failure, getPool } from "./api.js";
import { groupedBy } from "./arrange.js";
import { checkedSlots, checklist } from "./checklist.js";
import { affected, field, named, nameField } from "./confirm.js";
import { el } from "./dom.js";
import { count } from "./format.js";
import { slotNames, wishOf } from "./holds.js";
import { isHeld, rowsOf } from "./inventory.js";
import { plain } from "./links.js";
import { change } from "./poolactions.js";
import { parseSelector } from "./selector.js";
import { reasonsOf } from "./shortages.js";
import { muted } from "./widgets.js";

/** @typedef {import("./inventory.js").Row} Row */

const mostNamesInMessage = 3;
const nothingChosen = "Choose at least one slot.";

/** @param {Row[]} rows */
const subjectOf = (rows) => (rows.length === 1 ? rows[0].name : count(rows.length, "slot"));

/** @type {(rows: Row[], values: Record<string, string>) => Row[]} */
const chosenOf = (rows, values) => (rows.length === 1 ? rows : checkedSlots(rows, values));

/** @type {(rows: Row[]) => Content[]} */
const holdersOf = (rows) =>
  rows.flatMap(({ name, holder }) => (holder ? [[named(holder), muted(" holds ", plain(name))]] : []));

/**
 * Offers those of the shown slots that are in service.
 * @type {(lock: LockState, shown: Row[], all: Row[]) => Action}
 */
export function disableNamed(lock, shown, all) {
  const rows = shown.filter((row) => !row.disabled);
  const skipped = shown.filter((row) => row.disabled);
  const groups = groupedBy(rows, (row) => (isHeld(row) ? "Held" : "Free")).map(([title, slots]) => ({ title, slots }));
  return {
    title: ["Disable ", plain(subjectOf(rows)), " of ", plain(lock.lock), "?"],
    verb: "Disable",
    dangerous: true,
    choices: rows.length > 1 && checklist(groups, true),
    fields: [field("Reason", "why", { maxlength: "256" }), nameField()],
    effect: (values) => [
      skipped.length > 0 && el("p", {}, "Already disabled, and left as they are: ", slotNames(skipped), "."),
      effectOfDisabling(lock, chosenOf(rows, values), all),
    ],
    run: (values) => send(lock, "disable", chosenOf(rows, values), { why: values.why, by: values.by }),
  };
}

/** @type {(lock: LockState, chosen: Row[], all: Row[]) => Content} */
function effectOfDisabling(lock, chosen, all) {
  if (chosen.length === 0) return el("p", {}, nothingChosen);
  const before = all.filter((row) => !row.disabled);
  const after = before.filter((row) => !chosen.includes(row));
  const short = lock.waiters.filter((waiter) => !canServe(after, waiter) && canServe(before, waiter));
  const remainder =
    after.length > 0 ? `In service afterwards: ${count(after.length, "slot")}.` : "The pool will be paused.";
  return [
    affected("Holders keep their slots until they release them:", holdersOf(chosen)),
    affected(
      "These waiters will have too few matches in service:",
      short.map((waiter) => [named(waiter), muted(" wants ", plain(wishOf(waiter)))]),
    ),
    el("p", {}, `${remainder} No waiter is rejected. A job that needs a disabled slot waits until it is enabled.`),
  ];
}

/** @type {(rows: Row[], waiter: Waiter) => boolean} */
function canServe(rows, { selector = "", weight = 0, slots_below = Infinity }) {
  const { matches } = parseSelector(selector);
  return rows.filter((row) => row.number < slots_below && matches(row)).length >= weight;
}

/**
 * Offers those of the shown slots that are disabled. If their reasons differ, none is chosen at first,
 * so that the end of a drain does not return a broken device too.
 * @type {(lock: LockState, shown: Row[]) => Action}
 */
export function enableNamed(lock, shown) {
  const rows = shown.filter((row) => row.disabled);
  const reasons = groupedBy(rows, (row) => row.disabled?.why ?? "");
  const groups = reasons.map(([why, slots]) => ({ title: why ? plain(why) : "No reason given", slots }));
  const single = rows.length === 1;
  const mixed = reasons.length > 1;
  const intro = mixed && [
    el("p", {}, "They were disabled for different reasons, so choose those to enable."),
    el("p", {}, reasonsOf(rows.flatMap((row) => row.disabled ?? []))),
  ];
  return {
    title: ["Enable ", plain(mixed ? "slots" : subjectOf(rows)), " of ", plain(lock.lock), "?"],
    verb: "Enable",
    choices: !single && [el("div", {}, intro || "All were disabled for one reason:"), checklist(groups, !mixed)],
    fields: nameField(),
    effect: (values) => [
      single && reasons[0][0] && el("p", {}, "It was disabled for this reason: ", groups[0].title),
      effectOfEnabling(chosenOf(rows, values), rows),
    ],
    run: (values) => send(lock, "enable", chosenOf(rows, values), { by: values.by }),
  };
}

/** @type {(chosen: Row[], offered: Row[]) => Content} */
function effectOfEnabling(chosen, offered) {
  if (chosen.length === 0) return el("p", {}, nothingChosen);
  const left = offered.filter((row) => !chosen.includes(row));
  return [
    offered.length === 1 && affected("It is still held by:", holdersOf(chosen)),
    el("p", {}, "Jobs can get ", plain(subjectOf(chosen)), " again."),
    left.length > 0 && el("p", {}, "Still disabled afterwards: ", slotNames(left), "."),
  ];
}

/**
 * Leaves out the slots that somebody has disabled or enabled since the dialog opened. The request would
 * replace a reason that the user has not seen, or return a device that has broken meanwhile.
 * @type {(lock: LockState, verb: "disable" | "enable", chosen: Row[], body: import("./api.js").Fields) => Promise<string>}
 */
async function send(lock, verb, chosen, body) {
  if (chosen.length === 0) throw new Failure(nothingChosen, 400);
  const pool = await getPool(lock.lock);
  const records = new Map((pool ? rowsOf(pool) : []).map((row) => [row.name, JSON.stringify(row.disabled)]));
  const changed = chosen.filter(
    ({ name, disabled }) => !records.has(name) || records.get(name) !== JSON.stringify(disabled),
  );
  const rows = chosen.filter((row) => !changed.includes(row));
  const note = changed.length > 0 ? ` Changed meanwhile, and left alone: ${namesInMessage(changed)}.` : "";
  if (rows.length === 0) throw new Failure(`Nothing was ${verb}d.${note}`, 409);
  const done = `${subjectOf(rows)} ${rows.length === 1 ? "is" : "are"} ${verb}d.${note}`;
  return change(lock, verb, { ...body, names: rows.map((row) => row.name) }, done);
}

/** @param {Row[]} rows */
function namesInMessage(rows) {
  const names = rows.slice(0, mostNamesInMessage).map((row) => row.name);
  return names.join(", ") + (rows.length > names.length ? ` and ${rows.length - names.length} more` : "");
}
