// Small elements that several views use.

import { sortName } from "./arrange.js";
import { el } from "./dom.js";
import { date, duration } from "./format.js";

/** @typedef {"" | "green" | "amber" | "red" | "blue"} Tone */

/** @type {(text: string, tone?: Tone) => HTMLElement} */
export const badge = (text, tone = "") => el(`span.badge.${tone}`, {}, text);

/** @type {(tone: Tone, ...content: Content[]) => HTMLElement} */
export const notice = (tone, ...content) => el(`p.notice.${tone}`, {}, content);

/** @type {(...content: Content[]) => HTMLElement} */
export const muted = (...content) => el("span.muted", {}, content);

/** @type {(...content: Content[]) => HTMLElement} */
export const empty = (...content) => el("p.empty", {}, content);

/** @type {(...content: Content[]) => HTMLElement} */
export const footnote = (...content) => el("p.card-foot", {}, content);

/**
 * A duration leaves out the time without a leader, so only a recorded date tells when it began.
 * @type {(seconds: number, began?: string) => HTMLElement}
 */
export function age(seconds, began) {
  const since = began ? date(began) : `${date(Date.now() - seconds * 1000)} or earlier`;
  return el("time", { title: `since ${since}` }, duration(seconds));
}

/** @type {(title: string, aside: Content, ...content: Content[]) => HTMLElement} */
export const card = (title, aside, ...content) =>
  el("div.card", { "data-key": title }, el("div.card-head", {}, el("h2", {}, title), aside), content);

/** @param {string[][]} entries each has the class of a color, and its meaning */
export const legend = (entries) =>
  el(
    "p.legend",
    {},
    entries.map(([color, text]) => el("span", {}, el(`span.swatch.${color}`), text)),
  );

/**
 * Lists the pairs that have a value.
 * @param {Record<string, Content>} pairs
 */
export function facts(pairs) {
  const known = Object.entries(pairs).filter(([, value]) => value);
  return el(
    "dl",
    {},
    known.map(([name, value]) => [el("dt", {}, name), el("dd", {}, value)]),
  );
}

/**
 * Gives a button its attributes. One that has nothing to do stays focusable, because it may have the
 * focus from its last use.
 * @type {(usable: boolean, onclick: () => void) => {onclick?: () => void, "aria-disabled"?: string}}
 */
export const handler = (usable, onclick) => (usable ? { onclick } : { "aria-disabled": "true" });

/** @type {(items: Content[], total?: number) => Content} */
export const commaList = (items, total = items.length) => [
  items.map((item, i) => [i > 0 && ", ", item]),
  total > items.length && ` and ${(total - items.length).toLocaleString()} more`,
];

/** @type {(column: Column<unknown>, sort: string, sample: unknown, choose: (sort: string) => void) => Content} */
export function columnHead(column, sort, sample, choose) {
  if (!column.order || !sample) return el("th", { scope: "col" }, column.title);
  const up = sortName(column);
  const down = `-${up}`;
  const cycle = typeof column.order(sample) === "number" ? [down, up, ""] : [up, down, ""];
  const onclick = () => choose(cycle[(cycle.indexOf(sort) + 1) % cycle.length]);
  const direction = (sort === up && "ascending") || (sort === down && "descending");
  return el("th.sortable", { scope: "col", "aria-sort": direction }, el("button", { onclick }, column.title));
}

/** @type {<T>(columns: Column<T>[], item: T) => Content} */
export const cells = (columns, item) =>
  columns.map((c) => el(`td.${c.short ? "short" : ""}.${c.kind ?? ""}`, { "data-title": c.title }, c.show(item)));

/** @type {<T>(columns: Column<T>[], items: T[]) => Column<T>[]} */
export const usedColumns = (columns, items) => columns.filter((column) => !column.optional || items.some(column.show));

/** @type {<T>(all: Column<T>[], items: T[], key: (item: T) => string) => HTMLElement} */
export function table(all, items, key) {
  const columns = usedColumns(all, items);
  const titles = columns.map((c) => el("th", { scope: "col" }, c.title));
  const rows = items.map((item) => el("tr", { "data-key": key(item) }, cells(columns, item)));
  return el("table", {}, el("thead", {}, el("tr", {}, titles)), el("tbody", {}, rows));
}
