// The view of a lock: its holders, its queue and its history.

import { asFailure, Failure, get, getLock } from "./api.js";
import { el } from "./dom.js";
import { count, duration } from "./format.js";
import {
  heldSlots,
  holderCount,
  modeOf,
  nextWaiter,
  skippedRun,
  slotNames,
  stateOf,
  waiterCount,
  wishOf,
} from "./holds.js";
import { inventoryCard } from "./inventoryview.js";
import { labelOf, linked, plain, sessionLink, who } from "./links.js";
import { blockedBy, howToUnblock, whyBlocked } from "./obstacles.js";
import { covers } from "./permissions.js";
import { poolButtons, slotCard } from "./poolview.js";
import { revokeAllButton, revokeButton } from "./revoke.js";
import { sizeOf } from "./slots.js";
import { mostBars, timeline, timelineLegend } from "./timeline.js";
import { age, badge, card, empty, facts, footnote, muted, notice, table } from "./widgets.js";

/**
 * Shows holders and waiters even if the cluster cannot give the history.
 * @type {(name: string, asPool: boolean) => Promise<(may: Permitted) => Detail>}
 */
export async function loadLock(name, asPool) {
  const [lock, past] = await Promise.all([
    getLock(name),
    get("history", { readable: true, lock: name, limit: mostBars }).catch(asFailure),
  ]);
  return (may) => (covers(may.read, name) ? lockView(lock, past, may, asPool) : unreadable(lock, may));
}

/** @type {(lock: LockState, may: Permitted) => Detail} */
const unreadable = (lock, may) => ({
  title: plain(lock.lock),
  actions: covers(may.revoke, lock.lock) && revokeAllButton(lock),
  body: notice("amber", "You may not read this lock, so this page cannot tell whether it is in use."),
});

/** @type {(lock: LockState, past: PastHolds | Failure, may: Permitted, asPool: boolean) => Detail} */
function lockView(lock, past, may, asPool) {
  const mayRevoke = covers(may.revoke, lock.lock);
  const mayChange = covers(may.pools, lock.lock);
  const counted = asPool || Boolean(lock.pool ?? lock.permits);
  const history = card(
    "History",
    timelineLegend(),
    past instanceof Failure ? empty(past.message) : timeline(lock, past),
  );
  return {
    title: [plain(lock.lock), " ", badge(kindOf(lock))],
    actions: [mayChange && counted && poolButtons(lock), mayRevoke && lock.holders.length > 1 && revokeAllButton(lock)],
    body: [
      asPool && !lock.pool && notice("", "No pool of this name is defined."),
      lock.pool?.blocked &&
        notice("amber", el("b", {}, "The pool is blocked. "), whyBlocked(lock.pool), " ", howToUnblock),
      cards(lock, history, { mayChange, mayRevoke }),
    ],
  };
}

/**
 * Arranges the cards. Attributes and selectors need the full width.
 * @type {(lock: LockState, history: Content, may: {mayChange: boolean, mayRevoke: boolean}) => Content}
 */
function cards(lock, history, { mayChange, mayRevoke }) {
  const { pool } = lock;
  const held = holders(lock, mayRevoke);
  if (pool?.named) {
    const columns = el("div.columns.reversed", {}, held, history);
    return el("div.stack.named", {}, obstacle(lock), inventoryCard(lock, pool, mayChange), queue(lock), columns);
  }
  return el(
    "div.columns.reversed",
    {},
    el("div.stack", {}, obstacle(lock), pool && slotCard(lock, pool, mayChange), held),
    el("div.stack", {}, queue(lock), history),
  );
}

/** @param {LockState} lock */
function kindOf({ pool, permits }) {
  if (pool) return pool.in_service > 0 ? `pool of ${sizeOf(pool)}` : "paused pool";
  return permits ? "semaphore" : "lock";
}

/** @type {(lock: LockState) => Content} */
function obstacle(lock) {
  if (lock.waiters.length > 0 && lock.pool?.named) {
    const others = "Each waiter claims only slots that it matches. Open a waiter to see what blocks it.";
    return notice(
      "",
      el("b", {}, "The oldest waiter is blocked by "),
      blockedBy(lock),
      waiterCount(lock) > 1 && [el("br"), others],
    );
  }
  if (lock.waiters.length > 0) {
    const behind = waiterCount(lock) - 1;
    return notice(
      "",
      el("b", {}, "The next waiter is blocked by "),
      blockedBy(lock),
      behind > 0 && [
        el("br"),
        `${count(behind, "more client waits", "more clients wait")} behind `,
        who(nextWaiter(lock)),
      ],
    );
  }
  const delay = lock.delay_seconds ?? 0;
  return (
    delay > 0 && notice("amber", `A hold was lost, so a lock-delay prevents grants for another ${duration(delay)}.`)
  );
}

/** @type {(unlisted: number | undefined, noun: string) => Content} */
const remainder = (unlisted = 0, noun) =>
  unlisted > 0 && footnote(`Not shown: ${count(unlisted, `more ${noun}`)}. dlm locks lists all.`);

/** @type {(lock: LockState, mayRevoke: boolean) => Content} */
function holders(lock, mayRevoke) {
  const entries = lock.holders.map((hold) =>
    el(
      "section.entry",
      { "data-key": hold.token },
      el("div.spread", {}, el("h3", {}, who(hold)), mayRevoke && revokeButton(lock, hold)),
      stateOf(hold) && el("p", {}, badge(stateOf(hold), hold.revoked ? "red" : "amber")),
      facts({
        "Held for": [age(hold.age_seconds), muted(leaseOf(hold))],
        Holds: heldSlots(hold) ?? (hold.weight !== undefined && count(hold.weight, "slot")),
        "Dirty at grant": dirtySlots(hold),
        "Skipped runs": skippedRun(hold),
        Value: hold.value ? linked(hold.value) : hold.value_base64 && [hold.value_base64, muted(" (base64)")],
        Token: el("span.id", {}, hold.token),
        Session: sessionLink(hold),
      }),
    ),
  );
  return card(
    "Holders",
    holderCount(lock) > 0 && badge(modeOf(lock), "blue"),
    entries.length > 0 ? entries : empty("Nobody holds it."),
    remainder(lock.unlisted_holders, "holder"),
  );
}

/** @param {Holder} hold */
function dirtySlots({ named_slots: slots }) {
  if (!slots) return "";
  const dirty = slots.filter((slot) => slot.dirty);
  if (dirty.length === 0) return "no";
  return dirty.length === slots.length ? "yes" : slotNames(dirty);
}

/** @param {Holder} hold */
function leaseOf({ kept, revoked, lease_seconds = 0 }) {
  if (kept) return "";
  const left = duration(lease_seconds);
  return revoked ? `, blocks for at most ${left} more` : `, expires in ${left} unless renewed`;
}

/** @type {Column<Waiter & {place: number}>[]} */
const queueColumns = [
  {
    title: "#",
    show: ({ place }) => [
      el("span.unseen", {}, `Waiter ${place}`),
      el("span", { "aria-hidden": "true" }, String(place)),
    ],
    short: true,
  },
  { title: "Client", show: (w) => el("span", { title: `${labelOf(w)} ${w.client ?? ""}` }, who(w)) },
  { title: "Wants", show: wishOf, short: true },
  { title: "Waited", show: (w) => age(w.age_seconds), short: true },
  { title: "Times out in", show: (w) => w.timeout_seconds !== undefined && duration(w.timeout_seconds), short: true },
];

/** @param {LockState} lock */
function queue(lock) {
  if (lock.waiters.length === 0) return card("Queue", "", empty("Nobody waits."));
  const waiters = lock.waiters.map((waiter, i) => ({ ...waiter, place: i + 1 }));
  const columns = waiters.some((w) => w.timeout_seconds) ? queueColumns : queueColumns.slice(0, -1);
  return card(
    "Queue",
    badge(count(waiterCount(lock), "waiter"), "blue"),
    el(
      "div.queue",
      {},
      table(columns, waiters, (w) => w.session),
    ),
    remainder(lock.unlisted_waiters, "waiter"),
  );
}
