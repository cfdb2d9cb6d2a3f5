// What a lock's view gains if the lock is a pool.

import { actionButton, confirmAction } from "./confirm.js";
import { el } from "./dom.js";
import { date } from "./format.js";
import { labelOf, plain } from "./links.js";
import { disableSlot, enableSlot, removePool, setSize } from "./poolactions.js";
import { authorOf, reasonsOf } from "./reasons.js";
import { addressOf } from "./route.js";
import { slotsOf, tallyOf } from "./slots.js";
import { card, empty, legend, muted } from "./widgets.js";

/** A larger grid has only numbers, and the keyboard skips it: the buttons around it do the same. */
const mostLabeled = 24;
/** Labels are never cut, because builds' addresses differ anywhere. Longer ones get wider tiles. */
const shortLabel = 24;

/** @type {(lock: LockState) => Content} */
export function poolButtons(lock) {
  if (!lock.pool) return actionButton("Define as a pool…", () => setSize(lock));
  const idle = lock.holders.length + lock.waiters.length === 0;
  return [
    !lock.pool.named && actionButton("Resize…", () => setSize(lock)),
    !lock.pool.named && actionButton("Disable a slot…", () => disableSlot(lock)),
    idle && actionButton("Remove…", () => removePool(lock)),
  ];
}

/** @type {(lock: LockState, pool: Pool, editable: boolean) => Content} */
export function slotCard(lock, pool, editable) {
  const slots = slotsOf(pool);
  const dense = slots.length > mostLabeled;
  const holders = new Map(lock.holders.flatMap((hold) => (hold.slots ?? []).map((slot) => [slot, hold])));
  const tiles = slots.map((slot) => {
    const { number, state, disabled } = slot;
    const holder = pool.exclusive && state === "held" ? lock.holders.at(0) : holders.get(number);
    const action = () => confirmAction(disabled ? enableSlot(lock, number) : disableSlot(lock, number));
    const change = editable ? action : undefined;
    return holder ? heldTile(slot, holder, dense, change) : vacantTile(slot, dense, change);
  });
  const wide = lock.holders.some((hold) => labelOf(hold).length > shortLabel);
  const size = dense ? "dense" : wide && "wide";
  return card(
    "Slots",
    legend(tallyOf(pool).map(({ state, n }) => [state, `${n} ${state}`])),
    tiles.length > 0 ? el(`div.slots.${size || ""}`, {}, tiles) : empty("The pool has no slots."),
    pool.disabled.map((record) => disabledEntry(lock, record, editable)),
  );
}

/** @typedef {import("./slots.js").Slot} Slot */

/**
 * Leads to the holder. Only its number disables or enables the slot.
 * @type {(slot: Slot, holder: Holder, dense: boolean, change?: () => void) => Content}
 */
function heldTile({ number, state, disabled }, holder, dense, change) {
  const href = addressOf("session", holder.session);
  const title = `Slot ${number}: ${state}. ${labelOf(holder)}`;
  const name = el("b", {}, String(number));
  if (dense) return el(`a.slot.${state}`, { href, title, tabindex: "-1" }, name, " ", el("span.unseen", {}, state));
  const verb = `${disabled ? "Enable" : "Disable"} slot ${number}…`;
  return el(
    `div.slot.${state}`,
    {},
    change ? el("button", { title: verb, "aria-label": verb, onclick: change }, name) : name,
    el("span", {}, state),
    el("a", { href, title }, plain(labelOf(holder))),
  );
}

/** @type {(slot: Slot, dense: boolean, change?: () => void) => Content} */
function vacantTile({ number, state, disabled }, dense, change) {
  const note = disabled?.why ?? "";
  const title = `Slot ${number}: ${state}. ${note}`;
  const content = [
    el("b", {}, String(number)),
    " ",
    el(dense ? "span.unseen" : "span", {}, state),
    !dense && plain(note),
  ];
  if (!change) return el(`div.slot.${state}`, { title }, content);
  return el(`button.slot.${state}`, { title, onclick: change, tabindex: dense && "-1" }, content);
}

/** @type {(lock: LockState, record: DisabledSlot, editable: boolean) => Content} */
function disabledEntry(lock, record, editable) {
  const { slot } = record;
  const reasons = reasonsOf(record).map((reason) => [
    el("p", {}, el("b", {}, `Slot ${slot} `), reason.why ? plain(reason.why) : muted("no reason given")),
    originOf(reason),
  ]);
  return el(
    "div.entry.spread",
    { "data-key": String(slot) },
    el("div", {}, reasons),
    editable && actionButton("Enable…", () => enableSlot(lock, slot)),
  );
}

/** @param {Reason} reason */
function originOf(reason) {
  const author = authorOf(reason);
  return muted("Disabled", author && [" by ", plain(author)], reason.since && ` on ${date(reason.since)}`);
}
