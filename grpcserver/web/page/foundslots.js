// The named slots that a search has found.

import { el } from "./dom.js";
import { rowsOf, searchFor } from "./inventory.js";
import { plain } from "./links.js";
import { addressOf, currentRoute } from "./route.js";
import { attributeColumns, layoutOf, nameColumn, reasonColumn, stateColumn } from "./slotcolumns.js";
import { slotStates } from "./slots.js";
import { card, footnote, table } from "./widgets.js";

const mostRows = 8;
/** In pixels. A list is narrower than a pool's view, but this one has fewer columns. */
const widestList = 1600;

/**
 * Lists the first matches in a pool, free ones first. Its links lead to the pool, with a filter.
 * @type {(pool: Pool, find: string) => Content}
 */
export function foundSlots(pool, find) {
  const all = rowsOf(pool);
  const found = all.filter(searchFor(find));
  if (found.length === 0) return "";
  /** @type {(filter: Record<string, string>) => string} */
  const address = (filter) => addressOf("pool", pool.pool, filter);
  const tally = slotStates.map((state) => {
    const n = found.filter((row) => row.state === state).length;
    return n > 0 && el("a", { href: address({ find, state }) }, el(`span.swatch.${state}`), `${n} ${state}`);
  });
  const first = found.sort((a, b) => Number(b.state === "free") - Number(a.state === "free")).slice(0, mostRows);
  const columns = [
    nameColumn((row) => address({ select: `name=${row.name}` }), "Show it in its pool"),
    stateColumn,
    ...attributeColumns(all),
    reasonColumn,
  ];
  const rows = table(columns, first, (row) => row.name);
  rows.classList.add("slot-table", layoutOf(all, Math.min(innerWidth, widestList)));
  return card(
    `Slots of ${pool.pool}`,
    el("p.legend", {}, tally),
    rows,
    footnote(
      el("a.open", { href: address({ find }) }, `Show ${found.length > 1 ? `all ${found.length}` : "it"} in the pool`),
    ),
  );
}

/**
 * A pool that the search has found only by its slots opens with the search as its filter.
 * @type {(pool: Pool) => Content}
 */
export function foundPoolLink({ pool }) {
  const find = currentRoute().params.get("find") ?? "";
  const byName = pool.toLowerCase().includes(find.toLowerCase());
  return el("a.open", { href: addressOf("pool", pool, byName ? {} : { find }) }, plain(pool));
}
