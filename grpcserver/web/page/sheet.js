// The sheet that shows a detail over a list. It is not modal, so the header stays in use.

import { byId, update } from "./dom.js";
import { plain } from "./links.js";
import { currentRoute, showList } from "./route.js";
import { empty } from "./widgets.js";

const dialog = byId("detail", HTMLDialogElement);
const main = byId("main", HTMLElement);
const sheet = byId("sheet", HTMLElement);

/** False once the page itself has hidden the sheet, which must not change the address. */
let wanted = false;

export const isSheetOpen = () => dialog.open;

/** @param {Detail} detail */
export function drawSheet({ title, actions, body }) {
  update("what", title);
  update("actions", actions);
  update("parts", body);
}

/** @param {boolean} wholeWindow */
export const widenSheet = (wholeWindow) => sheet.classList.toggle("whole", wholeWindow);

/** @param {string} name */
export function openSheet(name) {
  wanted = true;
  drawSheet({ title: plain(name), actions: "", body: empty("Loading…") });
  if (!dialog.open) dialog.show();
  main.inert = true;
  sheet.focus();
}

export function hideSheet() {
  wanted = false;
  main.inert = false; // first, so that the focus can return to the row
  dialog.close();
  drawSheet({ title: "", actions: "", body: "" });
}

/** Returns to the list. */
export function leaveSheet() {
  if (!wanted || !currentRoute().detail) return;
  hideSheet();
  showList();
}

export function setUpSheet() {
  byId("close", HTMLButtonElement).onclick = leaveSheet;
  dialog.onclick = (event) => {
    const selecting = getSelection()?.type === "Range"; // a drag may end beside the sheet
    if (event.target === dialog && !selecting) leaveSheet();
  };
  dialog.onclose = () => {
    if (!dialog.open) leaveSheet();
  };
}
