// How long to pause between requests whose cost grows with the lock table, in milliseconds.

import { coversAll } from "./permissions.js";

/**
 * The server finds a team's sessions by visiting its locks: every 20 s at 100,000 locks.
 * @param {Overview} [overview]
 */
export const sessionPause = (overview) => (overview && !coversAll(overview.may.read) ? overview.counts.locks / 5 : 0);

/**
 * A search may describe every lock: every two minutes at 100,000 locks.
 * @type {(view: string, searching: boolean, tookMs: number, overview?: Overview) => number}
 */
export function listPause(view, searching, tookMs, overview) {
  if (view === "sessions") return Math.max(sessionPause(overview), searching ? 10 * tookMs : 0);
  if (!searching) return 0;
  const forLocks = view === "locks" ? 1.2 * (overview?.counts.locks ?? 0) : 0;
  return Math.max(forLocks, 10 * tookMs);
}
