// Repeats a request while the page is visible.

import { asFailure } from "./api.js";

const intervalMs = 2000;
const longestIntervalMs = 120_000;
/** After this long without a response, the data counts as stale. */
const patienceMs = 4000;
/** The same for data that is already old, as in a tab that was hidden. It avoids a flash of the warning. */
const graceMs = 200;

/** @typedef {(tookMs: number) => number} Pace gives the pause after a costly request, in milliseconds */

/** @template {object} T */
export class Feed {
  /** @type {T | undefined} The last result. It outlasts a failure, unless start has changed the request. */
  data;
  /** @type {import("./api.js").Failure | undefined} */
  failure;
  overdue = false;
  /** The data was already old when the current request began. */
  resumed = false;
  /** When data arrived. */
  updated = 0;
  /** The pause before the next request. */
  pauseMs = intervalMs;

  /** @type {((previous?: T) => Promise<T>) | undefined} */
  #load;
  /** @type {Pace | undefined} */
  #pace;
  #timer = 0;
  /** Numbers the requests, so that a late response to an earlier one is dropped. */
  #request = 0;
  /** The data answers an earlier request. It stays only for a moment, to avoid a flicker. */
  #superseded = false;
  #changed;

  /** @param {() => void} changed */
  constructor(changed) {
    this.#changed = changed;
    document.addEventListener("visibilitychange", () => {
      if (!document.hidden) this.refresh();
    });
  }

  /**
   * @param {(previous?: T) => Promise<T>} load is called again at once if its result is unfinished
   * @param {Pace} [pace]
   */
  start(load, pace) {
    this.#load = load;
    this.#pace = pace;
    this.#superseded = true;
    this.refresh();
  }

  /** Also forgets the data. */
  stop() {
    clearTimeout(this.#timer);
    this.#request++;
    this.#load = this.data = this.failure = undefined;
    this.overdue = false;
  }

  async refresh() {
    if (!this.#load) return;
    const request = ++this.#request;
    const began = performance.now();
    this.resumed = this.data !== undefined && Date.now() - this.updated > this.pauseMs + patienceMs;
    this.#after(this.resumed ? graceMs : patienceMs, () => {
      this.overdue = true;
      if (this.#superseded) this.data = undefined;
      this.#changed();
    });
    const [result] = await Promise.allSettled([this.#load(this.data)]);
    if (request !== this.#request) return;
    this.overdue = false;
    if (result.status === "fulfilled") this.#succeed(result.value, performance.now() - began);
    else this.#fail(result.reason);
    this.#after(this.pauseMs, () => {
      if (!document.hidden) this.refresh();
    });
    this.#changed();
  }

  /**
   * @param {T} data
   * @param {number} tookMs
   */
  #succeed(data, tookMs) {
    this.data = data;
    this.#superseded = false;
    this.failure = undefined;
    this.updated = Date.now();
    const restMs = this.#pace?.(tookMs) ?? 0;
    const unfinished = "unfinished" in data && data.unfinished;
    this.pauseMs = unfinished ? 0 : Math.min(Math.max(intervalMs, restMs), longestIntervalMs);
  }

  /** @param {unknown} error */
  #fail(error) {
    this.failure = asFailure(error);
    if (this.#superseded) this.data = undefined;
    this.pauseMs = intervalMs * (1 + Math.random()); // or a quota would always refuse the same feed
  }

  /** @type {(ms: number, then: () => void) => void} */
  #after(ms, then) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(then, ms);
  }
}
