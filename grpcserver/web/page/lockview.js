// The view of a lock: its holders, its queue and its history.

import { asFailure, Failure, getLock } from "./api.js";
import { el } from "./dom.js";
import { count, date, duration } from "./format.js";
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
import { selectionOf } from "./inventory.js";
import { inventoryCard } from "./inventoryview.js";
import { labelOf, linked, plain, sessionLink, who } from "./links.js";
import { blockedBy, howToUnblock, whyBlocked } from "./obstacles.js";
import { covers } from "./permissions.js";
import { poolButtons, slotCard } from "./poolview.js";
import { largestPage, readNewest } from "./records.js";
import { revokeAllButton, revokeButton, revokeShownButton } from "./revoke.js";
import { howToEndShortage, shortageLines } from "./shortages.js";
import { sizeOf } from "./slots.js";
import { historyCard, mostBars } from "./timeline.js";
import { age, badge, card, empty, facts, footnote, muted, notice, table } from "./widgets.js";

/** A named pool's table has every holder. Its filter chooses those that are described in full. */
const mostNamedHolders = 20;

/** @typedef {import("./inventory.js").Selection} Selection */
/** @typedef {{may: Permitted, asPool: boolean, params: URLSearchParams, now: number}} Context */

/**
 * Shows holders and waiters even if the cluster cannot give the history.
 * @type {(name: string) => () => Promise<(may: Permitted, route: import("./route.js").DetailRoute) => Detail>}
 */
export function lockLoader(name) {
  /** @type {PastHolds | undefined} */
  let known;
  return async () => {
    const lock = await getLock(name);
    const now = Date.now();
    const wanted = lock.pool?.named ? largestPage : mostBars; // a filter may leave few of them
    const past = await readNewest({ lock: name }, known, wanted, ({ history }) => history.length >= wanted).catch(
      asFailure,
    );
    if (!(past instanceof Failure)) known = past;
    return (may, { kind, params }) =>
      covers(may.read, name)
        ? lockView(lock, past, { may, asPool: kind === "pool", params, now })
        : unreadable(lock, may);
  };
}

/** @type {(lock: LockState, may: Permitted) => Detail} */
const unreadable = (lock, may) => ({
  title: plain(lock.lock),
  actions: covers(may.revoke, lock.lock) && revokeAllButton(lock),
  body: notice("amber", "You may not read this lock, so this page cannot tell whether it is in use."),
});

/** @type {(lock: LockState, past: PastHolds | Failure, context: Context) => Detail} */
function lockView(lock, past, context) {
  const { may, asPool } = context;
  const mayRevoke = covers(may.revoke, lock.lock);
  const mayChange = covers(may.pools, lock.lock);
  const counted = asPool || Boolean(lock.pool ?? lock.permits);
  const selection = lock.pool?.named ? selectionOf(lock, lock.pool, context.params) : undefined;
  const filtered = selection?.filtered ? selection : undefined;
  const history = historyCard(lock, past, filtered?.shown);
  const revoke = filtered
    ? revokeShownButton(lock, holdersOf(lock, filtered))
    : lock.holders.length > 1 && revokeAllButton(lock);
  return {
    title: [plain(lock.lock), " ", badge(kindOf(lock))],
    actions: [mayChange && counted && poolButtons(lock), mayRevoke && revoke],
    body: [
      asPool && !lock.pool && notice("", "No pool of this name is defined."),
      lock.pool?.blocked && blockedNotice(lock.pool),
      lock.pool && selection
        ? namedCards(lock, lock.pool, selection, history, context)
        : cards(lock, history, { mayChange, mayRevoke }),
    ],
  };
}

/** @param {Pool} pool */
function blockedNotice(pool) {
  if (!pool.named) return notice("amber", el("b", {}, "The pool is blocked. "), whyBlocked(pool), " ", howToUnblock);
  const title = el("b", {}, "The pool is blocked by matching slots that are out of service. ");
  return notice(
    "amber",
    title,
    howToEndShortage,
    shortageLines(pool).map((line) => [el("br"), line]),
  );
}

/** @type {(lock: LockState, history: Content, may: {mayChange: boolean, mayRevoke: boolean}) => Content} */
function cards(lock, history, { mayChange, mayRevoke }) {
  return el(
    "div.columns.reversed",
    {},
    el("div.stack", {}, obstacle(lock), lock.pool && slotCard(lock, lock.pool, mayChange), holders(lock, mayRevoke)),
    el("div.stack", {}, queue(lock), history),
  );
}

/** @type {(lock: LockState, selection: Selection) => Holder[]} */
function holdersOf(lock, { shown }) {
  const ofShown = new Set(shown.map((row) => row.holder));
  return lock.holders.filter((hold) => ofShown.has(hold));
}

/**
 * Attributes and selectors need the full width. The table may be long, so buttons lead past it.
 * @type {(lock: LockState, pool: Pool, selection: Selection, history: Content, context: Context) => Content}
 */
function namedCards(lock, pool, selection, history, { may, params, now }) {
  const revocable = covers(may.revoke, lock.lock);
  const view = { lock, pool, selection, params, now, revocable, editable: covers(may.pools, lock.lock) };
  const jumps = [jumpTo("Queue", waiterCount(lock)), jumpTo("Holders", holderCount(lock)), jumpTo("History", 0)];
  const holds = pool.exclusive ? lock.holders : holdersOf(lock, selection).slice(0, mostNamedHolders);
  const inShortage = lock.waiters.length > 0 && nextWaiter(lock).blocked_by?.obstacles.at(0)?.shortage;
  return el(
    "div.stack.named",
    {},
    !inShortage && obstacle(lock),
    inventoryCard(view, el("div.buttons", {}, jumps)),
    queue(lock),
    el("div.columns.reversed", {}, holders(lock, revocable, holds), history),
  );
}

/** @type {(title: string, n: number) => Content} */
function jumpTo(title, n) {
  const onclick = () => {
    const target = document.querySelector(`#parts .card[data-key="${title}"]`);
    target?.querySelector("a")?.focus({ preventScroll: true }); // so that Tab goes on from there
    target?.scrollIntoView();
  };
  return el("button.plain", { onclick }, title, n > 0 && [" ", badge(n.toLocaleString())]);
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

/** @type {(lock: LockState, mayRevoke: boolean, holds?: Holder[]) => Content} */
function holders(lock, mayRevoke, holds = lock.holders) {
  const others = lock.holders.length - holds.length;
  const entries = holds.map((hold) =>
    el(
      "section.entry",
      { "data-key": hold.token },
      el("div.spread", {}, el("h3", {}, who(hold)), mayRevoke && revokeButton(lock, hold)),
      stateOf(hold) && el("p", {}, badge(stateOf(hold), hold.revoked ? "red" : "amber")),
      facts({
        Since: hold.began && date(hold.began),
        "Held for": [age(hold.age_seconds, hold.began), muted(leaseOf(hold))],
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
    lock.holders.length > 0 ? entries : empty("Nobody holds it."),
    others > 0 && footnote(`Not shown: ${count(others, "more holder")}. The slots' filter chooses the holders too.`),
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
