// Asks before a change, sends it, and reports the result.

import { asFailure } from "./api.js";
import { byId, el, rememberFocus, update } from "./dom.js";
import { count } from "./format.js";
import { labelOf, plain, principal } from "./links.js";
import { muted } from "./widgets.js";

const dialog = byId("confirm", HTMLDialogElement);
const said = byId("said", HTMLElement);
const messageMs = 8000;
/** Every cluster accepts a reason or a label of this size, in UTF-8. */
const mostBytes = 256;
let messageTimer = 0;
let userName = "";
let restoreFocus = () => {};

dialog.onclose = () => restoreFocus(); // a refresh may have removed the button that opened it

/** Fires "change" after each attempt. */
export const changes = new EventTarget();

/** @type {(text: string, action: () => Action, key?: string) => HTMLElement} */
export const actionButton = (text, action, key = text) =>
  el("button", { "data-key": key, onclick: () => confirmAction(action()) }, text);

/** @type {(label: string, name: string, attributes?: Record<string, string | boolean>) => Content} */
export const field = (label, name, attributes) =>
  el("label", {}, label, el("input", { id: name, name, autocomplete: "off", ...attributes }));

export const nameField = () => field("Your name, for the server's log", "by", { "data-text": "name", value: userName });

/** @type {(label: string, required?: boolean) => Content} */
export const reasonField = (label, required = true) => field(label, "why", { "data-text": "reason", required });

/**
 * The attribute maxlength would count characters instead of bytes, and would cut a pasted text silently.
 * @param {HTMLInputElement} input
 */
function problemOf({ value, required, dataset }) {
  if (required && value && !value.trim()) return "Enter more than white space.";
  if (!dataset.text) return "";
  const { read } = new TextEncoder().encodeInto(value.trim(), new Uint8Array(mostBytes));
  const excess = [...value.trim().slice(read)].length;
  if (excess === 0) return "";
  return `The ${dataset.text} has more than ${mostBytes} bytes. Shorten it by ${count(excess, "character")}.`;
}

/** @type {(client: Client) => Content} */
export const named = (client) => [el("b", {}, plain(labelOf(client))), principal(client)];

/**
 * Lists and counts who or what is affected. It is empty without items.
 * @type {(intro: string, items: Content[], unlisted?: boolean) => Content}
 */
export function affected(intro, items, unlisted = false) {
  const lines = [...items, unlisted && muted("and others that are not listed")].map(
    (item) => item && el("li", {}, item),
  );
  const total = items.length > 1 && ` (${unlisted ? "over " : ""}${items.length.toLocaleString()})`;
  return items.length > 0 && [el("p", {}, intro, total, ":"), el("ul", { tabindex: "0" }, lines)];
}

export function dismiss() {
  dialog.close();
  dialog.replaceChildren();
}

/**
 * The dialog is not refreshed, so the user confirms exactly what it shows.
 * @param {Action} action
 */
export function confirmAction(action) {
  const problem = el("p.notice.red", { role: "alert" });
  const submit = el(action.dangerous ? "button.danger" : "button.primary", { id: "do" }, action.verb);
  const effect = el("div", { id: "effect", "aria-live": "polite" });
  const fields = el("div.fields", {}, action.fields);
  const cancel = el("button", { id: "cancel", type: "button", onclick: dismiss }, "Cancel");
  // Only the middle scrolls, so that the title, an error and the buttons are always in view.
  const form = /** @type {HTMLFormElement} */ (
    el(
      "form",
      {},
      el("h2", { id: "whom" }, action.title),
      el("div.middle", {}, action.choices ? [action.choices, fields, effect] : [effect, fields]),
      el("div.bottom", {}, problem, el("div.buttons", {}, cancel, submit)),
    )
  );
  const values = () => Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()]));
  const drawEffect = () => update("effect", action.effect(values()));
  form.oninput = () => {
    const texts = [...fields.querySelectorAll("input")];
    texts.forEach((input) => input.setCustomValidity(problemOf(input)));
    problem.textContent = texts.map(problemOf).find(Boolean) ?? "";
    drawEffect();
  };
  form.onsubmit = async (event) => {
    event.preventDefault();
    if (submit.ariaDisabled) return;
    submit.ariaDisabled = "true"; // a disabled button would lose the focus
    userName = values().by ?? userName;
    problem.textContent = "";
    const shown = () => form.isConnected && dialog.open; // the user may leave before the response
    try {
      const result = await action.run(values());
      if (typeof result === "string" || "message" in result) {
        const awaited = shown();
        if (awaited) dismiss();
        say(typeof result === "string" ? { message: result } : result, awaited);
      } else if (shown()) confirmAction(result);
    } catch (error) {
      problem.textContent = asFailure(error).message;
      if (!shown()) say({ message: problem.textContent, lasting: true });
    }
    submit.ariaDisabled = null;
    changes.dispatchEvent(new Event("change"));
  };
  clearMessage();
  if (!dialog.open) restoreFocus = rememberFocus();
  dialog.replaceChildren(form);
  drawEffect();
  if (!dialog.open) dialog.showModal();
  const inputs = [...form.querySelectorAll("input")];
  const mustChoose = action.choices && !inputs.some((input) => input.checked);
  const first = inputs.find((input) => mustChoose || fields.contains(input));
  first?.focus();
  first?.select();
}

export const hasLastingMessage = () => said.querySelector("button") !== null;

export function clearMessage() {
  const hadFocus = said.contains(document.activeElement);
  clearTimeout(messageTimer);
  update("said");
  if (hadFocus) restoreFocus();
}

/**
 * @param {Outcome} outcome
 * @param {boolean} awaited the user has not turned to something else, so the message may take the focus
 */
function say({ message, lasting }, awaited = false) {
  clearMessage();
  const close = lasting && el("button", { onclick: clearMessage }, "Dismiss");
  update("said", el("span", { tabindex: lasting && "0" }, message.trim()), close);
  if (close && awaited) close.focus();
  if (!lasting) messageTimer = setTimeout(clearMessage, messageMs);
}
