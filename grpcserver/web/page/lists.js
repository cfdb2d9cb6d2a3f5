// What each list loads, and its columns.

import { asFailure, Failure, get } from "./api.js";
import { el } from "./dom.js";
import { fleetLink, healthOf, workerBadges } from "./fleets.js";
import { duration } from "./format.js";
import { foundPoolLink, foundSlots } from "./foundslots.js";
import { byName, downloadOf, memberName, problemOf, roleOf, silenceOf } from "./health.js";
import { history, losses } from "./history.js";
import { heldBy, longestWait, modeOf, nextWaiter, waiterCount } from "./holds.js";
import { labelOf, linked, lockLink, plain, principal, who } from "./links.js";
import { blockedBy } from "./obstacles.js";
import { addressOf } from "./route.js";
import { freeSlots, sizeOf, slotMeter, usageOf } from "./slots.js";
import { age, badge, card, commaList, empty, muted, table } from "./widgets.js";

/** @type {Column<{lock: string, pool?: Pool}>} */
const lockColumn = { title: "Lock", show: (l) => lockLink(l.lock, l.pool), order: (l) => l.lock };

/**
 * Names the waiters that a search has found, with their places, or else the next one.
 * @type {(lock: LockState) => Content}
 */
function namedWaiters(lock) {
  const next = nextWaiter(lock);
  const queue = [next, ...lock.waiters.filter((waiter) => waiter !== next)];
  const found = queue.filter((waiter) => waiter.found);
  if (found.length === 0) return [muted(lock.pool?.named ? "oldest: " : "next: "), who(next)];
  const named = found.slice(0, 3).map((waiter) => [who(waiter), muted(` is number ${queue.indexOf(waiter) + 1}`)]);
  return commaList(named, found.length);
}

/** @type {Column<LockState>} */
const waitersColumn = {
  title: "Waiters",
  show: (l) => l.waiters.length > 0 && [badge(`${waiterCount(l)}${l.more ? "+" : ""}`, "blue"), " ", namedWaiters(l)],
  order: waiterCount,
};

/** @type {<T>(title: string, order: (item: T) => number, format?: (n: number) => Content) => Column<T>} */
const figure = (title, order, format = String) => ({
  title,
  order,
  show: (item) => order(item) > 0 && format(order(item)),
  short: true,
});

/** @type {<T>(column: Column<T>) => Column<T>} */
const optional = (column) => ({ ...column, optional: true });

const rowsElsewhere = 20;

/**
 * Searches another list. Its failure does not hide the locks.
 * @type {<T>(list: List<T>, find: string) => Promise<Rows<T> | Failure>}
 */
const searchAlso = (list, find) => list.load({ find, limit: rowsElsewhere, waiters: false }).catch(asFailure);

/** @type {<T>(title: string, list: List<T>, find: string, rows: Rows<T> | Failure) => Content} */
function foundCard(title, list, find, rows) {
  if (rows instanceof Failure) return card(title, "", empty(`The search has failed: ${rows.message}`));
  const href = `#${list.title.toLowerCase()}?${new URLSearchParams({ find })}`;
  const more = rows.more && el("a", { href }, "Show more");
  return rows.items.length > 0 && card(title, more, table(list.columns, rows.items, list.key));
}

/**
 * Adds pools, slots and past holds to the main search, because the list has only locks that are in use.
 * @type {(find: string) => Promise<() => Content>}
 */
async function searchElsewhere(find) {
  const [named, past] = await Promise.all([searchAlso(pools, find), searchAlso(history, find)]);
  return () => [
    !(named instanceof Failure) && named.elsewhere?.(),
    foundCard("Pools", pools, find, named),
    foundCard("Past holds", history, find, past),
  ];
}

/** @type {List<LockState>} */
const locks = {
  title: "Locks",
  hint: "Search jobs, locks, pools and slots",
  empty: "No locks are held.",
  async load({ find, limit, waiters }) {
    const parties = find ? 0 : 2; // a search must see every holder and waiter
    const [page, elsewhere] = await Promise.all([
      get("locks", { readable: true, find, limit, waiters: Number(waiters), parties }),
      find && !waiters ? searchElsewhere(find) : undefined,
    ]);
    return { items: page.locks, more: Boolean(page.next), elsewhere };
  },
  key: (l) => l.lock,
  name: (l) => l.lock,
  warn: (l) => l.holders.some((h) => h.revoked),
  columns: [
    lockColumn,
    { title: "Held by", show: heldBy, order: (l) => l.holders.map(labelOf).join() },
    figure("Held for", (l) => (l.holders.find((h) => h.found) ?? l.holders.at(0))?.age_seconds ?? 0, age),
    { title: "Mode", show: modeOf, order: modeOf, short: true },
    waitersColumn,
  ],
};

/** @type {List<LockState>} */
const waits = {
  ...locks,
  title: "Waits",
  hint: "Search waits by the start of a name",
  empty: "Nobody waits.",
  async load({ find, limit }) {
    const { contended, counts, partial } = await get("overview", { prefix: find, limit });
    return { items: contended, more: contended.length < counts.contended, partial };
  },
  columns: [
    lockColumn,
    figure("Longest wait", longestWait, age),
    { title: "Blocked by", show: (l) => blockedBy(l) },
    waitersColumn,
  ],
};

/** @type {List<Pool>} */
const pools = {
  title: "Pools",
  hint: "Search pools, slots and attributes",
  empty: "No pools are defined.",
  async load({ find, limit }) {
    const page = await get("pools", { find, limit });
    const slots = () => page.pools.map((pool) => foundSlots(pool, find));
    return {
      items: page.pools,
      more: Boolean(page.next),
      elsewhere: find && page.pools.length > 0 ? slots : undefined,
    };
  },
  key: (p) => p.pool,
  name: (p) => p.pool,
  warn: (p) => Boolean(p.blocked),
  columns: [
    { title: "Pool", show: foundPoolLink, order: (p) => p.pool },
    { title: "Slots", show: (p) => [slotMeter(p), muted(usageOf(p))] },
    { title: "Size", show: (p) => String(sizeOf(p)), order: sizeOf, short: true },
    { title: "Free", show: (p) => String(freeSlots(p)), order: freeSlots, short: true },
    figure(
      "Waiters",
      (p) => p.waiters,
      (n) => badge(String(n), "blue"),
    ),
  ],
};

/** @type {List<Fleet>} */
const fleets = {
  title: "Fleets",
  hint: "Search fleets by the start of a name",
  empty: "No fleets are running.",
  async load({ find, limit }) {
    const page = await get("fleets", { prefix: find, limit });
    return { items: page.fleets, more: Boolean(page.next) };
  },
  key: (f) => f.fleet,
  name: (f) => f.fleet,
  warn: (f) => Boolean(f.sick),
  columns: [
    { title: "Fleet", show: (f) => fleetLink(f.fleet), order: (f) => f.fleet },
    { title: "Health", show: healthOf, order: (f) => f.unhealthy },
    { title: "Workers", show: workerBadges },
  ],
};

/** @type {List<Session>} */
const sessions = {
  title: "Sessions",
  hint: "Search sessions by label, name or ID",
  empty: "No sessions to show.",
  async load({ find, limit }) {
    const page = await get("sessions", { readable: true, find, limit });
    return { items: page.sessions, more: Boolean(page.next), partial: page.partial };
  },
  key: (s) => s.session,
  warn: (s) => s.revoked,
  columns: [
    {
      title: "Session",
      show: (s) => el("a.open.id", { href: addressOf("session", s.session) }, s.session),
      order: (s) => s.session,
      short: true,
    },
    {
      title: "Client",
      show: (s) => [linked(labelOf(s)), principal(s), s.revoked && [" ", badge("revoked", "red")]],
      order: labelOf,
    },
    figure("Holds", (s) => s.holds),
    figure(
      "Waits",
      (s) => s.waits,
      (n) => badge(String(n), "blue"),
    ),
    optional(figure("Age", (s) => s.age_seconds, age)),
    optional(figure("Expires in", (s) => s.lease_seconds, duration)),
  ],
};

/** @type {List<Member>} */
const members = {
  title: "Members",
  empty: "",
  load: async () => ({ items: byName((await get("members")).members), more: false }),
  key: (m) => m.member,
  warn: (m) => problemOf(m) !== "",
  columns: [
    { title: "Member", show: (m) => el("b", {}, plain(memberName(m))), order: memberName },
    { title: "Address", show: (m) => m.address },
    { title: "Role", show: roleOf, order: roleOf },
    {
      title: "Health",
      show: (m) => badge(problemOf(m) || "healthy", problemOf(m) ? "red" : "green"),
      order: problemOf,
    },
    optional({ title: "No contact", show: silenceOf, short: true }),
    optional({ title: "Download", show: downloadOf }),
    { title: "Version", show: (m) => m.version },
    { title: "ID", show: (m) => el("span.id", {}, m.member), short: true },
  ],
};

/** @type {List<unknown>} The overview ends with the locks. */
export const overviewList = { ...locks, title: "Overview", hint: undefined };

/** @type {Map<string, List<unknown>>} By address, in the order of the tabs. */
export const lists = new Map(
  Object.entries({ overview: overviewList, waits, locks, pools, fleets, sessions, history, losses, members }),
);
