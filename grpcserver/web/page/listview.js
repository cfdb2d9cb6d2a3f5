// Draws a list with its controls. Their settings are parameters of the address.

import { grouped, sorted } from "./arrange.js";
import { actionButton } from "./confirm.js";
import { byId, el, update } from "./dom.js";
import { count, date } from "./format.js";
import { plain } from "./links.js";
import { definePool } from "./poolactions.js";
import { showList } from "./route.js";
import { badge, cells, columnHead, empty, footnote, muted, usedColumns } from "./widgets.js";

const firstRows = 100;
const furtherRows = 300;
const mostRows = 1000;

/** @type {Set<string>} The prefixes of the groups that the user has folded. */
const folded = new Set();

/** @type {(list: List<unknown>, params: URLSearchParams) => Query} */
export const queryOf = (list, params) => ({
  ...Object.fromEntries(list.settings?.map((name) => [name, params.get(name) ?? ""]) ?? []),
  find: params.get("find") ?? "",
  limit: Math.min(Math.max(parseInt(params.get("limit") ?? "") || firstRows, 1), mostRows),
  waiters: params.has("waiters"),
});

/**
 * @param {List<unknown>} list
 * @param {import("./route.js").Route} route
 * @param {import("./feed.js").Feed<Rows<unknown>>} feed
 * @param {Permitted} [may]
 */
export function drawToolbar(list, { view, params }, feed, may) {
  /** @type {(name: string, text: string) => Content} */
  const toggle = (name, text) => {
    const onclick = () => showList({ [name]: params.has(name) ? "" : "1" });
    return el("button", { id: `toggle-${name}`, "aria-pressed": String(params.has(name)), onclick }, text);
  };
  const rarelyRefreshed = feed.data && feed.pauseMs > 5000;
  const title =
    view === "overview" ? el("h2", { id: "list-title" }, "Locks") : el("h1", { id: "list-title" }, list.title);
  update(
    "toolbar",
    el(
      "div.buttons",
      {},
      title,
      feed.data && !feed.data.unfinished && muted(feed.data.extent ?? extent(feed.data, params)),
    ),
    el(
      "div.buttons",
      {},
      rarelyRefreshed && [
        muted(`As of ${date(feed.updated)}`),
        el("button", { "data-key": "refresh", onclick: () => feed.refresh() }, "Refresh"),
      ],
      feed.data?.controls?.(),
      view === "locks" && toggle("waiters", "With waiters"),
      list.name && !params.has("lock") && toggle("group", "Group by /"),
      view === "pools" &&
        Boolean(may?.pools.length) &&
        actionButton("Define a pool…", () => definePool(may?.pools ?? [])),
    ),
  );
}

/** @type {(rows: Rows<unknown>, params: URLSearchParams) => string} */
function extent({ items, more }, params) {
  const rows = params.has("find") ? count(items.length, "match", "matches") : count(items.length, "row");
  if (!more) return rows;
  const arranged = params.has("sort") || params.has("group");
  return arranged ? `Only the first ${rows} are sorted and grouped. There are more.` : `The first ${rows}`;
}

/** @type {(list: List<unknown>, params: URLSearchParams, rows?: Rows<unknown>, may?: Permitted) => void} */
export function drawRows(list, params, rows, may) {
  const sort = params.get("sort") ?? "";
  const items = sorted(rows?.items ?? [], list.columns, sort);
  const columns = usedColumns(list.columns, items);
  /** @param {unknown} item */
  const row = (item) => el(list.warn?.(item) ? "tr.warn" : "tr", { "data-key": list.key(item) }, cells(columns, item));
  /** @type {(group: [string, unknown[]]) => Content} */
  const group = ([prefix, members]) => [
    groupHead(prefix, members.length, columns.length, () => drawRows(list, params, rows, may)),
    !folded.has(prefix) && members.map(row),
  ];
  byId("list", HTMLTableElement).hidden = items.length === 0;
  update(
    "titles",
    columns.map((column) => columnHead(column, sort, items[0], (next) => showList({ sort: next, from: "" }))),
  );
  update("rows", list.name && params.has("group") ? [...grouped(items, list.name)].map(group) : items.map(row));
  update("summary", may && rows?.summary?.(may));
  update("rest", rows ? (rows.foot?.() ?? remainder(list, params, rows)) : empty("Loading…"));
  update("elsewhere", rows?.elsewhere?.());
}

/** @type {(prefix: string, rows: number, columns: number, redraw: () => void) => Content} */
function groupHead(prefix, rows, columns, redraw) {
  const onclick = () => {
    if (!folded.delete(prefix)) folded.add(prefix);
    redraw();
  };
  const name = prefix ? plain(prefix) : "Without a slash";
  const button = el(
    "button",
    { "aria-expanded": String(!folded.has(prefix)), onclick },
    name,
    " ",
    badge(String(rows)),
  );
  return el("tr.group", { "data-key": `\n${prefix}` }, el("td", { colspan: String(columns) }, button));
}

/** @type {(list: List<unknown>, params: URLSearchParams, rows: Rows<unknown>) => Content} */
function remainder(list, params, { items, more, partial, elsewhere }) {
  const { find, limit, waiters } = queryOf(list, params);
  if (more && items.length === limit && limit < mostRows) {
    const onclick = () => showList({ limit: String(Math.min(limit + furtherRows, mostRows)) }, { replace: true });
    return footnote("There are more. ", el("button", { id: "more", onclick }, "Show more"));
  }
  if (partial) return footnote("There are too many locks to examine them all, so this list may be incomplete.");
  if (items.length > 0) return more && footnote("There are more. Narrow the search to find them.");
  if (more) return empty("No matches in the part that was searched.");
  if (elsewhere) return empty("No matches among the locks that are in use.");
  return empty(find || waiters ? (list.unfound ?? "No matches.") : list.empty);
}
