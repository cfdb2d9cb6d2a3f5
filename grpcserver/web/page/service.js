// Takes slots out of service and returns them, by adding and removing reasons. A request names its
// reason, so it leaves alone those that the user has not seen, and it is safe to repeat.

import { asFailure, Failure, getPool, hasFeature, post } from "./api.js";
import { checkedSlots, checklist } from "./checklist.js";
import { el } from "./dom.js";
import { count, date } from "./format.js";
import { plain } from "./links.js";
import { authorOf, byReason, textsOf } from "./reasons.js";

/** @typedef {{number: number, name: string, disabled?: DisabledSlot}} Target */
/** @typedef {{why: string, slots: Target[]}} Removal */

export const keepsSeveralReasons = () => hasFeature("slot_reasons");

/** @param {Target[]} slots */
export const subjectOf = (slots) => (slots.length === 1 ? slots[0].name : count(slots.length, "slot"));

/** @type {(slots: Target[], state: string) => string} */
const statement = (slots, state) =>
  slots.length > 0 ? `${subjectOf(slots)} ${slots.length === 1 ? "is" : "are"} ${state}. ` : "";

/** @param {Target[]} slots */
const namesOf = (slots) => slots.map(({ name }) => name).join(", ");

/**
 * Reads the reasons that slots have now.
 * @type {(lock: LockState) => Promise<(slot: Target) => string[]>}
 */
async function readReasons(lock) {
  const pool = await getPool(lock.lock);
  const numbers = new Map(pool?.inventory?.map(({ name, number }) => [name, number]));
  const records = new Map(pool?.disabled.map((record) => [record.slot, record]));
  return ({ name, number }) => textsOf(records.get(numbers.get(name) ?? number));
}

/**
 * Adds or removes one reason. Until a cluster keeps several, a request would replace or remove any
 * other, so the slots that have one are skipped.
 * @param {LockState} lock
 * @param {"disable" | "enable"} verb
 * @param {Removal} change has one slot unless the pool is named
 * @param {string} by
 */
async function send(lock, verb, { why, slots }, by) {
  const reasons = keepsSeveralReasons() ? undefined : await readReasons(lock);
  const skipped = slots.filter((slot) => reasons?.(slot).some((other) => other !== why));
  const sent = slots.filter((slot) => !skipped.includes(slot));
  if (sent.length === 0) return { sent, skipped, rejected: 0 };
  // A number could pass to another device while the user decides.
  const which = lock.pool?.named ? { names: sent.map(({ name }) => name) } : { slot: sent[0].number };
  const body = { ...which, by, why: reasons && verb === "enable" ? undefined : why };
  const { rejected_waiters: rejected = 0 } = await post(`pools/${verb}`, lock.lock, body);
  return { sent, skipped, rejected };
}

/** @param {number} n */
export const rejections = (n) => (n > 0 ? `${count(n, "waiter was", "waiters were")} rejected. ` : "");

/** @type {(lock: LockState, slots: Target[], values: Record<string, string>, note?: string) => Promise<Outcome>} */
export async function addReason(lock, slots, { why, by }, note = "") {
  const { sent, skipped, rejected } = await send(lock, "disable", { why, slots }, by);
  const kept =
    skipped.length > 0
      ? `These keep another reason instead of yours, because the cluster's upgrade is unfinished: ${namesOf(skipped)}.`
      : "";
  return { message: statement(sent, "disabled") + rejections(rejected) + kept + note, lasting: Boolean(kept + note) };
}

/** @type {(lock: LockState, removals: Removal[], by: string) => Promise<Outcome>} */
export async function removeReasons(lock, removals, by) {
  if (removals.length === 0) throw new Failure("Choose at least one reason.", 400);
  let rejected = 0;
  for (const [done, removal] of removals.entries()) {
    try {
      rejected += (await send(lock, "enable", removal, by)).rejected;
    } catch (error) {
      const { message, status } = asFailure(error);
      throw done > 0
        ? new Failure(`Only ${done} of ${removals.length} reasons were removed. ${message}`, status)
        : error;
    }
  }
  const reasons = await readReasons(lock).catch(() => undefined);
  if (!reasons) return { message: "The request has succeeded, but the slots' new state is unknown.", lasting: true };
  const slots = [...new Set(removals.flatMap((removal) => removal.slots))];
  const left = slots.filter((slot) => reasons(slot).length > 0);
  const enabled = slots.filter((slot) => !left.includes(slot));
  const rest = left.length > 0 ? `Still disabled for another reason: ${namesOf(left)}.` : "";
  return { message: statement(enabled, "enabled") + rejections(rejected) + rest, lasting: left.length > 0 };
}

/**
 * Identifies a drain by its text. Without one, slots belong together only if one change has disabled them.
 * @param {Reason} reason
 */
const drainOf = (reason) => reason.why || `\n${reason.since} ${authorOf(reason)}`;

/** @type {(reason: Reason) => Content} */
function titleOf(reason) {
  if (reason.why) return plain(reason.why);
  return [
    "No reason given",
    authorOf(reason) && [" by ", plain(authorOf(reason))],
    reason.since && ` on ${date(reason.since)}`,
  ];
}

/**
 * Offers the reasons of disabled slots. If there are several, none is chosen at first, so that the end
 * of a drain does not return a broken device too.
 * @template {Target} T
 * @param {T[]} slots
 */
export function reasonChoices(slots) {
  const groups = byReason(slots, drainOf).map((group) => ({ ...group, title: titleOf(group.first) }));
  const several = groups.length > 1;
  const asks = several || slots.length > 1;
  const intro = several
    ? "Choose the reasons to remove. A slot returns to service when it has none."
    : "All were disabled for one reason:";
  /** @param {Record<string, string>} values */
  const chosenIn = (values) => (asks ? checkedSlots(groups, values) : [slots]);
  /** @type {(values: Record<string, string>) => {why: string, slots: T[]}[]} */
  const removals = (values) => {
    const chosen = chosenIn(values);
    return groups.map(({ why }, i) => ({ why, slots: chosen[i] })).filter((removal) => removal.slots.length > 0);
  };
  return {
    choices: asks && [el("p", {}, intro), checklist(groups, !several)],
    onlyReason: () => !asks && groups[0].why && el("p", {}, "It was disabled for this reason: ", plain(groups[0].why)),
    removals,
    /** Lists the slots that lose all their reasons. @param {Record<string, string>} values */
    freed(values) {
      const chosen = chosenIn(values).map((members) => new Set(members));
      const staying = new Set(groups.flatMap((group, i) => group.slots.filter((slot) => !chosen[i].has(slot))));
      return slots.filter((slot) => !staying.has(slot));
    },
  };
}
