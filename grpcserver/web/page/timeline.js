// The holds of one lock on a time axis. Times are milliseconds by the leader's clock.

import { el } from "./dom.js";
import { clock, date, lasted } from "./format.js";
import { failed, heldSlots, stateOf, whatIsRecorded } from "./holds.js";
import { labelOf, plain, who } from "./links.js";
import { addressOf } from "./route.js";
import { empty, footnote, legend } from "./widgets.js";

export const mostBars = 50;
const mostLanes = 64;

export const timelineLegend = () =>
  legend(Object.entries({ amber: "waited", blue: "current", green: "ended", red: "failed or lost" }));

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
 * Draws a lock's current holders and then its ended holds, newest first.
 * @type {(lock: LockState, past: PastHolds) => Content}
 */
export function timeline(lock, { history, now, next }) {
  const end = Date.parse(now);
  const current = lock.holders.slice(0, mostBars).reverse();
  const bars = [...current.map((hold) => currentBar(hold, end)), ...history.map((hold) => endedBar(hold, end))];
  if (bars.length === 0) return empty(`No ended holds. ${whatIsRecorded}`);
  const last = Math.max(...bars.map((bar) => bar.to));
  const first = Math.min(last - 3000, ...bars.map((bar) => bar.from - bar.wait));
  /** @type {Scale} */
  const scale = (time) => (100 * (time - first)) / (last - first);
  const lanes = lock.pool ? slotLanes(bars, scale) : [];
  return [
    el(
      lanes.length > 0 ? `div.timeline.by-slot.${lock.pool?.named ? "by-name" : ""}` : "div.timeline",
      {},
      axis(first, last, scale),
      lanes,
      bars.map((bar) => barRow(bar, scale)),
    ),
    history.length === 0 && footnote(`No ended holds. ${whatIsRecorded}`),
    (next || lock.holders.length > mostBars) &&
      footnote("Some holds are not shown. dlm history and dlm locks list them all."),
  ];
}

/** @type {(hold: Holder, now: number) => Bar} */
function currentBar(hold, now) {
  const from = now - hold.age_seconds * 1000;
  const times = `since about ${date(from)} (${lasted(hold.age_seconds)})`;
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
 * @type {(bars: Bar[], scale: Scale) => Content[]}
 */
function slotLanes(bars, scale) {
  const used = bars.flatMap((bar) => lanesOf(bar.hold).map(({ number, name }) => ({ number, name, bar })));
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
