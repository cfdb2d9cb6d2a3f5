// The holds of one lock on a time axis. Times are milliseconds by the leader's clock.

import { Failure } from "./api.js";
import { el } from "./dom.js";
import { clock, count, date, lasted, zoneAt } from "./format.js";
import { failed, grantOf, heldSlots, stateOf, whatIsRecorded } from "./holds.js";
import { labelOf, plain, who } from "./links.js";
import { addressOf, historyAddress } from "./route.js";
import { card, empty, footnote, legend } from "./widgets.js";

export const mostBars = 50;
const mostLanes = 64;

const colors = Object.entries({ amber: "waited", blue: "current", green: "ended", red: "failed or lost" });

/**
 * @typedef {object} Bar
 * @property {Holder | EndedHold} hold
 * @property {"current" | "ended" | "failed"} kind
 * @property {number} from
 * @property {number} to
 * @property {number} wait before from
 * @property {string} outcome
 * @property {string} times
 */

/** @typedef {(time: number) => number} Scale gives a percentage of the axis */

/**
 * Shows a lock's latest holds, and leads to all of them.
 * @param {LockState} lock
 * @param {PastHolds | Failure} past
 * @param {NamedSlot[]} [slots] that pass a pool's filter, if it has one
 */
export function historyCard(lock, past, slots) {
  const href = historyAddress(lock.lock, slots?.length === 1 ? slots[0].name : "");
  const link = el("a", { href }, "Who had it at a given time?");
  if (past instanceof Failure) return card("History", link, empty(past.message));
  const names = slots && new Set(slots.map(({ name }) => name));
  /** @param {Holder | EndedHold} hold */
  const passes = ({ mode, named_slots }) =>
    !names || mode === "exclusive" || named_slots?.some(({ name }) => names.has(name));
  const [current, ended] = [lock.holders.filter(passes), past.history.filter(passes)];
  const end = Date.parse(past.now);
  const bars = [
    ...current
      .slice(0, mostBars)
      .reverse()
      .map((hold) => currentBar(hold, Date.parse(lock.now ?? past.now))),
    ...ended.slice(0, mostBars).map((hold) => endedBar(hold, end)),
  ];
  const among = past.next ? `, among the pool's last ${count(past.history.length, "hold")}` : "";
  const cut = Boolean(past.next) || bars.length < current.length + ended.length;
  return card(
    "History",
    link,
    names && el("p.entry.muted", {}, `Only holds of the slots that pass the filter${among}.`),
    bars.length > 0 && timeline(lock, bars, names),
    ended.length === 0 && !cut && footnote(`No ended holds are on record. ${whatIsRecorded}`),
    cut && footnote("Some holds are not shown. ", el("a", { href }, "Show all")),
  );
}

/** @type {(lock: LockState, bars: Bar[], names?: Set<string>) => Content} */
function timeline(lock, bars, names) {
  const last = Math.max(...bars.map((bar) => bar.to));
  const first = Math.min(last - 3000, ...bars.map((bar) => bar.from - bar.wait));
  /** @type {Scale} */
  const scale = (time) => (100 * (time - first)) / (last - first);
  const lanes = lock.pool ? slotLanes(bars, scale, names) : [];
  return el(
    lanes.length > 0 ? `div.timeline.by-slot.${lock.pool?.named ? "by-name" : ""}` : "div.timeline",
    {},
    el("div.spread", {}, legend(colors), el("small.muted.zone", {}, zoneAt(last))),
    axis(first, last, scale),
    lanes,
    bars.map((bar) => barRow(bar, scale)),
  );
}

/** @type {(hold: Holder, now: number) => Bar} */
function currentBar(hold, now) {
  const from = Math.min(now, grantOf(hold, now));
  const times = `since ${hold.began ? date(hold.began) : `about ${date(from)}`} (${lasted(hold.age_seconds)})`;
  return { hold, kind: "current", from, to: now, wait: 0, outcome: stateOf(hold) || "holds it now", times };
}

/** @type {(hold: EndedHold, now: number) => Bar} */
function endedBar(hold, now) {
  const to = hold.ended ? Date.parse(hold.ended) : now;
  const from = hold.began ? Math.min(to, Date.parse(hold.began)) : to - hold.held_seconds * 1000;
  const exit = hold.exit_status === undefined ? "" : `exit status ${hold.exit_status}, `;
  const waited = hold.waited_seconds ? `, waited ${lasted(hold.waited_seconds)}` : "";
  return {
    hold,
    kind: failed(hold) ? "failed" : "ended",
    from,
    to,
    wait: hold.waited_seconds * 1000,
    outcome: exit + hold.explanation,
    times: `${date(hold.began)} to ${date(hold.ended)} (${lasted(hold.held_seconds)})${waited}`,
  };
}

/** @type {(from: number, to: number, scale: Scale) => string} */
const placed = (from, to, scale) => `left: min(${scale(from)}%, 100% - 4px); width: ${scale(to) - scale(from)}%`;

/**
 * A number may have passed to another device, so a lane belongs to a name.
 * @type {(hold: Holder | EndedHold) => {number: number, name: string}[]}
 */
const lanesOf = ({ slots = [], named_slots }) =>
  named_slots ?? slots.map((number) => ({ number, name: `Slot ${number}` }));

/**
 * Draws a row for each slot that these holds have used, so that a slot whose jobs fail stands out.
 * @type {(bars: Bar[], scale: Scale, names?: Set<string>) => Content[]}
 */
function slotLanes(bars, scale, names) {
  const used = bars
    .flatMap((bar) => lanesOf(bar.hold).map(({ number, name }) => ({ number, name, bar })))
    .filter(({ name }) => names?.has(name) ?? true);
  const slots = [...new Set(used.sort((a, b) => a.number - b.number).map(({ name }) => name))];
  /** @param {Bar} bar */
  const link = ({ hold, kind, from, to, outcome, times }) =>
    el(`a.bar.${kind}`, {
      "data-key": hold.token,
      href: addressOf("session", hold.session),
      title: `${labelOf(hold)}: ${outcome}, ${times}`,
      style: placed(from, to, scale),
      tabindex: "-1", // the rows below have the same links
    });
  const lanes = slots.slice(0, mostLanes).map((slot) => {
    const users = used.filter(({ name }) => name === slot).map(({ bar }) => bar);
    const own = bars.filter((bar) => bar.hold.mode === "exclusive" || users.includes(bar));
    return el("div.lane", { "data-key": slot }, el("small", {}, plain(slot)), el("div.track", {}, own.map(link)));
  });
  return slots.length > mostLanes ? [lanes, el("p.muted", {}, "Higher slots have no row.")] : lanes;
}

/** @type {(bar: Bar, scale: Scale) => Content} */
function barRow({ hold, kind, from, to, wait, outcome, times }, scale) {
  /** @type {(selector: string, begin: number, end: number) => Content} */
  const span = (selector, begin, end) => el(selector, { style: placed(begin, end, scale) });
  return el(
    `div.hold.${kind}`,
    { "data-key": hold.token },
    el("div.track", {}, wait > 0 && span("span.wait", from - wait, from), span("span.bar", from, to)),
    el("p", {}, who(hold), " ", el("bdi.outcome", {}, outcome)),
    el("small.muted", {}, `${times}, `, heldSlots(hold) ?? hold.mode, `, token ${hold.token}`),
  );
}

const second = 1000;
const minute = 60 * second;
const hour = 60 * minute;
const day = 24 * hour;
const steps = [
  ...[1, 2, 5, 10, 15, 30].map((n) => n * second),
  ...[1, 2, 5, 10, 15, 30].map((n) => n * minute),
  ...[1, 2, 3, 6, 12].map((n) => n * hour),
];

/**
 * Labels up to four round times of the viewer's time zone.
 * @type {(first: number, last: number, scale: Scale) => Content}
 */
function axis(first, last, scale) {
  const least = (last - first) / 4;
  const step = steps.find((s) => s >= least) ?? day * Math.ceil(least / day);
  const offset = new Date(last).getTimezoneOffset() * minute;
  const ticks = [];
  for (let time = Math.ceil((first - offset) / step) * step + offset; time <= last; time += step) {
    const midnight = (time - offset) % day === 0;
    const precision = step < minute ? "second" : "minute";
    const text = midnight ? clock(time + hour, "day") : clock(time, precision); // an hour more, for daylight saving
    const label = el("time", { style: `translate: ${-scale(time)}%` }, text); // so that it stays within the axis
    ticks.push(el("span", { style: `left: ${scale(time)}%` }, label));
  }
  return el("div.axis", {}, ticks);
}
