// Requests to the server, and the token that they carry.

const timeoutMs = 10_000;

/** A failed request. Its message is for the user. */
export class Failure extends Error {
  /**
   * @param {string} message
   * @param {number} status of the server's response, or 0 if there was none
   */
  constructor(message, status = 0) {
    super(message);
    this.status = status;
  }
}

// The token is no cookie, so no other site can make the browser send it.
let token = "";
try {
  token = sessionStorage.getItem("token") ?? "";
} catch {
  // The browser forbids storage.
}

/** From the latest response that had it, even a refusal. */
export let clusterID = "";

/** @type {string[]} From the latest overview. A cluster never loses one. */
let features = [];

/** @param {string} name */
export const hasFeature = (name) => features.includes(name);

export const hasToken = () => token !== "";

/** @param {string} text is empty to sign out */
export function setToken(text) {
  token = text;
  try {
    if (text) sessionStorage.setItem("token", text);
    else sessionStorage.removeItem("token");
  } catch {
    // The token lasts until the page is reloaded.
  }
}

/**
 * Keeps IDs and tokens as strings. The pattern cannot match within a string, whose quotes are escaped.
 * @param {string} text
 */
const parse = (text) => JSON.parse(text.replace(/("(?:token|session|next)":)(\d+)/g, '$1"$2"'));

/** @param {string} path */
const urlOf = (path) => new URL(`v1/${path}`, location.origin + location.pathname); // which may have a proxy's prefix

/** The server itself never responds with this status. */
const unauthorized = 401;
const probeMs = 3000;

/**
 * Reports whether a proxy wants its own password in the header that the token would take.
 * @param {string} candidate
 */
export async function proxyRefuses(candidate) {
  const response = await fetch(urlOf("status"), {
    headers: { Authorization: `Bearer ${candidate}` },
    credentials: "omit", // or a refusal would make the browser forget the password, and ask for it
    redirect: "manual",
    signal: AbortSignal.timeout(probeMs),
  }).catch(() => undefined);
  const challenge = response?.headers.get("WWW-Authenticate") ?? "";
  return response?.status === unauthorized && /\b(basic|digest|negotiate|ntlm)\b/i.test(challenge);
}

/** @typedef {Record<string, string | string[] | number | boolean | undefined>} Fields */

/**
 * @param {string} path
 * @param {Fields} query leaves out its empty values
 * @param {Fields} [body]
 */
async function request(path, query, body) {
  const url = urlOf(path);
  for (const [name, value] of Object.entries(query)) {
    if (value) url.searchParams.set(name, String(value));
  }
  const headers = new Headers(body && { "Content-Type": "application/json" });
  if (token) headers.set("Authorization", `Bearer ${token}`);
  let response, text;
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    response = await fetch(url, { method: body ? "POST" : "GET", body: JSON.stringify(body), headers, signal });
    text = await response.text();
  } catch {
    throw new Failure("The server is not responding");
  }
  const json = response.headers.get("Content-Type")?.startsWith("application/json");
  if (response.status === unauthorized || (response.status === 403 && !json)) {
    throw new Failure(`A proxy has refused the request with status ${response.status}`);
  }
  if (!json) {
    throw new Failure(`The server is not responding (the proxy reports ${response.status})`);
  }
  clusterID = response.headers.get("Dlm-Cluster-Id") ?? clusterID;
  const answer = parse(text);
  features = answer.features ?? features;
  if (response.ok) return answer;
  const older = answer.reason === "no_such_path";
  throw new Failure(older ? "The leader runs another version, so reload this page" : answer.message, response.status);
}

/** @type {<Path extends keyof Responses>(path: Path, query?: Fields) => Promise<Responses[Path]>} */
export const get = (path, query = {}) => request(path, query);

/**
 * Sends a change. The name of its lock or pool is in the query, where no browser or proxy rewrites it.
 * @type {(path: string, name: string, body: Fields) => Promise<{rejected_waiters?: number}>}
 */
export const post = (path, name, body) =>
  request(path, { name }, body).catch((error) => {
    const { status, message } = asFailure(error);
    throw status ? error : new Failure(`${message}. The change may or may not have been made.`);
  });

/** @param {unknown} error */
export const asFailure = (error) => (error instanceof Failure ? error : new Failure(String(error)));

/**
 * Reads a lock, which may be free, with the full description of its pool.
 * @type {(name: string) => Promise<LockState>}
 */
export async function getLock(name) {
  const { locks, now } = await get("locks", { readable: true, prefix: name, limit: 1, parties: 1000 });
  const lock = locks.find((l) => l.lock === name);
  if (lock && !lock.pool) return { ...lock, now };
  return { lock: name, holders: [], waiters: [], ...lock, now, pool: await getPool(name) };
}

/** @param {string} name */
export async function getPool(name) {
  const { pools } = await get("pools", { prefix: name, limit: 1 });
  return pools.find((p) => p.pool === name);
}
