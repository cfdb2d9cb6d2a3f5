// Reads the history. The server lists holds only by their end, so the page must read many to find a few.
// It keeps what it has read, and a refresh reads only what is new.

import { get } from "./api.js";

/** @typedef {{lock?: string, find?: string, losses?: boolean}} Source */

export const largestPage = 1000;
const refreshedPage = 100;
/** Twice what the cluster keeps. It bounds the memory of a tab that stays open. */
const mostKept = 50_000;

/** @type {(source: Source, limit: number, after?: string) => Promise<PastHolds>} */
const readPage = (source, limit, after) => get("history", { readable: true, ...source, limit, after });

/**
 * Adds the next page of older records.
 * @type {(source: Source, known: PastHolds) => Promise<PastHolds>}
 */
export async function readOlder(source, known) {
  const page = await readPage(source, largestPage, known.next);
  return { ...known, history: [...known.history, ...page.history], next: page.next };
}

/**
 * Reads the newest records, and joins them to the known ones without a gap.
 * @param {Source} source
 * @param {PastHolds | undefined} known
 * @param {number} limit of the first page, if nothing is known
 * @param {(past: PastHolds) => boolean} suffice reports whether no older records are needed
 * @param {string[]} changed the tokens of known records that must be read again
 * @returns {Promise<PastHolds>}
 */
export async function readNewest(source, known, limit, suffice, changed = []) {
  if (!known || known.history.length > mostKept) return readPage(source, Math.min(limit, largestPage));
  let fresh = await readPage(source, Math.min(limit, refreshedPage + 1));
  while (fresh.next && !suffice(fresh)) {
    const last = fresh.history.at(-1)?.token;
    const overlap = known.history.findIndex((hold) => hold.token === last) + 1;
    const older = known.history.slice(overlap);
    if (overlap > 0 && !older.some(({ token }) => changed.includes(token))) {
      return { ...fresh, history: [...fresh.history, ...older], next: known.next };
    }
    fresh = await readOlder(source, fresh);
  }
  return fresh;
}
