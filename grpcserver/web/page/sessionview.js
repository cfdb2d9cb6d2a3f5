// The view of a session: what it waits for, and what it holds.

import { asFailure, Failure, get } from "./api.js";
import { el } from "./dom.js";
import { count, duration } from "./format.js";
import { history } from "./history.js";
import { heldSlots, stateOf, waiterCount, whatIsRecorded, wishOf } from "./holds.js";
import { labelOf, linked, lockLink, plain } from "./links.js";
import { blockedBy } from "./obstacles.js";
import { covers, coversAll } from "./permissions.js";
import { revokeButton, revokeSessionButton } from "./revoke.js";
import { age, badge, card, empty, facts, muted, notice, table } from "./widgets.js";

const mostPastHolds = 50;

/** @type {(id: string) => Promise<(may: Permitted) => Detail>} */
export async function loadSession(id) {
  if (!/^[1-9]\d{0,18}$/.test(id)) {
    return () => ({ title: plain(id), actions: "", body: notice("amber", "This is not a session ID.") });
  }
  const [locks, past] = await Promise.all([
    get(`sessions/${id}/locks`),
    get("history", { readable: true, session: id, limit: mostPastHolds }).catch(asFailure),
  ]);
  return (may) => sessionView(id, locks, past, may);
}

/** @type {(id: string, locks: SessionLocks, past: PastHolds | Failure, may: Permitted) => Detail} */
function sessionView(id, locks, past, may) {
  const { session, holds, waits } = locks;
  const complete = coversAll(may.read);
  const known = session ?? holds.at(0)?.own;
  const recorded = past instanceof Failure ? undefined : past.history.at(0);
  /** @type {Client} */
  const client = known ?? recorded ?? { session: id };
  const revocable = coversAll(may.revoke) && (known || !complete);
  const uses = el(
    "div.stack",
    {},
    card("Waits for", "", waits.length > 0 ? waits.map(waitEntry) : empty("Nothing.")),
    card("Holds", "", holds.length > 0 ? holds.map((hold) => holdEntry(hold, may)) : empty("Nothing.")),
  );
  return {
    title: [linked(labelOf(client)), " ", client.label && badge("session")],
    actions: revocable && revokeSessionButton(client, locks, complete),
    body: [
      session?.revoked && notice("red", "The session is revoked. It blocks its locks until it closes or expires."),
      !session &&
        complete &&
        notice("", (known ?? recorded) ? "The session has ended." : "The session has ended, or never existed."),
      !complete &&
        notice(
          "",
          known
            ? "You see only the locks that you may read."
            : "No lock that you may read is held or awaited by such a session.",
        ),
      (locks.more || locks.partial) && notice("amber", "There are too many locks to show them all."),
      known && el("div.columns", {}, uses, about(client, session)),
      pastHolds(id, past),
    ],
  };
}

/** @type {(id: string, past: PastHolds | Failure) => Content} */
function pastHolds(id, past) {
  const title = "Past holds";
  if (past instanceof Failure) return card(title, "", empty(past.message));
  if (past.history.length === 0) return card(title, "", empty(`None is on record. ${whatIsRecorded}`));
  const columns = history.columns.filter((column) => column.title !== "Held by");
  const more = past.next && el("a", { href: `#history?find=${id}` }, "Show more");
  return card(title, more, table(columns, past.history, history.key));
}

/** @type {(client: Client, session?: Session) => Content} */
function about(client, session) {
  const lease = session?.ttl_seconds ? session : undefined;
  return card(
    "Session",
    "",
    el(
      "div.entry",
      {},
      facts({
        ID: el("span.id", {}, client.session),
        Principal: client.client && plain(client.client),
        Locks: session && `${session.holds} held, ${session.waits} awaited`,
        Age: lease && age(lease.age_seconds),
        TTL: lease && duration(lease.ttl_seconds),
        "Expires in": lease && duration(lease.lease_seconds),
      }),
    ),
  );
}

/** @param {SessionLocks["waits"][number]} wait */
function waitEntry({ lock, own, position }) {
  const place = position
    ? `number ${position} of ${waiterCount(lock)} ${lock.pool?.named ? "by arrival" : "in the queue"}`
    : count(waiterCount(lock), "waiter");
  return el(
    "div.entry",
    { "data-key": lock.lock },
    el("p", {}, lockLink(lock.lock, lock.pool), " ", badge(place, "blue")),
    facts({
      "Blocked by": blockedBy(lock, own),
      Waited: [
        age(own.age_seconds),
        own.timeout_seconds !== undefined && muted(`, times out in ${duration(own.timeout_seconds)}`),
      ],
      Wants: wishOf(own),
    }),
  );
}

/** @type {(hold: SessionLocks["holds"][number], may: Permitted) => Content} */
function holdEntry({ lock, own }, may) {
  const waiters = waiterCount(lock) > 0 && badge(count(waiterCount(lock), "waiter"), "blue");
  const state = stateOf(own) || [heldSlots(own) ?? own.mode, ", held for ", age(own.age_seconds, own.began)];
  return el(
    "div.entry.spread",
    { "data-key": own.token },
    el("div", {}, el("p", {}, lockLink(lock.lock, lock.pool), " ", waiters), muted(state)),
    covers(may.revoke, lock.lock) && revokeButton(lock, own),
  );
}
