// The lists of past holds. They are shown a page at a time, because they have up to 26,000 rows.

import { getLock } from "./api.js";
import { sorted } from "./arrange.js";
import { el } from "./dom.js";
import { count, date, lasted } from "./format.js";
import { failed, heldSlots, stateOf, whatIsRecorded } from "./holds.js";
import { labelOf, lockLink, plain, who } from "./links.js";
import { parsePeriod } from "./period.js";
import { coversAll } from "./permissions.js";
import { largestPage, readNewest, readOlder } from "./records.js";
import { historyAddress, showList } from "./route.js";
import { choiceOfSubjects, subjectsOf } from "./subjects.js";
import { answer, beginningOf, holdsAround, holdsOf, whatMayBeMissing } from "./whohad.js";
import { badge, commaList, empty, footnote, handler, muted, notice } from "./widgets.js";

/** @typedef {import("./period.js").Period} Period */
/** @typedef {import("./whohad.js").Question} Question */

const mostLinkedSlots = 6;

/** @param {EndedHold} hold */
function slotLinks(hold) {
  if (!hold.named_slots) return heldSlots(hold);
  const links = hold.named_slots
    .slice(0, mostLinkedSlots)
    .map(({ name }) => el("a.slot-name", { href: historyAddress(hold.lock, name) }, plain(name)));
  return [links.length === 1 ? "slot " : "slots ", commaList(links, hold.named_slots.length)];
}

/** @param {EndedHold} hold */
function began(hold) {
  if (hold.began || !hold.estimate) return date(hold.began);
  return [muted("about "), date(hold.estimate)];
}

/** @type {Column<EndedHold>[]} */
const columns = [
  { title: "Lock", show: (h) => lockLink(h.lock), order: (h) => h.lock },
  { title: "Held by", show: (h) => [h.side && [badge(h.side, "amber"), " "], who(h)], order: labelOf },
  { title: "Began", show: began, order: (h) => beginningOf(h, Date.now()) || 0, short: true },
  {
    title: "Ended",
    show: (h) => (h.current && !h.ended ? badge("holds it now", "blue") : date(h.ended)),
    order: (h) => Date.parse(h.ended ?? "") || (h.current ? Number.MAX_VALUE : 0),
    short: true,
  },
  { title: "Held for", show: (h) => lasted(h.held_seconds), order: (h) => h.held_seconds, short: true },
  { title: "Held", show: (h) => slotLinks(h) ?? h.extent, optional: true },
  {
    title: "Exit status",
    show: (h) => h.exit_status?.toString(),
    order: (h) => h.exit_status ?? -1,
    short: true,
    optional: true,
  },
  { title: "Reason", show: (h) => h.explanation && plain(h.explanation), order: (h) => h.reason },
];

/**
 * Lists the holds that have been read and that the query asks for, in its order.
 * @type {(query: Query, past: PastHolds, question?: Question) => EndedHold[]}
 */
function matchesOf({ sort = "" }, past, question) {
  const holds = question ? holdsOf(question) : past.history;
  return sorted(question?.period ? holdsAround(holds, question.period, Date.parse(past.now)) : holds, columns, sort);
}

/**
 * A page begins at a token, so that new records do not move it. The last page stands in for a token that
 * is not on record.
 * @type {(query: Query, matches: EndedHold[]) => number}
 */
function pageStart({ from, limit }, matches) {
  const start = from ? matches.findIndex((hold) => hold.token === from) : 0;
  return start >= 0 ? start : Math.max(matches.length - limit, 0);
}

/**
 * Returns the period that a query asks about, or its problem.
 * @type {(query: Query) => Period | string | undefined}
 */
function periodOf({ lock, at }) {
  if (!lock && at) return "Name a lock, a pool or a device too.";
  return at ? parsePeriod(at, Date.now()) : undefined;
}

/**
 * Lists the tokens of the revoked and kept holds that have stopped blocking the lock, which changes their records.
 * @type {(before?: LockState, now?: LockState) => string[]}
 */
function freedBetween(before, now) {
  const holders = new Set(now?.holders.map(({ token }) => token));
  return before?.holders.filter((hold) => stateOf(hold) && !holders.has(hold.token)).map(({ token }) => token) ?? [];
}

/** @type {(problem: Content) => Rows<EndedHold>} */
const refusal = (problem) => ({
  items: [],
  more: false,
  extent: "",
  summary: () => notice("amber", problem),
  foot: () => "",
});

/** @type {(losses: boolean) => List<EndedHold>["load"]} */
const loader = (losses) => async (query, previous) => {
  const { lock: name = "", slot = "", limit } = query;
  const period = periodOf(query);
  if (typeof period === "string") return refusal(period);
  const source = { lock: name, find: name ? "" : query.find, losses };
  const known = previous?.reading?.source === JSON.stringify(source) ? previous.reading : undefined;
  // A search for a time reads everything, because a leader's clock may have been wrong.
  const needsAll = Boolean(period || query.sort);
  /** @type {(past: PastHolds, lock?: LockState) => boolean} */
  const suffice = (past, lock) => {
    if (!past.next || needsAll) return !past.next;
    const matches = matchesOf(query, past, lock && { lock, past, slot });
    return matches.length > pageStart(query, matches) + limit;
  };

  /** @type {LockState | undefined} */
  let lock;
  /** @type {PastHolds} */
  let past;
  if (known && !suffice(known.past, known.lock)) {
    [lock, past] = [known.lock, await readOlder(source, known.past)];
  } else {
    const state = name ? await getLock(name) : undefined; // first, so that a hold that ends now is not missed
    const changed = freedBetween(known?.lock, state);
    const first = needsAll || slot || query.from ? largestPage : limit + 1;
    [lock, past] = [state, await readNewest(source, known?.past, first, (fresh) => suffice(fresh, state), changed)];
  }
  const reading = { source: JSON.stringify(source), lock, past };
  const page = () => pageOf(query, past, lock && { lock, past, slot, period });
  if (suffice(past, lock)) return { ...page(), reading };
  const items = needsAll || query.from ? [] : page().items; // older records cannot precede these
  const progress = `Loading… ${count(past.history.length, "record")} so far.`;
  return { items, more: true, unfinished: true, reading, foot: () => empty(progress) };
};

/**
 * A question may name only a device, or have its subject in the search field.
 * @type {List<EndedHold>["load"]}
 */
async function loadHistory(query, previous) {
  const load = loader(false);
  const text = query.slot || (query.at ? query.find : "");
  if (query.lock || !text) return load(query, previous);
  let subject = previous?.subject;
  if (subject?.text !== text) {
    const found = await subjectsOf(text);
    const exact = found.filter(({ lock, slot }) => (slot || lock) === text);
    if (exact.length !== 1) return refusal(choiceOfSubjects(text, found, query.at));
    subject = { text, ...exact[0] };
  }
  return { ...(await load({ ...query, lock: subject.lock, slot: subject.slot }, previous)), subject };
}

/** @type {(query: Query, past: PastHolds, question?: Question) => Rows<EndedHold>} */
function pageOf(query, past, question) {
  const matches = matchesOf(query, past, question);
  const start = pageStart(query, matches);
  const page = matches.slice(start, start + query.limit);
  const total = past.next ? "" : ` of ${matches.length.toLocaleString()}`;
  const paged = page.length < matches.length;
  const more = start + page.length < matches.length;
  const ending =
    !more && !query.sort && "The records end here. A full history or a restore may have dropped older ones.";
  const foot = () => [
    paged && el("div.card-foot.buttons", {}, pager(query, matches, start), ending),
    question && footnote(whatMayBeMissing(question)),
  ];
  const range = `${(start + 1).toLocaleString()} to ${(start + page.length).toLocaleString()}${total}`;
  return {
    items: question ? page.map((hold) => described(hold, question)) : page,
    more,
    extent: paged ? `Rows ${range}` : undefined,
    summary: (may) => (question ? answer(question, matches, may) : scopeOf(may)),
    controls: () => paged && pager(query, matches, start),
    foot: paged || question ? foot : undefined,
  };
}

/** @param {Permitted} may */
const scopeOf = (may) => !coversAll(may.read) && muted("You see only the locks that you may read.");

/** @type {(hold: EndedHold, question: Question) => EndedHold} */
function described(hold, { lock, past, slot }) {
  const extent = hold.mode === "exclusive" ? "the whole pool" : "slots that are not on record";
  return { ...hold, estimate: beginningOf(hold, Date.parse(past.now)), extent: lock.pool || slot ? extent : "" };
}

/** @type {(query: Query, matches: EndedHold[], start: number) => Content} */
function pager({ limit, sort }, matches, start) {
  const next = matches.at(start + limit)?.token;
  const previous = start > limit ? matches[start - limit].token : "";
  /** @type {(text: string, usable: boolean, from?: string) => Content} */
  const button = (text, usable, from = "") => {
    const turn = () => {
      showList({ from });
      scrollTo(0, 0);
    };
    return el("button", { ...handler(usable, turn) }, text);
  };
  const names = sort ? ["First", "Previous", "Next", "Last"] : ["Newest", "Newer", "Older", "Oldest"];
  return el(
    "div.buttons",
    { role: "group", "aria-label": "Pages" },
    button(names[0], start > 0),
    button(names[1], start > 0, previous),
    button(names[2], Boolean(next), next),
    button(names[3], Boolean(next), "end"),
  );
}

/** @type {List<EndedHold>} */
export const history = {
  title: "History",
  hint: "Search history by lock, slot, label or session",
  empty: `No ended holds are on record. ${whatIsRecorded}`,
  unfound: "No matches are on record.",
  settings: ["lock", "slot", "at", "from", "sort"],
  load: loadHistory,
  key: (h) => h.token,
  name: (h) => h.lock,
  warn: failed,
  columns,
};

/** @type {List<EndedHold>} */
export const losses = {
  ...history,
  title: "Losses",
  hint: "Search losses by lock, label or session",
  empty: "No losses are on record.",
  unfound: undefined,
  settings: ["from", "sort"],
  load: loader(true),
  warn: undefined,
};
