// Who had one lock or one of its slots, and what the records cannot tell about that.

import { el } from "./dom.js";
import { count, date, offsetAt } from "./format.js";
import { isLoss, stateOf } from "./holds.js";
import { plain } from "./links.js";
import { inOwnZone, inUTC } from "./period.js";
import { covers } from "./permissions.js";
import { notice } from "./widgets.js";

/** @typedef {import("./period.js").Period} Period */
/** @typedef {{lock: LockState, past: PastHolds, slot: string, period?: Period}} Question */

/**
 * A hold without slots may have had any: it is exclusive, or its slots were not recorded.
 * @type {(hold: Holder | EndedHold, slot: string) => boolean}
 */
export function mayHaveHad({ slots, named_slots }, slot) {
  if (!slot || !slots) return true;
  return named_slots?.some(({ name }) => name === slot) || slots.some((number) => String(number) === slot);
}

/**
 * Lists the current holds, and then the ended ones. A hold can be among both: a kept or revoked one still
 * blocks the lock, and another may have ended after the lock was read.
 * @type {(question: Question) => EndedHold[]}
 */
export function holdsOf({ lock, past, slot }) {
  const ended = new Map(past.history.filter((hold) => mayHaveHad(hold, slot)).map((hold) => [hold.token, hold]));
  const holders = lock.holders.filter((hold) => mayHaveHad(hold, slot) && (stateOf(hold) || !ended.has(hold.token)));
  const secondsSinceRead = (Date.parse(past.now) - Date.parse(lock.now ?? past.now)) / 1000;
  const current = holders.reverse().map((hold) => {
    const record = ended.get(hold.token);
    ended.delete(hold.token);
    return {
      ...hold,
      lock: lock.lock,
      held_seconds: hold.age_seconds + secondsSinceRead,
      waited_seconds: 0,
      reason: "",
      ...record,
      explanation: stateOf(hold),
      current: true,
    };
  });
  return [...current, ...ended.values()];
}

/**
 * Returns when a hold stopped blocking the lock. It is NaN if the record has no dates.
 * @type {(hold: EndedHold, now: number) => number}
 */
const endOf = (hold, now) => (hold.current ? now : Date.parse(hold.freed ?? hold.ended ?? ""));

/**
 * Without a recorded date, the result may be too late: a duration leaves out the time without a leader.
 * @type {(hold: EndedHold, now: number) => number}
 */
export function beginningOf(hold, now) {
  if (hold.began) return Date.parse(hold.began);
  return (hold.ended ? Date.parse(hold.ended) : endOf(hold, now)) - 1000 * hold.held_seconds;
}

/**
 * Returns the holds that overlap a period. If there are none, it returns the nearest on each side.
 * @type {(holds: EndedHold[], period: Period, now: number) => EndedHold[]}
 */
export function holdsAround(holds, { from, to }, now) {
  const spans = holds.map((hold) => {
    const ends = [beginningOf(hold, now), endOf(hold, now)]; // a clock may have been set back between them
    return { hold, first: Math.min(...ends), last: Math.max(...ends) };
  });
  const during = spans.filter(({ first, last }) => first < to && last >= from);
  if (during.length > 0 || from > now) return during.map(({ hold }) => hold);
  const later = spans.filter(({ first }) => first >= to).sort((a, b) => a.first - b.first);
  const earlier = spans.filter(({ last }) => last < from).sort((a, b) => b.last - a.last);
  return [
    ...later.slice(0, 1).map(({ hold }) => ({ ...hold, side: "later" })),
    ...earlier.slice(0, 1).map(({ hold }) => ({ ...hold, side: "earlier" })),
  ];
}

/** @type {(question: Question) => Content} */
const subjectOf = ({ lock, slot }) => [slot && ["slot ", plain(slot), " of "], plain(lock.lock)];

/**
 * Answers the question in words, above the holds that were found.
 * @type {(question: Question, found: EndedHold[], may: Permitted) => Content}
 */
export function answer(question, found, may) {
  const { lock, past, period } = question;
  if (!covers(may.read, lock.lock)) {
    return notice("amber", "You may not read ", plain(lock.lock), ", so this page cannot tell who had it.");
  }
  if (period && period.from > Date.parse(past.now)) {
    return notice("amber", `${inOwnZone(period)} is in the future. The leader's clock shows ${date(past.now)}.`);
  }
  const doubts = [unknownName(question), beforeTheRecords(question, found), unplaced(question), unlisted(question)];
  return [
    period ? finding(question, period, found) : el("h2", {}, "Holds of ", subjectOf(question)),
    doubts.map((doubt) => doubt && notice("amber", doubt)),
  ];
}

/** @type {(question: Question, period: Period, found: EndedHold[]) => Content} */
function finding(question, period, found) {
  const n = found.filter((hold) => !hold.side).length;
  const when = period.to - period.from > 1000 ? "for the minute" : "at";
  const utc = offsetAt(period.from) !== 0 && [" ", el("time", {}, `(${inUTC(period).slice(11, -1)} UTC)`)];
  const rest = [subjectOf(question), ` ${n > 1 ? "are" : "is"} on record ${when} `];
  return [
    el("h2", {}, `${n > 0 ? count(n, "hold") : "No hold"} of `, rest, el("time", {}, inOwnZone(period)), utc),
    n === 0 &&
      el("p", {}, "That does not prove that it was free.", found.length > 0 && " The nearest holds are below."),
  ];
}

/** @type {(question: Question) => Content} */
function unknownName({ lock, past, slot }) {
  if (!lock.pool && lock.holders.length + past.history.length === 0) {
    const search = el("a", { href: `#history?${new URLSearchParams({ find: lock.lock })}` }, "search for this text");
    return ["No lock of exactly this name is held or on record. Check its spelling, or ", search, "."];
  }
  if (!slot) return "";
  if (!lock.pool) return "This lock is not a pool now.";
  const { inventory, size } = lock.pool;
  const isNumber = /^\d+$/.test(slot);
  if (inventory && isNumber) return "A number may have passed to another device. A slot's name is exact.";
  const exists = inventory ? inventory.some(({ name }) => name === slot) : isNumber && Number(slot) < size;
  return !exists && ["The pool now has no slot ", el("b", {}, plain(slot)), ". The name must be exact."];
}

/**
 * A full history drops a lock's oldest records first, but keeps its losses apart. So only a record that
 * is no loss shows how far back the others reach.
 * @type {(question: Question, found: EndedHold[]) => Content}
 */
function beforeTheRecords({ lock, past, slot, period }, found) {
  if (!period) return "";
  const now = Date.parse(past.now);
  const ended = past.history.filter((hold) => !isLoss(hold)).at(-1)?.ended;
  /** @param {EndedHold} hold */
  const excludesOthers = (hold) =>
    (hold.mode === "exclusive" || (slot && hold.slots)) &&
    beginningOf(hold, now) <= period.from &&
    endOf(hold, now) >= Math.min(period.to, now);
  if ((ended && Date.parse(ended) < period.from) || found.some(excludesOthers)) return "";
  const reach = ended ? ` reach back only to a release on ${date(ended)}` : " have no release";
  return [
    "The records of ",
    plain(lock.lock),
    `${reach}. If there were earlier holds, a full history or a restore may have dropped them.`,
  ];
}

/** @type {(question: Question) => Content} */
function unplaced({ past, slot, period }) {
  const undated = period ? past.history.filter((hold) => !hold.ended).length : 0;
  const byName = /\D/.test(slot);
  const nameless = byName ? past.history.filter((hold) => hold.slots && !hold.named_slots).length : 0;
  const kinds = [
    undated > 0 && `${count(undated, "record")} without a date`,
    nameless > 0 && `${count(nameless, "record")} whose slots had only numbers`,
  ].filter(Boolean);
  return kinds.length > 0 && `Left out: ${kinds.join(", and ")}.`;
}

/** @type {(question: Question) => Content} */
const unlisted = ({ lock: { unlisted_holders: n = 0 } }) =>
  n > 0 && `Left out: ${count(n, "current holder")}. dlm locks lists all.`;

/** @type {(question: Question) => Content} */
export function whatMayBeMissing({ lock, slot }) {
  const short = lock.pool?.named ? "A hold of the whole pool" : "A hold";
  return [
    `Records can be missing. ${short} that lasts under a second may get none. A full history drops old records, and a `,
    "restore drops all. A holder that lost its lock may have gone on working. Times are by the leader's clock.",
    lock.holders.some((hold) => mayHaveHad(hold, slot) && !hold.began) &&
      " A current hold began earlier than it seems if the cluster has since been without a leader.",
  ];
}
