// The first screen: what needs attention.

import { doubtAboutWaits, isDeadlocked, searchNote, withCycle } from "./deadlock.js";
import { el } from "./dom.js";
import { crashLoopLines, fleetLink, healthOf, workerBadges } from "./fleets.js";
import { count, duration } from "./format.js";
import { byName, memberName, problemOf, roleOf, stallOf } from "./health.js";
import { longestWait, nextWaiter, skippedRun, waiterCount } from "./holds.js";
import { lockLink, plain, who } from "./links.js";
import { blockedBy, howToUnblock, whyBlocked } from "./obstacles.js";
import { coversAll } from "./permissions.js";
import { commonReasons } from "./reasons.js";
import { addressOf, historyAddress } from "./route.js";
import { howToEndShortage, shortageLines, shortageText } from "./shortages.js";
import { slotMeter, usageOf } from "./slots.js";
import { age, badge, card, commaList, empty, footnote, muted } from "./widgets.js";

/** The length of the ranking. The other lists are shorter. */
export const overviewRows = 5;
const sideRows = 3;
const recentSeconds = 3600;

/** @type {(href: string, text: string) => Content} */
const more = (href, text) => el("a", { href }, text);

/** @type {(key: string, name: Content, figure: Content, ...lines: Content[]) => Content} */
const entry = (key, name, figure, ...lines) =>
  el(
    "div.entry",
    { "data-key": key },
    el("div.spread", {}, el("span", {}, name), figure),
    lines.map((line) => el("div", {}, line)),
  );

/** @type {(overview: Overview, stale: boolean) => Content} */
export function attention(overview, stale) {
  const losses = overview.losses.filter((hold) => hold.age_seconds < recentSeconds);
  const quiet = overview.counts.contended + overview.counts.full_pools + losses.length === 0;
  const side = el("div.stack", {}, fullPools(overview), recentLosses(losses));
  const queues = overview.counts.contended > 1 && longestQueues(overview);
  const { sick_fleets = 0 } = overview.counts;
  const fleetsFirst = sick_fleets > 0 || Boolean(overview.stopped_fleets?.length);
  const cards = [
    fleetsFirst && fleetCard(overview),
    blockedPools(overview),
    stuckHolds(overview),
    !quiet && el(queues ? "div.columns.three" : "div.columns", {}, queues, longestWaits(overview), side),
    disabledSlots(overview),
    !fleetsFirst && fleetCard(overview),
  ];
  return [verdict(overview, losses.length, stale), withCycle(overview, cards)];
}

/** @type {(overview: Overview, losses: number) => string[]} */
function findingsOf(overview, losses) {
  const { members, counts, partial, stopped_fleets: stopped = [] } = overview;
  const unhealthy = members.filter(problemOf).length;
  const { stuck = 0, blocked_pools = 0, disabled_slots = 0, sick_fleets = 0 } = counts;
  return [
    isDeadlocked(overview) && "A deadlock",
    unhealthy > 0 && count(unhealthy, "unhealthy member"),
    sick_fleets > 0 && count(sick_fleets, "sick fleet"),
    stopped.length > 0 && count(stopped.length, "stopped fleet") + (stopped.length < overviewRows ? "" : " or more"),
    blocked_pools > 0 && count(blocked_pools, "blocked pool"),
    stuck > 0 && count(stuck, "stuck hold"),
    counts.waiters > 0 &&
      `${partial ? "over " : ""}${count(counts.waiters, "waiter")} on ${count(counts.contended, "lock")}`,
    counts.full_pools > 0 && count(counts.full_pools, "full pool"),
    losses > 0 && (losses < overviewRows ? count(losses, "recent loss", "recent losses") : `${losses}+ recent losses`),
    disabled_slots > 0 && count(disabled_slots, "disabled slot"),
  ].filter((finding) => finding !== false);
}

/** @type {(overview: Overview, losses: number, stale: boolean) => Content} */
function verdict(overview, losses, stale) {
  const { members, may, counts } = overview;
  const findings = findingsOf(overview, losses);
  const healthy = members.filter((m) => !problemOf(m)).length;
  const title = commaList(findings.map((finding) => el("span", {}, finding)));
  const doubt = doubtAboutWaits(overview);
  /** @type {{tone: string, sign: string, title: Content, text: string}} */
  let look = { tone: "amber", sign: "!", title, text: `The cluster is healthy. ${doubt}` };
  if (stale) {
    look = {
      tone: "",
      sign: "?",
      title: "The current state is unknown",
      text: "Below is the last state that the server sent.",
    };
  } else if (stallOf(members) > 0) {
    const text = "No lock can be acquired, renewed or released.";
    look = { ...look, tone: "red", title: "The cluster cannot commit", text };
  } else if (healthy < members.length) {
    look = { ...look, tone: "red", text: `Healthy members: ${healthy} of ${members.length}. ${doubt}` };
  } else if (findings.length === 0) {
    const text = "The cluster is healthy. Nobody waits, no pool is full, and no lock was lost in the last hour.";
    look = { tone: "green", sign: "✓", title: "All is well", text };
  } else if (findings.length === [counts.waiters, counts.disabled_slots].filter(Boolean).length) {
    const harmless =
      counts.waiters > 0 ? "Waiting alone is no fault: an election's standbys always wait." : "Nobody waits.";
    const text = `The cluster is healthy. ${doubt || harmless}`;
    look = { tone: "blue", sign: "i", title, text };
  }
  return el(
    "div.card.verdict",
    {},
    el(`span.sign.${look.tone}`, { "aria-hidden": "true" }, look.sign),
    el(
      "div",
      {},
      el("h1", {}, look.title),
      el("p.muted", {}, look.text, scope(may.read)),
      !stale && firstShortage(overview),
    ),
    !stale && el("p.members", {}, byName(members).map(memberChip)),
  );
}

/** @param {Overview} overview */
function firstShortage({ blocked_pools = [] }) {
  const pool = blocked_pools.find(({ shortages }) => shortages);
  return (
    pool?.shortages && el("p", {}, "In ", el("b", {}, plain(pool.pool)), ", ", shortageText(pool, pool.shortages[0]))
  );
}

/** @type {(readable: string[]) => Content} */
function scope(readable) {
  if (coversAll(readable)) return "";
  if (readable.length === 0) return " You may not read any lock.";
  const named = readable.slice(0, 5).map((pattern) => el("code", {}, plain(pattern)));
  return [" You see only what you may read: ", commaList(named, readable.length)];
}

/** @param {Member} member */
function memberChip(member) {
  const problem = problemOf(member);
  const dot = el(`span.dot.${problem ? "red" : "green"}`);
  return el("a.quiet", { href: "#members" }, dot, plain(memberName(member)), muted(problem || roleOf(member)));
}

/** @param {Overview} overview */
function longestWaits(overview) {
  const { contended, counts, partial } = overview;
  const entries = contended.map((lock) =>
    entry(
      lock.lock,
      [lockLink(lock.lock, lock.pool), " ", badge(count(waiterCount(lock), "waiter"), "blue")],
      el("b", {}, age(longestWait(lock))),
      [muted("Blocked by "), blockedBy(lock)],
      [muted(lock.pool?.named ? "The oldest is " : "Next is "), who(nextWaiter(lock))],
    ),
  );
  const unlisted = counts.contended - contended.length;
  return card(
    "Longest waits",
    more("#waits", "All waits"),
    entries.length > 0 ? entries : empty("Nobody waits."),
    unlisted > 0 && footnote(`${count(unlisted, "more lock has", "more locks have")} waiters.`),
    partial && footnote("There are too many contended locks to rank them all."),
    entries.length > 0 && searchNote(overview),
  );
}

/** @param {Overview} overview */
function longestQueues({ longest_queues = [] }) {
  const entries = longest_queues.map((lock) =>
    entry(
      lock.lock,
      lockLink(lock.lock, lock.pool),
      el("b", {}, count(waiterCount(lock), "waiter")),
      [muted("Blocked by "), blockedBy(lock)],
      [muted("Longest wait "), age(longestWait(lock))],
    ),
  );
  return entries.length > 0 && card("Longest queues", "", entries);
}

/** @param {Overview} overview */
function stuckHolds({ stuck = [], counts }) {
  if (stuck.length === 0) return "";
  const entries = stuck.map(({ lock, holder }) =>
    entry(
      lock,
      lockLink(lock),
      el("b", {}, age(holder.age_seconds, holder.began)),
      [muted("Held by "), who(holder)],
      muted(skippedRun(holder)),
    ),
  );
  const unlisted = (counts.stuck ?? 0) - stuck.length;
  return card(
    "Stuck holds",
    muted("Runs were skipped after these had lasted an hour"),
    el("div.across", {}, entries),
    unlisted > 0 && footnote(`${count(unlisted, "older hold is", "older holds are")} stuck too.`),
  );
}

/** @param {Overview} overview */
function fleetCard({ fleets = [], stopped_fleets = [], counts }) {
  const running = fleets.map((fleet) => {
    const health = el(fleet.sick ? "b" : "span.muted", {}, healthOf(fleet));
    const state = fleet.sick ? badge("sick", "red") : badge("healthy", "green");
    return entry(fleet.fleet, fleetLink(fleet.fleet), state, health, workerBadges(fleet), ...crashLoopLines(fleet));
  });
  const stopped = stopped_fleets.map(({ fleet, age_seconds }) =>
    entry(
      fleet,
      el("a.open", { href: historyAddress(`${fleet}/members`) }, plain(fleet)),
      badge("stopped", "amber"),
      `Its last worker ended ${duration(age_seconds)} ago.`,
    ),
  );
  const unlisted = (counts.fleets ?? 0) - fleets.length;
  return (
    running.length + stopped.length > 0 &&
    card(
      "Fleets",
      more("#fleets", "All fleets"),
      el("div.across", {}, running, stopped),
      unlisted > 0 && footnote(`Not shown: ${count(unlisted, "more fleet")}.`),
    )
  );
}

/** @param {Overview} overview */
function blockedPools({ blocked_pools = [], counts }) {
  if (blocked_pools.length === 0) return "";
  const entries = blocked_pools.map((pool) =>
    poolEntry(pool, ...(pool.named ? shortageLines(pool) : [whyBlocked(pool)])),
  );
  const remedies = new Set(blocked_pools.map((pool) => (pool.named ? howToEndShortage : howToUnblock)));
  const unlisted = (counts.blocked_pools ?? 0) - entries.length;
  return card(
    "Blocked pools",
    more("#pools", "All pools"),
    el("div.across", {}, entries),
    footnote([...remedies].join(" "), unlisted > 0 && ` ${count(unlisted, "more pool is", "more pools are")} blocked.`),
  );
}

/** @param {Overview} overview */
function disabledSlots({ pools_with_disabled: pools = [], counts }) {
  if (pools.length === 0) return "";
  const entries = pools.map((pool) => {
    const href = addressOf("pool", pool.pool, pool.named ? { state: "draining,disabled" } : {});
    const name = el("a.open", { href }, plain(pool.pool));
    const held = pool.disabled.filter(({ slot }) => pool.held.includes(slot)).length;
    const figure = el(
      "span",
      {},
      el("b", {}, count(pool.disabled.length, "slot")),
      held > 0 && muted(`, ${held} still held`),
    );
    return entry(pool.pool, name, figure, commonReasons(pool.disabled));
  });
  const unlisted = pools.reduce((rest, pool) => rest - pool.disabled.length, counts.disabled_slots ?? 0);
  return card(
    "Disabled slots",
    more("#pools", "All pools"),
    el("div.across", {}, entries),
    unlisted > 0 && footnote(`${count(unlisted, "more slot is", "more slots are")} disabled in other pools.`),
  );
}

/** @type {(pool: Pool, ...lines: Content[]) => Content} */
const poolEntry = (pool, ...lines) =>
  entry(
    pool.pool,
    lockLink(pool.pool, pool),
    muted(count(pool.waiters, "waiter")),
    slotMeter(pool),
    muted(usageOf(pool)),
    ...lines,
  );

/** @param {Overview} overview */
function fullPools({ full_pools, counts }) {
  const entries = full_pools.slice(0, sideRows).map((pool) => poolEntry(pool));
  const unlisted = counts.full_pools - entries.length;
  return card(
    "Full pools",
    more("#pools", "All pools"),
    entries.length > 0 ? entries : empty("No pool is full."),
    unlisted > 0 && footnote(`${count(unlisted, "more pool is", "more pools are")} full.`),
  );
}

/** @type {(losses: Overview["losses"]) => Content} */
function recentLosses(losses) {
  const entries = losses.slice(0, sideRows).map((hold) => {
    const when = el("time.muted", {}, `${duration(hold.age_seconds)} ago`);
    return entry(hold.token, lockLink(hold.lock), when, [muted("Lost by "), who(hold)], muted(plain(hold.explanation)));
  });
  return card(
    "Recent losses",
    more("#losses", "All losses"),
    entries.length > 0 ? entries : empty("No lock was lost in the last hour."),
  );
}
