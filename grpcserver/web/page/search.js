// Keeps the search field and the address in step.

import { byId } from "./dom.js";
import { lists } from "./lists.js";
import { currentRoute, showList } from "./route.js";

const field = byId("find", HTMLInputElement);
const typingMs = 200;
let timer = 0;
/** The text that this module has put into the address, while the user is still editing it. */
let typed = /** @type {string | undefined} */ (undefined);

/** @param {string} view */
const searchedView = (view) => (lists.get(view)?.hint ? view : "locks");

function search() {
  clearTimeout(timer);
  const replace = typed !== undefined; // the back button skips the single keystrokes
  typed = field.value.trim();
  const replaced = { limit: "", from: "", lock: "", slot: "", at: "" };
  showList({ find: typed, ...replaced }, { view: searchedView(currentRoute().view), replace });
}

/** @param {import("./route.js").Route} route */
export function drawSearch({ view, params, detail }) {
  field.placeholder = lists.get(searchedView(view))?.hint ?? "";
  const text = params.get("find") ?? "";
  if (text === typed && !detail) return;
  clearTimeout(timer);
  typed = undefined;
  field.value = text;
}

export function setUpSearch() {
  field.oninput = () => {
    clearTimeout(timer);
    timer = setTimeout(search, typingMs);
  };
  field.onblur = () => (typed = undefined);
  byId("search", HTMLFormElement).onsubmit = (event) => {
    event.preventDefault();
    search();
    typed = undefined;
  };
}
