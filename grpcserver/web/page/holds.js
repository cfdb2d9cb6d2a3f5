// Holds and waits in words.

import { el } from "./dom.js";
import { count, duration, slotList } from "./format.js";
import { who } from "./links.js";
import { commaList, muted } from "./widgets.js";

export const whatIsRecorded =
  "The cluster records losses, holds of a second or more, and those of dlm lock, of named slots or with a minimum hold time.";

/** @param {LockState} lock */
export const holderCount = (lock) => lock.holders.length + (lock.unlisted_holders ?? 0);

/** @param {LockState} lock */
export const waiterCount = (lock) => lock.waiters.length + (lock.unlisted_waiters ?? 0);

/** @param {LockState} lock */
export const longestWait = (lock) => lock.waiters.reduce((most, w) => Math.max(most, w.age_seconds), 0);

/** @param {LockState} lock which has a waiter */
export const nextWaiter = (lock) => lock.waiters.find((w) => w.upgrade) ?? lock.waiters[0];

/**
 * Without a recorded date, the result may be too late: an age leaves out the time without a leader.
 * @type {(hold: Holder, now: number) => number}
 */
export const grantOf = ({ began, age_seconds }, now) => (began ? Date.parse(began) : now - 1000 * age_seconds);

/**
 * Describes a hold whose token is no longer valid. It returns "" for any other.
 * @param {Holder} hold
 */
export function stateOf(hold) {
  if (hold.revoked) return "revoked, not yet acknowledged";
  if (!hold.kept) return "";
  const exit = hold.exit_status === undefined ? "" : ` with exit status ${hold.exit_status}`;
  return `${hold.expired ? "expired" : "finished"}${exit}, kept for another ${duration(hold.lease_seconds ?? 0)}`;
}

/**
 * Is false for an expiry after exit status 0, which is one way for --at-least of release 0.4 to end.
 * @param {EndedHold} hold
 */
export function failed(hold) {
  if (hold.given_up) return true;
  if (hold.reason === "session_expired") return hold.exit_status !== 0;
  return Boolean(hold.exit_status) || hold.reason === "hold_limit" || hold.reason.endsWith("_revoked");
}

/** @param {EndedHold} hold */
export const isLoss = ({ reason }) => !["released", "handed_over", "mode_changed", "session_closed"].includes(reason);

/** @param {LockState} lock */
export function modeOf(lock) {
  const mode = lock.holders.at(0)?.mode ?? "";
  return lock.permits && mode !== "exclusive" ? `${lock.taken ?? 0} of ${lock.permits}` : mode;
}

/** @param {Waiter} waiter */
export function wishOf({ upgrade, weight, mode, slots_below, selector, together }) {
  if (upgrade) return "upgrade";
  const wish = weight ? count(weight, "slot") : mode;
  if (selector) return `${wish} with ${selector}`;
  const range = slots_below ? ` below ${slots_below}` : "";
  return wish + range + (together ? `, one of ${together} locks` : "");
}

const mostNames = 20;

/** @type {(slots: NamedSlot[]) => Content} */
export function slotNames(slots) {
  const names = slots.slice(0, mostNames).map(({ name }) => el("bdi.slot-name", {}, name));
  return commaList(names, slots.length);
}

/**
 * Lists a hold's slots, by name if they have one. It returns undefined without slots.
 * @type {(hold: Holder | EndedHold) => Content}
 */
export function heldSlots({ slots, named_slots: named }) {
  if (named) return [named.length === 1 ? "slot " : "slots ", slotNames(named)];
  return slots && slotList(slots);
}

/** @type {(lock: LockState) => Content} */
export function heldBy(lock) {
  if (lock.holders.length === 0) {
    return muted(lock.delay_seconds ? `nobody (lock-delay ends in ${duration(lock.delay_seconds)})` : "nobody");
  }
  const named = lock.holders.filter((hold) => hold.found);
  return commaList((named.length > 0 ? named : lock.holders).slice(0, 2).map(holderName), holderCount(lock));
}

/** @type {(hold: Holder) => Content} */
export const holderName = (hold) => [who(hold), stateOf(hold) && muted(` (${stateOf(hold)})`)];

/**
 * Returns "" if no try has failed during the hold.
 * @param {Holder} hold
 */
export const skippedRun = ({ failed_try_seconds: seconds }) =>
  seconds === undefined ? "" : `A try failed during this hold, ${duration(seconds)} ago`;
