// Signing in and out.

import { hasToken, proxyRefuses, setToken } from "./api.js";
import { byId, update } from "./dom.js";

const form = byId("signin", HTMLFormElement);
const field = byId("token", HTMLInputElement);
const accessToken = /^dlm_[!-~]+$/;
const jwt = /^[\w-]+\.[\w-]+\.[\w-]+$/;
const behindPassword =
  "A proxy has refused the token, because it expects its own password in the Authorization header. " +
  "Open the page at an address without that password. If the proxy also accepts a cookie, sign in once more.";
/** Replaces the server's advice, which names flags of the command line. */
const noCredentials = "This server requires authentication. Enter a token, or give your browser a client certificate.";

let required = false;
/** The test for a proxy sends no cookies, so the user may overrule it. */
let warnedOfProxy = false;

/** @param {string} refusal the server's reason, or "" if the user has asked for the form */
export function askForToken(refusal) {
  required = refusal !== "";
  update("refusal", refusal.includes("presented no certificate") ? noCredentials : refusal);
  form.hidden = false;
  field.focus();
}

/** @param {string} token */
async function problemWith(token) {
  if (!isSecureContext)
    return "This connection is not encrypted, so others could read the token. Open the page with https.";
  if (accessToken.test(token) || jwt.test(token)) return problemWithProxy(token);
  return "An access token is one word that starts with dlm_. A JWT has three parts, separated by dots.";
}

/** @param {string} token */
async function problemWithProxy(token) {
  warnedOfProxy = !warnedOfProxy && (await proxyRefuses(token));
  return warnedOfProxy ? behindPassword : "";
}

/** @type {(events: {opened: () => void, changed: () => void}) => void} */
export function setUpSignIn({ opened, changed }) {
  const drawButton = () => update("account", hasToken() ? "Sign out" : "Sign in");
  /** @param {string} token */
  const use = (token) => {
    setToken(token);
    field.value = "";
    form.hidden = true;
    required = false;
    drawButton();
    changed();
  };
  form.onsubmit = async (event) => {
    event.preventDefault();
    const token = field.value.trim();
    const problem = await problemWith(token);
    update("refusal", problem);
    if (!problem) use(token);
  };
  byId("account", HTMLButtonElement).onclick = () => {
    if (hasToken()) use("");
    else if (required) field.focus();
    else if (!form.hidden) form.hidden = true;
    else {
      opened();
      askForToken("");
    }
  };
  drawButton();
}
