// The server's judgement of fleets in words, for their list, the overview and their own view.

import { el } from "./dom.js";
import { count, duration } from "./format.js";
import { plain } from "./links.js";
import { addressOf } from "./route.js";
import { badge } from "./widgets.js";

/** @type {Record<WorkerState, {text: string, tone: import("./widgets.js").Tone, meaning: string}>} */
const workerStates = {
  working: { text: "working", tone: "green", meaning: "" },
  standing_by: { text: "standing by", tone: "", meaning: "" },
  leaving: { text: "leaving", tone: "blue", meaning: "" },
  failing: { text: "failing", tone: "amber", meaning: "All its work fails." },
  unwell_failing: { text: "unwell (failing)", tone: "red", meaning: "Its work kept failing, unlike the others'." },
  unwell_hung: { text: "unwell (hung)", tone: "red", meaning: "Its work on a lost partition has not returned." },
  silent: { text: "silent", tone: "red", meaning: "Dead, frozen or cut off." },
};

/** @type {(state: WorkerState, workers?: number) => HTMLElement} */
export function stateBadge(state, workers) {
  const { text, tone } = workerStates[state];
  return badge(workers === undefined ? text : `${workers.toLocaleString()} ${text}`, tone);
}

/** @param {WorkerState} state */
export const meaningOf = (state) => workerStates[state].meaning;

/** @type {(fleet: Fleet) => Content} */
export const workerBadges = ({ states }) =>
  states.length === 0 ? badge("no workers") : states.map(({ state, workers }) => [stateBadge(state, workers), " "]);

/** @type {WorkerState[]} */
const sickStates = ["failing", "unwell_failing", "unwell_hung", "silent"];

/**
 * Names all that makes a fleet sick, as the headline of `dlm locks` does.
 * @param {Fleet} fleet
 */
export function healthOf(fleet) {
  const sick = fleet.states.filter(({ state }) => sickStates.includes(state));
  const faults = sick.map(({ state, workers }) => count(workers, `${workerStates[state].text} worker`));
  if (fleet.hung_draining > 0) faults.push(count(fleet.hung_draining, "hung draining slot"));
  if (faults.length === 0) return partitionHealthOf(fleet);
  return `${partitionHealthOf(fleet)}, ${fleet.unhealthy > 0 ? "and" : "but"} ${faults.join(", ")}`;
}

/** @param {Fleet} fleet */
function partitionHealthOf({ partitions, unhealthy, paused }) {
  const all = count(partitions, "partition");
  const pauses = paused > 0 ? `, ${paused.toLocaleString()} paused` : "";
  if (partitions === 0) return `No partition in service${pauses}`;
  if (unhealthy === 0) return `${all}, all with a healthy owner${pauses}`;
  return `${unhealthy.toLocaleString()} of ${all} without a healthy owner${pauses}`;
}

/** @type {(fleet: Fleet) => Content[]} */
export const crashLoopLines = ({ crash_loops }) =>
  crash_loops.map(({ label, deaths, age_seconds }) => [
    el("b", {}, "Crash loop: ", plain(label)),
    ` has died ${deaths.toLocaleString()} times, most recently ${duration(age_seconds)} ago.`,
  ]);

/** @param {string} name */
export const fleetLink = (name) => el("a.open", { href: addressOf("fleet", name) }, plain(name));
