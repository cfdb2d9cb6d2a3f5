// Keyboard shortcuts. Tab and Enter reach everything without them.

import { clearMessage, hasLastingMessage } from "./confirm.js";
import { byId } from "./dom.js";
import { isSheetOpen, leaveSheet } from "./sheet.js";

const search = byId("find", HTMLInputElement);

/**
 * Moves from row to row, and from the first one to the field above them.
 * @type {(field: HTMLElement, rows: string, step: number) => void}
 */
function moveFocus(field, rows, step) {
  const stops = [field, .../** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll(rows))];
  const at = stops.findIndex((stop) => (stop.closest("tr, .entry") ?? stop).contains(document.activeElement));
  stops[Math.max(at, 0) + step]?.focus();
}

/** @type {Record<string, number | undefined>} */
const steps = { ArrowDown: 1, ArrowUp: -1 };

/** @param {KeyboardEvent} event */
export function handleKey(event) {
  const modified = event.ctrlKey || event.metaKey || event.altKey;
  if (modified || event.isComposing || byId("confirm", HTMLDialogElement).open) return;
  const typing = event.target instanceof HTMLInputElement;
  const inSheet = isSheetOpen();
  const filter = document.getElementById("slot-find");
  const step = steps[event.key];
  if (step && filter && document.activeElement?.closest(".inventory")) moveFocus(filter, ".inventory .open", step);
  else if (event.key === "Escape" && hasLastingMessage()) clearMessage();
  else if (typing && event.target !== search) return;
  else if (event.key === "/" && !typing) (filter ?? search).focus();
  else if (event.key === "Escape" && inSheet) leaveSheet();
  else if (step && !inSheet) moveFocus(search, "main .open", step);
  else return;
  event.preventDefault();
}
