// The server's search for a wait-for cycle.

import { el } from "./dom.js";
import { count } from "./format.js";
import { lockLink, who } from "./links.js";
import { covers, coversAll } from "./permissions.js";
import { revokeJobButton, revokingAScript } from "./revoke.js";
import { age, badge, card, footnote, muted } from "./widgets.js";

const mostSteps = 20;

/** @param {Overview} overview */
export const isDeadlocked = ({ deadlock }) => Boolean(deadlock?.cycle.length && !deadlock.doubt);

/** @type {(overview: Overview, detail: {kind: string, name: string}) => boolean} */
export function isInCycle({ deadlock }, { kind, name }) {
  const cycle = deadlock?.cycle ?? [];
  if (kind !== "session") return cycle.some(({ lock }) => lock === name);
  return cycle.flatMap(({ waiter, holder, behind }) => [waiter, holder, behind]).some((p) => p?.session === name);
}

/**
 * Says why the verdict cannot rule out a deadlock. It returns "" if the search is conclusive.
 * @param {Overview} overview
 */
export function doubtAboutWaits({ deadlock, counts }) {
  if (counts.waiters === 0) return "";
  if (!deadlock) return "The search for a deadlock has no result yet.";
  if (deadlock.cycle.length > 0) return deadlock.doubt ? "Some clients may be waiting for each other." : "";
  return deadlock.partial ? "The search for a deadlock was cut short." : "";
}

/** @type {(overview: Overview) => Content} */
export function searchNote({ deadlock, may }) {
  const all = coversAll(may.read);
  const command = [el("code", {}, "dlm locks --deadlock"), !all && [" ", el("code", {}, "--readable")]];
  if (!deadlock) return footnote("No result of the deadlock search yet. You can also run ", command);
  if (deadlock.partial) return footnote("Too many waits to search them all for a deadlock. Run ", command);
  if (deadlock.doubt) return footnote("A possible deadlock is shown below. In a terminal: ", command);
  if (deadlock.cycle.length > 0) return "";
  return footnote(`No deadlock found${all ? "" : " in the locks that you may read"}. In a terminal: `, command);
}

/**
 * Puts a deadlock before other content. A doubtful cycle comes last, because threads and custom labels
 * often cause one.
 * @type {(overview: Overview, content: Content) => Content}
 */
export const withCycle = (overview, content) =>
  isDeadlocked(overview) ? [cycleCard(overview), content] : [content, cycleCard(overview)];

/** @type {(overview: Overview) => Content} */
function cycleCard({ deadlock, may }) {
  if (!deadlock?.cycle.length) return "";
  const { cycle, doubt, ends_in_seconds } = deadlock;
  const breakable = !doubt || Boolean(ends_in_seconds);
  const steps = cycle.slice(0, mostSteps).map((step) => stepEntry(step, breakable && covers(may.revoke, step.lock)));
  const unlisted = cycle.length - steps.length;
  return card(
    doubt ? "Possible deadlock" : "Deadlock",
    badge(`cycle of ${count(cycle.length, "wait")}`, doubt ? "blue" : "amber"),
    steps,
    footnote(unlisted > 0 && `Not shown: ${count(unlisted, "more wait")}. `, adviceFor(deadlock)),
  );
}

/** @type {(search: NonNullable<Overview["deadlock"]>) => string} */
function adviceFor({ doubt, ends_in_seconds }) {
  const remedy = `stop the job that is safest to interrupt, or revoke its hold. ${revokingAScript}`;
  if (ends_in_seconds) return `This cycle can end by itself: ${doubt}. To break it sooner, ${remedy}`;
  if (doubt) return `This may be ordinary contention: ${doubt}.`;
  return `These clients wait for each other. Unless another thread of a holder releases its lock, ${remedy}`;
}

/** @type {(step: BlockedWait, revocable: boolean) => Content} */
function stepEntry({ lock, waiter, holder, behind }, revocable) {
  const wait = [who(waiter), " has waited ", age(waiter.age_seconds), " for ", lockLink(lock)];
  const blocker = holder ? ["Held by ", who(holder)] : behind && ["Behind the earlier waiter ", who(behind)];
  return el(
    "div.entry.spread.step",
    { "data-key": `${waiter.session} ${lock}` },
    el("div", {}, el("p", {}, wait), muted(blocker)),
    holder && revocable && revokeJobButton(lock, holder),
  );
}
