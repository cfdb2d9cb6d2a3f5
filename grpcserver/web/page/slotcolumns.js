// The columns of a table of named slots.

import { groupedBy } from "./arrange.js";
import { el } from "./dom.js";
import { date, duration, moment } from "./format.js";
import { grantOf, holderName } from "./holds.js";
import { isHeld } from "./inventory.js";
import { labelOf, linked, plain } from "./links.js";
import { authorOf, reasonsOf } from "./reasons.js";
import { valueOf } from "./selector.js";
import { badge, muted } from "./widgets.js";

/** @typedef {import("./inventory.js").Row} Row */

const tones = /** @type {const} */ ({ held: "blue", free: "green", draining: "amber", disabled: "" });

/** Estimates in pixels: of a character, of the gap between columns, and of all but names and attributes. */
const characterWidth = 7.6;
const gapWidth = 14;
const otherWidth = 760;
/** A shorter lease is usually renewed, so its time of day would say nothing. */
const longLeaseSeconds = 60;

/** @type {(addressOf: (row: Row) => string, title: string) => Column<Row>} */
export const nameColumn = (addressOf, title) => ({
  title: "Name",
  show: (row) => el("a.open", { href: addressOf(row), title: `Slot ${row.number}. ${title}` }, plain(row.name)),
  order: (row) => row.name,
  short: true,
  kind: "name",
});

/**
 * Every grant makes a slot dirty, so the mark of a held one says nothing.
 * @param {Row} row
 */
function markOf(row) {
  if (isHeld(row)) return "";
  return row.dirty ? el("span.dirty", { title: "Its next holder must clean it up" }, "dirty") : muted("clean");
}

/** @type {Column<Row>} */
export const stateColumn = {
  title: "State",
  show: (row) => [badge(row.state, tones[row.state]), " ", markOf(row)],
  order: (row) => `${row.state} ${markOf(row) && row.dirty}`,
  short: true,
  kind: "state",
};

/** @typedef {{key: string, characters: number, common: boolean, repeats: boolean}} Survey */

/** @type {(all: Row[]) => Survey[]} */
function surveyAttributes(all) {
  const pairs = all.flatMap((row) => Object.entries(row.attributes));
  const surveys = groupedBy(pairs, ([key]) => key).map(([key, uses]) => ({
    key,
    characters: Math.max(key.length, ...uses.map(([, value]) => value.length)),
    common: 2 * uses.length >= all.length,
    repeats: new Set(uses.map(([, value]) => value)).size < uses.length, // a serial number is there to be copied
  }));
  return surveys.sort((a, b) => a.key.localeCompare(b.key));
}

/**
 * Returns the table's class. If aligned columns would not fit this width, the cells flow like words.
 * @type {(all: Row[], width: number) => "aligned" | "flowing"}
 */
export function layoutOf(all, width) {
  const surveys = surveyAttributes(all);
  const rare = surveys.filter((survey) => !survey.common).map(({ key, characters }) => key.length + characters);
  const columns = [
    Math.max(...all.map((row) => row.name.length)),
    ...surveys.filter((survey) => survey.common).map((survey) => survey.characters),
    rare.reduce((most, characters) => Math.max(most, characters), 0),
  ];
  const needed = columns.reduce((sum, characters) => sum + characters * characterWidth + gapWidth, otherWidth);
  return needed <= width ? "aligned" : "flowing";
}

/**
 * Gives a column to each attribute that most slots have. The others share one.
 * @param {Row[]} all
 * @param {(term: string) => void} [narrow] adds a term to the selector, when the user clicks on a value
 * @returns {Column<Row>[]}
 */
export function attributeColumns(all, narrow) {
  const surveys = surveyAttributes(all);
  /** @type {(row: Row, survey: Survey) => Content} */
  const show = (row, { key, repeats }) =>
    Object.hasOwn(row.attributes, key) && attribute(key, row.attributes[key], repeats ? narrow : undefined);
  /** @type {(survey: Survey) => Column<Row>} */
  const ownColumn = (survey) => ({
    title: survey.key,
    show: (row) => show(row, survey),
    order: (row) => valueOf(row, survey.key),
    short: true,
    kind: "value",
  });
  const columns = surveys.filter((survey) => survey.common).map(ownColumn);
  const rare = surveys.filter((survey) => !survey.common);
  if (rare.length === 0) return columns;
  const title = columns.length > 0 ? "Other attributes" : "Attributes";
  return [...columns, { title, show: (row) => rare.map((survey) => show(row, survey)), kind: "values" }];
}

/** @type {(key: string, value: string, narrow?: (term: string) => void) => Content} */
function attribute(key, value, narrow) {
  const [term, text] = [`${key}=${value}`, linked(value)];
  const content = [el("span.key", {}, `${key}=`), text];
  if (!narrow || text.childElementCount > 0) return el("span.attribute", {}, content);
  // The keyboard has the selector's field instead of a thousand stops.
  return el("span.attribute.narrows", { title: `Show only ${term}`, onclick: () => narrow(term) }, content);
}

/** @param {Reason} reason */
function reasonText(reason) {
  const author = authorOf(reason) && [" by ", plain(authorOf(reason))];
  return reason.why ? [plain(reason.why), muted(author)] : muted("disabled", author, " without a reason");
}

/**
 * Gives each reason a line.
 * @type {(record?: DisabledSlot, button?: Content) => Content}
 */
const reasonLines = (record, button) =>
  reasonsOf(record).map((reason, i, all) =>
    el("p", { title: `Since ${date(reason.since)}` }, reasonText(reason), i === all.length - 1 && [" ", button]),
  );

/** @type {Column<Row>} For a list that does not know the holders. */
export const reasonColumn = {
  title: "Reason",
  show: ({ disabled }) => disabled && reasonLines(disabled),
  optional: true,
  kind: "use",
};

/** @type {(forHolder: (hold: Holder) => Content, forReasons: (row: Row) => Content) => Column<Row>} They add buttons. */
export const useColumn = (forHolder, forReasons) => ({
  title: "Holder or reasons",
  show: (row) => [
    row.holder && el("p", { "data-key": row.holder.token }, holderName(row.holder), " ", forHolder(row.holder)),
    row.disabled && reasonLines(row.disabled, forReasons(row)),
  ],
  order: ({ holder, disabled }) => disabled?.why ?? (holder ? labelOf(holder) : ""),
  kind: "use",
});

/** @type {(time: number, now: number) => Content} */
const timeOf = (time, now) => el("time", { title: date(time) }, moment(time, now));

/**
 * Says when each hold began, or else when the slot was disabled, and when the hold ends.
 * @param {number} now when the ages were read
 * @returns {Column<Row>[]}
 */
export function timeColumns(now) {
  /** @param {Row} row */
  const since = ({ holder, disabled }) => (holder ? grantOf(holder, now) : Date.parse(disabled?.since ?? "") || 0);
  return [
    {
      title: "Since",
      show: (row) => since(row) > 0 && timeOf(since(row), now),
      order: (row) => (since(row) > 0 ? now - since(row) : 0),
      short: true,
      kind: "when",
    },
    {
      title: "Ends unless renewed",
      show: ({ holder }) => holder && endOf(holder, now),
      order: ({ holder }) => holder?.lease_seconds ?? 0,
      kind: "when",
    },
  ];
}

/** @type {(hold: Holder, now: number) => Content} */
function endOf({ lease_seconds: lease = 0, limit_seconds: limit = 0, revoked }, now) {
  const left = el("time.muted", {}, `in ${duration(lease)}`);
  if (lease >= longLeaseSeconds) return [timeOf(now + 1000 * lease, now), " ", left];
  return [left, limit > lease && !revoked && [muted(", limit "), timeOf(now + 1000 * limit, now)]];
}
