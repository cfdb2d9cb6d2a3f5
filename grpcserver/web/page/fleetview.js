// The view of a fleet: a row for each worker, with its partitions.

import { asFailure, get } from "./api.js";
import { confirmAction } from "./confirm.js";
import { el } from "./dom.js";
import { crashLoopLines, healthOf, meaningOf, stateBadge, workerBadges } from "./fleets.js";
import { count } from "./format.js";
import { labelOf, plain, who } from "./links.js";
import { covers } from "./permissions.js";
import { revokePartition } from "./revoke.js";
import { addressOf, filterDetail, historyAddress } from "./route.js";
import { age, badge, card, empty, footnote, muted, notice } from "./widgets.js";

// The filter reaches what these limits leave out.
const mostWorkers = 64;
const mostInRow = 64;
const mostChips = 1000;

/** @typedef {{fleet: FleetDetail, find: string, inRow: number, mayRevoke: boolean}} View */

/**
 * @type {(name: string) => Promise<(may: Permitted, route: import("./route.js").DetailRoute) => Detail>}
 */
export async function loadFleet(name) {
  try {
    const fleet = await get(`fleets/${encodeURIComponent(name)}`);
    return (may, { params }) => fleetView(fleet, may, params.get("find") ?? "");
  } catch (error) {
    if (asFailure(error).status !== 404) throw error;
    const text = "No fleet of this name has a worker, or you may not read its two locks. ";
    return () => ({ title: plain(name), actions: "", body: notice("amber", text, pastWorkers(name)) });
  }
}

/** @param {string} fleet */
const pastWorkers = (fleet) => el("a.underlined", { href: historyAddress(`${fleet}/members`) }, "Past workers");

/** @type {(fleet: FleetDetail, may: Permitted, filter: string) => Detail} */
function fleetView(fleet, may, filter) {
  const lock = `${fleet.fleet}/partitions`;
  const find = filter.trim().toLowerCase();
  const workers = matchingWorkers(fleet, find);
  const shown = workers.slice(0, mostWorkers);
  const inRow = Math.min(mostInRow, Math.floor(mostChips / Math.max(shown.length, 1)));
  const view = { fleet, find, inRow, mayRevoke: covers(may.revoke, lock) };
  const rows = [
    freeRow(view, fleet.unowned_slots, "unowned"),
    ...shown.map((worker) => workerRow(view, worker)),
    freeRow(view, fleet.paused_slots, "paused"),
  ].filter(Boolean);
  const unlisted = workers.length - shown.length;
  return {
    title: [plain(fleet.fleet), " ", badge("fleet")],
    actions: [
      pastWorkers(fleet.fleet),
      fleet.pool && el("a.underlined", { href: addressOf("pool", lock) }, "Its pool"),
    ],
    body: [
      summary(fleet),
      card(
        "Workers",
        [el("p.states", {}, workerBadges(fleet)), filterField(fleet, filter)],
        rows.length > 0 ? rows : empty(find ? "No worker or partition matches." : "It has no workers."),
        footnote(
          unlisted > 0 && `Not shown: ${count(unlisted, "more worker")}. The filter finds them. `,
          fleet.truncated && "The fleet is too large for the server to list all of it. ",
          view.mayRevoke
            ? "Press a partition to see its token, or to revoke it."
            : "Point at a partition for its token.",
        ),
      ),
    ],
  };
}

/** @param {Fleet} fleet */
function summary(fleet) {
  const sickness = fleet.unhealthy > 0 ? "red" : "amber";
  const loops = crashLoopLines(fleet).map((line) => [el("br"), line]);
  return notice(fleet.sick ? sickness : "green", el("b", {}, healthOf(fleet), "."), loops);
}

/** @type {(fleet: Fleet, value: string) => Content} */
const filterField = (fleet, value) =>
  el("input", {
    id: "slot-find",
    type: "search",
    value,
    "aria-label": "Filter by partition, worker or state",
    placeholder: "Partition, worker or state",
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
    oninput: (event) =>
      filterDetail("fleet", fleet.fleet, { find: /** @type {HTMLInputElement} */ (event.target).value }),
  });

/** @param {string} state */
const inWords = (state) => state.replaceAll("_", " ");

/** @param {string} find */
const isNumber = (find) => /^\d+$/.test(find);

/**
 * A number matches only itself, and no label, or it would find most of a large fleet.
 * @type {(find: string, slot: {number: number, name?: string}, state: string) => boolean}
 */
function matchesSlot(find, { number, name = "" }, state) {
  if (name.toLowerCase().includes(find)) return true;
  return isNumber(find) ? !name && String(number) === find : inWords(state).includes(find);
}

/**
 * A worker that does not match keeps only its matching partitions.
 * @type {(fleet: FleetDetail, find: string) => FleetWorker[]}
 */
function matchingWorkers({ workers }, find) {
  return workers.flatMap((worker) => {
    const text = `${labelOf(worker)} ${worker.client ?? ""} ${inWords(worker.state)}`.toLowerCase();
    if (!isNumber(find) && text.includes(find)) return [worker];
    const partitions = worker.partitions.filter((partition) => matchesSlot(find, partition, partition.state));
    return partitions.length > 0 ? [{ ...worker, partitions }] : [];
  });
}

/** @type {(key: string, name: Content, state: Content, chips: Content[], unlisted: number) => Content} */
const row = (key, name, state, chips, unlisted) =>
  el(
    "div.worker",
    { "data-key": key },
    el("div", {}, name),
    el("div", {}, state),
    el("div.chips", {}, chips, unlisted > 0 && muted(`and ${unlisted.toLocaleString()} more`)),
  );

/** @param {FleetPartition} partition */
const isHealthy = ({ state }) => state === "healthy";

/** @type {(view: View, worker: FleetWorker) => Content} */
function workerRow(view, worker) {
  const { partitions, copies, state } = worker;
  const urgentFirst = [...partitions.filter((p) => !isHealthy(p)), ...partitions.filter(isHealthy)];
  const chips = urgentFirst.slice(0, view.inRow).map((partition) => chip(view, worker, partition));
  return row(
    worker.session,
    [who(worker), copies !== undefined && muted(` (${copies.toLocaleString()} copies)`)],
    [stateBadge(state), " ", muted("age ", age(worker.age_seconds))],
    [chips, meaningOf(state) && muted(meaningOf(state))],
    partitions.length - chips.length,
  );
}

/** @type {(view: View, worker: FleetWorker, partition: FleetPartition) => Content} */
function chip({ fleet, mayRevoke }, worker, partition) {
  const { number, name, token, state, draining } = partition;
  const ownProblem = !isHealthy(partition) && !state.startsWith("worker_") && state;
  const note = [ownProblem, draining && "draining"].filter(Boolean).join(", ");
  const calmTone = draining ? "draining" : "";
  const onclick = () => confirmAction(revokePartition(fleet.fleet, worker, partition));
  return el(
    `${mayRevoke ? "button" : "span"}.chip.${isHealthy(partition) ? calmTone : "red"}`,
    { "data-key": String(number), title: `${inWords(state)}, token ${token}`, onclick: mayRevoke && onclick },
    plain(name ?? String(number)),
    note && el("b", {}, ` ${note}`),
  );
}

/** @type {(view: View, spans: SlotSpan[], state: "unowned" | "paused") => Content} */
function freeRow({ find }, spans, state) {
  /** @param {SlotSpan} span */
  const matches = ({ first, count, name }) => {
    const number = Math.min(Math.max(Number(find) || 0, first), first + count - 1); // the nearest in the span
    return matchesSlot(find, { number, name }, state);
  };
  const found = spans.filter(matches);
  const tone = state === "unowned" ? "red" : "";
  const chips = found.slice(0, mostInRow).map(({ first, count, name }) => {
    const numbers = count > 1 ? `${first}–${first + count - 1}` : String(first);
    return el(`span.chip.vacant.${tone}`, {}, plain(name ?? numbers));
  });
  const unlisted = found.slice(mostInRow).reduce((sum, span) => sum + span.count, 0);
  return found.length > 0 && row(state, muted("Nobody"), badge(state, tone), chips, unlisted);
}
