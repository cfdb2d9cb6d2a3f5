// The server's explanation of a wait, in words. The page decides nothing about who blocks whom.

import { el } from "./dom.js";
import { count, duration } from "./format.js";
import { holderName, nextWaiter, wishOf } from "./holds.js";
import { plain, who } from "./links.js";
import { reasonsForWaiter } from "./reasons.js";
import { addressOf } from "./route.js";
import { disabledMatches, wantedSlots } from "./shortages.js";
import { commaList, muted } from "./widgets.js";

/** @type {(parts: Content[], separator: string) => Content} */
const joined = (parts, separator) => parts.filter(Boolean).map((part, i) => [i > 0 && separator, part]);

/** @type {(lock: LockState, waiter?: Waiter) => Content} */
export function blockedBy(lock, waiter = nextWaiter(lock)) {
  if (!waiter.blocked_by) return muted("a cause that the server has not reported");
  const { obstacles, hidden, truncated } = waiter.blocked_by;
  const known = obstacles.map((o) => (o.lock === lock.lock ? causes(o, lock.pool) : otherLock(o, waiter)));
  const unknown = [
    hidden && "possibly a lock that you may not read",
    truncated && "possibly more than the server has examined",
  ];
  return joined([...known, ...unknown], "; ");
}

/** @type {(obstacle: Obstacle, waiter: Waiter) => Content} */
function otherLock(obstacle, waiter) {
  const link = el("a", { href: addressOf("lock", obstacle.lock) }, el("b", {}, plain(obstacle.lock)));
  return ["another lock that ", who(waiter), " needs: ", link, ", which is blocked by ", causes(obstacle)];
}

/** @type {(obstacle: Obstacle, pool?: Pool) => Content} */
function causes(obstacle, pool) {
  const { behind, holders, unlisted_holders = 0, delay_seconds = 0 } = obstacle;
  const { missing_slots = 0, missing_slots_ahead = 0 } = obstacle;
  const lack = missing_slots_ahead > 0 && `, ${missing_slots_ahead} more than are in service`;
  const parts = [
    behind && [
      pool?.named && "the claim of ",
      "the earlier waiter ",
      who(behind),
      muted(" (wants ", plain(wishOf(behind)), lack, ")"),
    ],
    holders.length > 0 && commaList(holders.map(holderName), holders.length + unlisted_holders),
    delay_seconds > 0 && `a lock-delay after a lost hold, for another ${duration(delay_seconds)}`,
    missing_slots > 0 &&
      (obstacle.shortage
        ? tooFewMatches(obstacle, obstacle.shortage)
        : [tooFewSlots(missing_slots, pool), reasonsForWaiter(obstacle.disabled_reasons, obstacle.more_reasons)]),
  ];
  return joined(parts, ", and by ");
}

/** @type {(obstacle: Obstacle, shortage: Shortage) => Content} */
const tooFewMatches = ({ lock, missing_slots = 0 }, shortage) => [
  `matching slots that are out of service: it needs ${count(missing_slots, "more slot")}`,
  wantedSlots(lock, shortage),
  muted(" (disabled: ", disabledMatches(shortage), ")"),
  reasonsForWaiter(shortage.reasons, shortage.more_reasons),
];

/** @type {(missing: number, pool?: Pool) => string} */
function tooFewSlots(missing, pool) {
  if (pool?.in_service === 0) return "the paused pool, which has no slot in service";
  const slots = pool?.named ? "matching slots" : "slots";
  return `${slots} that are out of service: it needs ${count(missing, "more slot")}`;
}

/** @param {Pool} pool which is blocked, and has no names */
export const whyBlocked = ({ missing_slots = 0, disabled_reasons, more_reasons }) => [
  `The next waiter needs ${count(missing_slots, "more slot")} in service. Nobody passes it, so the free slots stay idle`,
  reasonsForWaiter(disabled_reasons, more_reasons),
  ".",
];

export const howToUnblock =
  "Enable or add slots, or stop that waiter. Before you enable a slot, check why it was disabled.";
