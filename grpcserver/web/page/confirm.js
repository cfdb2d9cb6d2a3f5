// Asks before a change, sends it, and reports the result.

import { asFailure } from "./api.js";
import { byId, el, update } from "./dom.js";
import { labelOf, plain, principal } from "./links.js";
import { muted } from "./widgets.js";

const dialog = byId("confirm", HTMLDialogElement);
const messageMs = 8000;
let messageTimer = 0;
let userName = "";

/** Fires "change" after each attempt. */
export const changes = new EventTarget();

/** @type {(text: string, action: () => Action) => HTMLElement} */
export const actionButton = (text, action) =>
  el("button", { "data-key": text, onclick: () => confirmAction(action()) }, text);

/** @type {(label: string, name: string, attributes?: Record<string, string | boolean>) => Content} */
export const field = (label, name, attributes) =>
  el("label", {}, label, el("input", { id: name, name, autocomplete: "off", ...attributes }));

export const nameField = () => field("Your name, for the server's log", "by", { maxlength: "100", value: userName });

/** @type {(client: Client) => Content} */
export const named = (client) => [el("b", {}, plain(labelOf(client))), principal(client)];

/**
 * Lists who or what is affected. It is empty without items.
 * @type {(intro: Content, items: Content[], unlisted?: boolean) => Content}
 */
export function affected(intro, items, unlisted = false) {
  const lines = [...items, unlisted && muted("and others that are not listed")].map(
    (item) => item && el("li", {}, item),
  );
  return items.length > 0 && [el("p", {}, intro), el("ul", { tabindex: "0" }, lines)];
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
  const form = /** @type {HTMLFormElement} */ (
    el(
      "form",
      {},
      el("h2", { id: "whom" }, action.title),
      action.choices,
      el("div", { id: "effect", "aria-live": "polite" }),
      action.fields,
      problem,
      el("div.buttons", {}, el("button", { id: "cancel", type: "button", onclick: dismiss }, "Cancel"), submit),
    )
  );
  const values = () => Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
  const drawEffect = () => update("effect", action.effect(values()));
  form.oninput = drawEffect;
  form.onsubmit = async (event) => {
    event.preventDefault();
    userName = values().by ?? userName;
    submit.toggleAttribute("disabled", true);
    const shown = () => form.isConnected && dialog.open; // the user may leave before the response
    try {
      const result = await action.run(values());
      if (typeof result === "string") {
        if (shown()) dismiss();
        say(result);
      } else if (shown()) confirmAction(result);
    } catch (error) {
      const { status, message } = asFailure(error);
      problem.textContent = status ? message : `${message}. The change may or may not have been made.`;
      if (!shown()) say(problem.textContent);
    }
    submit.toggleAttribute("disabled", false);
    changes.dispatchEvent(new Event("change"));
  };
  update("said");
  dialog.replaceChildren(form);
  drawEffect();
  if (!dialog.open) dialog.showModal();
  const first = [...form.querySelectorAll("input")].find((input) => !input.closest(".checklist"));
  first?.focus();
  first?.select();
}

/** @param {string} message */
function say(message) {
  update("said", message);
  clearTimeout(messageTimer);
  messageTimer = setTimeout(() => update("said"), messageMs);
}
