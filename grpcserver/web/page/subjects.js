// The locks and devices that a text may mean, when a question about the history names no lock.

import { get, getLock } from "./api.js";
import { el } from "./dom.js";
import { plain } from "./links.js";
import { historyAddress } from "./route.js";
import { commaList } from "./widgets.js";

/** @typedef {{lock: string, slot: string}} Subject its slot is empty for a whole lock */

const mostOffered = 12;

/**
 * Lists the devices whose names have the text, the lock of that name, and the locks of matching records.
 * @type {(text: string) => Promise<Subject[]>}
 */
export async function subjectsOf(text) {
  const [{ pools }, { history }, named] = await Promise.all([
    get("pools", { find: text }),
    get("history", { readable: true, find: text }),
    getLock(text),
  ]);
  /** @type {(lock: string, slots?: NamedSlot[]) => Subject[]} */
  const devices = (lock, slots = []) =>
    slots
      .filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
      .map(({ name }) => ({ lock, slot: name }));
  const recorded = history.flatMap(({ lock, named_slots }) => {
    const matches = devices(lock, named_slots);
    return matches.length > 0 ? matches : [{ lock, slot: "" }];
  });
  const inUse = named.pool || named.holders.length > 0 ? [{ lock: text, slot: "" }] : [];
  const all = [...inUse, ...pools.flatMap(({ pool, inventory }) => devices(pool, inventory)), ...recorded];
  return [...new Map(all.map((subject) => [JSON.stringify(subject), subject])).values()];
}

/**
 * Offers the same question about each of the subjects.
 * @type {(text: string, subjects: Subject[], at?: string) => Content}
 */
export function choiceOfSubjects(text, subjects, at) {
  if (subjects.length === 0) return ["No lock or device matches ", el("b", {}, plain(text)), ". Name a lock or pool."];
  const links = subjects.slice(0, mostOffered).map(({ lock, slot }) => {
    const href = historyAddress(lock, slot) + (at ? `&${new URLSearchParams({ at })}` : "");
    return el("a", { href }, slot && [plain(slot), " of "], plain(lock));
  });
  return ["Which do you mean? ", commaList(links, subjects.length)];
}
