// Waiters of a named pool that have too few matches in service. No release helps them.

import { el } from "./dom.js";
import { count } from "./format.js";
import { plain } from "./links.js";
import { commonReasons } from "./reasons.js";
import { addressOf } from "./route.js";
import { commaList } from "./widgets.js";

const mostNames = 3;

export const howToEndShortage = "No release will help. Check those slots, and enable the ones that work.";

/**
 * Names the selector, with a link to its matches.
 * @type {(pool: string, shortage: Shortage) => Content}
 */
export function wantedSlots(pool, { selector, slots_below }) {
  const href = addressOf("pool", pool, { select: selector ?? "" });
  return [
    selector && [" with ", el("a.selector", { href }, plain(selector))],
    slots_below ? ` below ${slots_below}` : "",
  ];
}

/** @type {(shortage: Shortage) => Content} */
export function disabledMatches({ disabled, disabled_names }) {
  const names = disabled_names.slice(0, mostNames).map((name) => el("bdi.slot-name", {}, name));
  return commaList(names, disabled.length);
}

/** @type {(pool: Pool, shortage: Shortage) => Content} */
export function shortageText(pool, shortage) {
  const { waiters, needed, in_service } = shortage;
  return [
    `${count(waiters, "waiter needs", "waiters each need")} ${count(needed, "slot")}`,
    wantedSlots(pool.pool, shortage),
    `, but ${in_service === 0 ? "none is" : `only ${count(in_service, "is", "are")}`} in service. Disabled: `,
    disabledMatches(shortage),
    ".",
  ];
}

/**
 * Describes each shortage of a pool on a line of its own.
 * @type {(pool: Pool) => Content[]}
 */
export function shortageLines(pool) {
  const { shortages = [], unlisted_shortages: unlisted = 0 } = pool;
  const lines = shortages.map((shortage) => {
    const records = pool.disabled.filter(({ slot }) => shortage.disabled.includes(slot));
    return [shortageText(pool, shortage), " ", commonReasons(records)];
  });
  return unlisted > 0 ? [...lines, `Not shown: ${count(unlisted, "more shortage")}.`] : lines;
}
