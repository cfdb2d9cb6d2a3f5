// Keeps the fields above the history and the address in step.

import { byId, el, update } from "./dom.js";
import { zoneAt } from "./format.js";
import { inOwnZone, inUTC, parsePeriod } from "./period.js";
import { currentRoute, showList } from "./route.js";

const form = byId("ask", HTMLFormElement);
const [lock, slot, at] = ["ask-lock", "ask-slot", "ask-at"].map((id) => byId(id, HTMLInputElement));

/**
 * Leaves an invalid time as it is, so that the list can explain its problem.
 * @type {(text: string, format: (period: import("./period.js").Period) => string) => string}
 */
function rewritten(text, format) {
  const period = text && parsePeriod(text, Date.now());
  return typeof period === "string" ? text : format(period);
}

/** @param {import("./route.js").Route} route */
export function drawHistoryForm({ view, params }) {
  form.hidden = view !== "history";
  lock.value = params.get("lock") ?? "";
  slot.value = params.get("slot") ?? "";
  at.value = rewritten(params.get("at") ?? "", inOwnZone);
  update("ask-zone", `(default zone: ${zoneAt(Date.now())})`);
}

/**
 * Lets the fields complete the names that the list has read.
 * @param {Reading} [reading]
 */
export function offerNames(reading) {
  const locks = new Set(reading?.past.history.slice(0, 1000).map((hold) => hold.lock));
  /** @param {string} value */
  const option = (value) => el("option", { value });
  update("known-locks", [...locks].sort().map(option));
  update(
    "known-slots",
    reading?.lock?.pool?.inventory?.map(({ name }) => option(name)),
  );
}

/**
 * Drops the white space that a pasted name may have around it. A name that came from a link is exact.
 * @type {(field: HTMLInputElement, parameter: string) => string}
 */
const nameIn = ({ value }, parameter) => (value === currentRoute().params.get(parameter) ? value : value.trim());

export function setUpHistoryForm() {
  form.onsubmit = (event) => {
    event.preventDefault();
    const time = rewritten(at.value.trim(), inUTC);
    at.value = rewritten(time, inOwnZone);
    lock.value = nameIn(lock, "lock");
    slot.value = nameIn(slot, "slot");
    const question = { lock: lock.value, slot: slot.value, at: time, from: "", group: "" };
    showList(lock.value || slot.value ? { ...question, find: "" } : question);
  };
}
