// The slots of a named pool, as a table with its filter. The filter's settings are parameters of the
// address.

import { sorted } from "./arrange.js";
import { confirmAction } from "./confirm.js";
import { el } from "./dom.js";
import { count } from "./format.js";
import { filterNames } from "./inventory.js";
import { plain } from "./links.js";
import { disableNamed, enableNamed } from "./namedactions.js";
import { missOfSelector, missOfText } from "./nearmiss.js";
import { revokeRowButton } from "./revoke.js";
import { filterDetail, historyAddress } from "./route.js";
import { keepsSeveralReasons } from "./service.js";
import { attributeColumns, layoutOf, nameColumn, stateColumn, timeColumns, useColumn } from "./slotcolumns.js";
import { slotMeter, slotStates } from "./slots.js";
import { cells, columnHead, empty, footnote, handler, notice } from "./widgets.js";

/** @typedef {import("./inventory.js").Row} Row */
/** @typedef {import("./inventory.js").Selection} Selection */

/**
 * @typedef {object} PoolView
 * @property {LockState} lock
 * @property {Pool} pool
 * @property {Selection} selection
 * @property {URLSearchParams} params
 * @property {boolean} editable
 * @property {boolean} revocable
 * @property {number} now when the lock was read
 */

/** A longer table makes typing slow, so it needs a click. */
const firstRows = 250;

/** @type {(view: PoolView, changes: Record<string, string>) => void} */
function setFilter({ lock }, changes) {
  filterDetail("pool", lock.lock, changes);
  const card = document.querySelector(".inventory");
  const sheet = card?.closest("#sheet");
  if (card && sheet && card.getBoundingClientRect().top < sheet.getBoundingClientRect().top) card.scrollIntoView();
}

/** @type {(view: PoolView, aside: Content) => Content} */
export function inventoryCard(view, aside) {
  const { all, shown, filtered, problem } = view.selection;
  const extent = filtered
    ? `${shown.length.toLocaleString()} of ${all.length.toLocaleString()}`
    : all.length.toLocaleString();
  return el(
    "div.card.inventory",
    { "data-key": "Slots" },
    el(
      "div.card-head",
      {},
      el("div.buttons", {}, el("h2", {}, "Slots"), el("span.muted", { id: "shown", role: "status" }, extent)),
      slotMeter(view.pool),
      aside,
    ),
    el("div.filter", {}, filterFields(view), stateToggles(view, filtered), view.editable && bulkButtons(view)),
    el("div", { id: "selector-problem", role: "status" }, nearMisses(view)),
    shown.length > 0 ? slotTable(view) : !problem && empty("No slot passes this filter."),
  );
}

/** @param {PoolView} view */
function nearMisses(view) {
  const [select, find] = ["select", "find"].map((name) => view.params.get(name) ?? "");
  /** @type {(miss: import("./nearmiss.js").NearMiss | undefined, use: (selector: string) => Record<string, string>) => Content} */
  const explained = (miss, use) => {
    const buttons = miss?.suggestions.map((selector) => [
      " ",
      el("button", { onclick: () => setFilter(view, use(selector)) }, "Use ", plain(selector)),
    ]);
    return miss && notice("amber", el("span", {}, miss.hint), buttons);
  };
  return [
    explained(missOfSelector(select, view.selection.all), (selector) => ({ select: selector })),
    explained(missOfText(find, view.selection.all), (selector) => ({
      find: "",
      select: select ? `${select},${selector}` : selector,
    })),
  ];
}

/** @param {PoolView} view */
function filterFields(view) {
  /** @type {(name: string, attributes: Record<string, string | boolean>) => Content} */
  const input = (name, attributes) =>
    el("input", {
      id: `slot-${name}`,
      type: "search",
      value: view.params.get(name) ?? "",
      autocomplete: "off",
      autocapitalize: "off",
      spellcheck: "false",
      oninput: (event) => setFilter(view, { [name]: /** @type {HTMLInputElement} */ (event.target).value }),
      ...attributes,
    });
  return [
    input("find", { "aria-label": "Filter by text", placeholder: "Name, attribute, holder or reason" }),
    input("select", {
      "aria-label": "Filter by selector",
      placeholder: "Selector: os=ios,version>=17",
      "aria-describedby": "selector-problem",
      "aria-invalid": String(view.selection.problem !== ""),
    }),
  ];
}

/**
 * Each toggle counts the slots that pass the text and the selector.
 * @type {(view: PoolView, filtered: boolean) => Content}
 */
function stateToggles(view, filtered) {
  const { matching, states } = view.selection;
  const toggles = slotStates.map((state) => {
    const chosen = states.includes(state);
    const next = chosen ? states.filter((other) => other !== state) : [...states, state];
    const onclick = () => setFilter(view, { state: next.join() });
    const n = matching.filter((row) => row.state === state).length;
    const attributes = { id: `state-${state}`, "aria-pressed": String(chosen), onclick };
    return el("button", attributes, el(`span.swatch.${state}`), `${n.toLocaleString()} ${state}`);
  });
  const clear = () => setFilter(view, Object.fromEntries(filterNames.map((name) => [name, ""])));
  return el(
    "div.buttons",
    { role: "group", "aria-label": "Filter by state" },
    toggles,
    el("button.plain", { id: "clear-filter", ...handler(filtered, clear) }, "Clear"),
  );
}

/** @param {PoolView} view */
function bulkButtons({ lock, selection: { all, shown } }) {
  /** @type {(verb: string, n: number, action: () => Action) => Content} */
  const button = (verb, n, action) =>
    el(
      "button",
      { id: `${verb.toLowerCase()}-shown`, ...handler(n > 0, () => confirmAction(action())) },
      `${verb} ${count(n, "slot")}…`,
    );
  const disabled = shown.filter((row) => row.disabled).length;
  return el(
    "div.buttons.bulk",
    {},
    button("Disable", shown.length, () => disableNamed(lock, shown, all)),
    button("Enable", disabled, () => enableNamed(lock, shown)),
  );
}

/** @type {(view: PoolView) => Column<Row>} */
const buttonColumn = ({ lock, selection }) => ({
  title: "Change",
  short: true,
  kind: "change",
  show(row) {
    const verb = row.disabled ? "Enable" : "Disable";
    const action = () => (row.disabled ? enableNamed(lock, [row]) : disableNamed(lock, [row], selection.all));
    return el("button", { "aria-label": `${verb} ${row.name}…`, onclick: () => confirmAction(action()) }, `${verb}…`);
  },
});

/** @type {(view: PoolView, row: Row) => Content} */
function addReasonButton({ lock, selection, editable }, row) {
  if (!editable || !keepsSeveralReasons()) return "";
  const onclick = () => confirmAction(disableNamed(lock, [row], selection.all));
  return el("button.plain", { "aria-label": `Add reason to ${row.name}…`, onclick }, "Add reason…");
}

/** @param {PoolView} view */
function slotTable(view) {
  const { params, selection } = view;
  const terms = params.get("select")?.split(",") ?? [];
  /** @param {string} term */
  const narrow = (term) => setFilter(view, { select: [...new Set([...terms, term])].join() });
  const columns = [
    nameColumn((row) => historyAddress(view.lock.lock, row.name), "Show who had it, and when"),
    stateColumn,
    ...attributeColumns(selection.all, narrow),
    useColumn(
      (hold) => view.revocable && revokeRowButton(view.lock, hold),
      (row) => addReasonButton(view, row),
    ),
    ...timeColumns(view.now),
    ...(view.editable ? [buttonColumn(view)] : []),
  ];
  const sort = params.get("sort") ?? "";
  const rows = sorted(selection.shown, columns, sort).slice(0, params.has("all") ? undefined : firstRows);
  const heads = columns.map((column) => columnHead(column, sort, rows[0], (next) => setFilter(view, { sort: next })));
  const lines = rows.map((row) => el("tr", { "data-key": row.name }, cells(columns, row)));
  const rest = selection.shown.length - rows.length;
  const onclick = () => filterDetail("pool", view.lock.lock, { all: "1" });
  return [
    el(
      `table.slot-table.${layoutOf(selection.all, innerWidth)}`,
      { "aria-label": "Named slots" },
      el("thead", {}, el("tr", {}, heads)),
      el("tbody", {}, lines),
    ),
    rest > 0 &&
      footnote(
        `${count(rest, "more slot passes", "more slots pass")} the filter. `,
        el("button", { onclick }, "Show all"),
      ),
  ];
}
