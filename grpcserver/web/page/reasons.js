// The reasons for which slots are disabled. A slot is in service when it has none.

import { groupedBy } from "./arrange.js";
import { plain } from "./links.js";
import { commaList, muted } from "./widgets.js";

const mostReasons = 3;

/**
 * The oldest is first. A record that lists none is its own only reason.
 * @type {(record?: DisabledSlot) => Reason[]}
 */
export const reasonsOf = (record) => (record ? (record.reasons ?? [record]) : []);

/**
 * The empty text is a reason too.
 * @param {DisabledSlot} [record]
 */
export const textsOf = (record) => reasonsOf(record).map(({ why = "" }) => why);

/** @param {Reason} reason */
export const authorOf = ({ by, by_client }) => [by_client, by].filter(Boolean).join(": ");

/**
 * Lists each slot under each of its reasons, the commonest reason first.
 * @type {<T extends {disabled?: DisabledSlot}>(slots: T[], keyOf?: (reason: Reason) => string) =>
 *   {why: string, first: Reason, slots: T[]}[]}
 */
export function byReason(slots, keyOf = ({ why = "" }) => why) {
  const pairs = slots.flatMap((slot) => reasonsOf(slot.disabled).map((reason) => ({ reason, slot })));
  return groupedBy(pairs, ({ reason }) => keyOf(reason)).map(([, group]) => ({
    why: group[0].reason.why ?? "",
    first: group[0].reason,
    slots: group.map(({ slot }) => slot),
  }));
}

/** @param {string} why */
const inList = (why) => (why ? plain(why) : "none given");

/**
 * Lists the commonest reasons, with the number of slots that have each.
 * @type {(records: DisabledSlot[]) => Content}
 */
export function commonReasons(records) {
  const groups = byReason(records.map((disabled) => ({ disabled })));
  const several = groups.length > 1;
  const items = groups
    .slice(0, mostReasons)
    .map(({ why, slots }) => [inList(why), several && muted(` (${slots.length})`)]);
  return [several ? "Reasons: " : "Reason: ", commaList(items, groups.length)];
}

/**
 * Lists the reasons that the server gives to a waiter.
 * @type {(texts?: string[], more?: boolean) => Content}
 */
export const reasonsForWaiter = (texts = [], more = false) =>
  texts.length > 0 && [
    texts.length > 1 ? ". Reasons: " : ". Reason: ",
    commaList(texts.map(inList)),
    more && " and others",
  ];
