// The slots of a named pool, as a table.

import { confirmAction } from "./confirm.js";
import { el } from "./dom.js";
import { holderName } from "./holds.js";
import { linked, plain } from "./links.js";
import { disableNamed, enableNamed } from "./namedactions.js";
import { currentRoute } from "./route.js";
import { originOf, slotMeter, slotsOf, tallyOf } from "./slots.js";
import { badge, card, legend, muted, table } from "./widgets.js";

/** @typedef {NamedSlot & import("./slots.js").Slot & {holder?: Holder}} Row */

const tones = /** @type {const} */ ({ held: "blue", free: "green", draining: "amber", disabled: "" });

/**
 * Every grant makes a slot dirty, so the mark of a held one says nothing.
 * @param {Row} row
 */
function markOf({ state, dirty }) {
  if (state === "held" || state === "draining") return "";
  const title = "Its next holder must clean it up";
  return dirty ? el("span.badge.amber", { title }, "dirty") : muted("clean");
}

/** @param {Row} row */
const attributesOf = ({ attributes }) =>
  Object.entries(attributes).map(([key, value]) => [el("span.attribute", {}, muted(`${key}=`), linked(value)), " "]);

/** @param {Row} row */
const useOf = ({ holder, disabled }) => [
  holder && el("p", {}, holderName(holder)),
  disabled && [el("p", {}, plain(disabled.why ?? "")), originOf(disabled)],
];

/** @type {Column<Row>[]} */
const columns = [
  { title: "Name", show: (row) => [el("b", {}, plain(row.name)), muted(` #${row.number}`)] },
  { title: "State", show: (row) => [badge(row.state, tones[row.state]), " ", markOf(row)], short: true },
  { title: "Attributes", show: attributesOf },
  { title: "Holder or reason", show: useOf },
];

/** @type {(lock: LockState) => Column<Row>} */
const buttonColumn = (lock) => ({
  title: "Change",
  short: true,
  show(row) {
    const verb = row.disabled ? "Enable" : "Disable";
    const onclick = () => confirmAction(row.disabled ? enableNamed(lock, row, row.disabled) : disableNamed(lock, row));
    return el("button", { "aria-label": `${verb} ${row.name}…`, onclick }, `${verb}…`);
  },
});

/**
 * Puts first the slots that the user has searched for, and then the disabled ones.
 * @type {(lock: LockState, pool: Pool) => Row[]}
 */
function rowsOf(lock, pool) {
  const inventory = new Map(pool.inventory?.map((slot) => [slot.number, slot]));
  const holders = new Map(lock.holders.flatMap((hold) => (hold.slots ?? []).map((slot) => [slot, hold])));
  const rows = slotsOf(pool).flatMap((slot) => {
    const named = inventory.get(slot.number);
    const holder = pool.exclusive ? lock.holders.at(0) : holders.get(slot.number);
    return named ? [{ ...named, ...slot, holder }] : [];
  });
  const find = currentRoute().params.get("find")?.trim().toLowerCase();
  /** @param {Row} row */
  function rank({ name, disabled }) {
    if (find && name.toLowerCase().includes(find)) return 0;
    return disabled ? 1 : 2;
  }
  return rows.sort((a, b) => rank(a) - rank(b));
}

/** @type {(lock: LockState, pool: Pool, editable: boolean) => Content} */
export function inventoryCard(lock, pool, editable) {
  const rows = table(editable ? [...columns, buttonColumn(lock)] : columns, rowsOf(lock, pool), (row) => row.name);
  return card(
    "Slots",
    legend(tallyOf(pool).map(({ state, n }) => [state, `${n} ${state}`])),
    el("div.entry", {}, slotMeter(pool)),
    el("div.inventory", { tabindex: "0", role: "group", "aria-label": "Named slots" }, rows),
  );
}
