// Addresses. They are fragments, so they need no help from the server or a proxy:
//
//   #locks?find=deploy&sort=-waiters       a list
//   #lock/NAME, #pool/NAME, #session/ID    a detail, which opens over the list that led to it
//   #fleet/NAME?find=17                    a fleet with a filter
//   #pool/NAME?select=os=ios&state=free    a pool with a filter
//   #history?lock=NAME&slot=NAME&at=TIME   who had a lock or a slot

/** @typedef {{kind: string, name: string, params: URLSearchParams}} DetailRoute */
/** @typedef {{view: string, params: URLSearchParams, detail?: DetailRoute}} Route */

/** @type {(kind: "lock" | "pool" | "fleet" | "session", name: string, filter?: Record<string, string>) => string} */
export function addressOf(kind, name, filter = {}) {
  const settings = Object.entries(filter).filter(([, value]) => value);
  const query = settings.map(
    ([key, value]) => `${escaped(key)}=${escaped(value).replaceAll("%3D", "=").replaceAll("%2C", ",")}`,
  );
  return `#${kind}/${escaped(name)}${query.length > 0 ? "?" : ""}${query.join("&")}`;
}

/** @type {(lock: string, slot?: string) => string} */
export const historyAddress = (lock, slot) => `#history?lock=${escaped(lock)}${slot ? `&slot=${escaped(slot)}` : ""}`;

/** @param {string} text */
const escaped = (text) =>
  encodeURIComponent(text)
    .replaceAll("%2F", "/")
    .replace(/[!'()*]|\.$/g, (c) => `%${c.charCodeAt(0).toString(16)}`); // a chat would end the link there

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // somebody has typed a name with a percent sign
  }
}

let lastList = "";

/** @returns {Route} */
export function currentRoute() {
  const [, kind, name, filter] =
    /^#(pool|fleet)\/([^?]+)\?(.*)/.exec(location.hash) ??
    /^#(lock|pool|fleet|session)\/(.+)/.exec(location.hash) ??
    [];
  if (kind && !history.state) history.replaceState(lastList || `#${kind}s`, "");
  lastList = kind ? history.state : location.hash || "#overview";
  const [view, ...query] = lastList.slice(1).split("?");
  return {
    view,
    params: new URLSearchParams(query.join("?")),
    detail: kind ? { kind, name: decode(name), params: new URLSearchParams(filter) } : undefined,
  };
}

/**
 * Goes to a list. The current one keeps its other parameters.
 * @param {Record<string, string>} changes an empty value removes a parameter
 * @param {{view?: string, replace?: boolean}} options
 */
export function showList(changes = {}, { view = currentRoute().view, replace = false } = {}) {
  const route = currentRoute();
  const params = view === route.view ? route.params : new URLSearchParams();
  for (const [name, value] of Object.entries(changes)) {
    if (value) params.set(name, value);
    else params.delete(name);
  }
  const query = String(params).replaceAll("%2F", "/").replaceAll("%3A", ":");
  const address = query ? `#${view}?${query}` : `#${view}`;
  if (replace) location.replace(address);
  else location.hash = address;
}

/**
 * Changes the filter of the pool or fleet that is shown. The back button skips these steps.
 * @param {"pool" | "fleet"} kind
 * @param {string} name
 * @param {Record<string, string>} changes an empty value removes a parameter
 */
export function filterDetail(kind, name, changes) {
  const filter = { ...Object.fromEntries(currentRoute().detail?.params ?? []), ...changes };
  history.replaceState(history.state, "", addressOf(kind, name, filter));
  dispatchEvent(new HashChangeEvent("hashchange")); // at once, or a refresh could undo a keystroke
}
