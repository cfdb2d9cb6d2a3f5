// The slots of a named pool, and the filters that choose among them.

import { labelOf } from "./links.js";
import { textsOf } from "./reasons.js";
import { parseSelector } from "./selector.js";
import { slotsOf, slotStates } from "./slots.js";

/** @typedef {NamedSlot & import("./slots.js").Slot & {holder?: Holder}} Row */

export const filterNames = ["find", "select", "state"];

const { compare } = new Intl.Collator(undefined, { numeric: true });

/**
 * Orders by name, so that a row stays in its place when its state changes.
 * @type {(pool: Pool, holds?: Holder[]) => Row[]}
 */
export function rowsOf(pool, holds = []) {
  const inventory = new Map(pool.inventory?.map((slot) => [slot.number, slot]));
  const holders = new Map(holds.flatMap((hold) => (hold.slots ?? []).map((slot) => [slot, hold])));
  const rows = slotsOf(pool).flatMap((slot) => {
    const named = inventory.get(slot.number);
    const own = isHeld(slot) ? holders.get(slot.number) : undefined; // the holds come from an earlier read
    return named ? [{ ...named, ...slot, holder: pool.exclusive ? holds.at(0) : own }] : [];
  });
  return rows.sort((a, b) => compare(a.name, b.name));
}

/** @param {import("./slots.js").Slot} slot */
export const isHeld = ({ state }) => state === "held" || state === "draining";

/**
 * Beside other words, a number must be whole, or "android 13" would find the Android 12 in "galaxy-131".
 * @type {(word: string, alone: boolean) => (text: string) => boolean}
 */
function finderOf(word, alone) {
  if (alone || /\D/.test(word)) return (text) => text.includes(word);
  const whole = new RegExp(`(^|[^0-9.])${word}($|[^0-9a-z])`);
  return (text) => whole.test(text);
}

/**
 * Finds the slots that match the text as a selector, or that have each of its words. slotSearch in
 * slotsearch.go chooses pools by the same rule.
 * @type {(text: string, moreTexts?: (row: Row) => string[]) => (row: Row) => boolean}
 */
export function searchFor(text, moreTexts = () => []) {
  const selector = parseSelector(text.trim());
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const finders = words.map((word) => finderOf(word, words.length === 1));
  return (row) => {
    if (selector.matches(row)) return true;
    const texts = [row.name, ...Object.values(row.attributes), ...moreTexts(row)].join("\n").toLowerCase();
    return words.every((word, i) => finders[i](texts) || Object.hasOwn(row.attributes, word));
  };
}

/** @param {Row} row */
const useOf = ({ holder, disabled }) => [holder ? labelOf(holder) : "", holder?.client ?? "", ...textsOf(disabled)];

/**
 * @typedef {object} Selection
 * @property {Row[]} all
 * @property {Row[]} matching the rows that pass the text and the selector, in any state
 * @property {Row[]} shown
 * @property {string[]} states the chosen states; without any, all are shown
 * @property {boolean} filtered
 * @property {string} problem of the selector
 */

/**
 * Applies the filter that is in the address.
 * @type {(lock: LockState, pool: Pool, params: URLSearchParams) => Selection}
 */
export function selectionOf(lock, pool, params) {
  const all = rowsOf(pool, lock.holders);
  const { matches, problem } = parseSelector(params.get("select") ?? "");
  const matching = all.filter(matches).filter(searchFor(params.get("find") ?? "", useOf));
  const states = slotStates.filter((state) => params.get("state")?.split(",").includes(state));
  const shown = matching.filter((row) => states.length === 0 || states.includes(row.state));
  return { all, matching, shown, states, filtered: filterNames.some((name) => params.has(name)), problem };
}
