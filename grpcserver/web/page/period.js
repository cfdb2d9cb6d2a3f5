// The time that a user asks about, such as "6:15" or "2027-01-05T06:15:32Z".

import { offsetAt, zoneAt } from "./format.js";
import { inNumbers } from "./showntime.js";

/** @typedef {{from: number, to: number}} Period a minute or a second, without its end */

const second = 1000;
const minute = 60 * second;
const day = 24 * 60 * minute;

const datePart = /(?:(?<date>\d{4}-\d\d-\d\d)(?:T|,? +))?/;
const timePart = /(?<hours>\d\d?):(?<minutes>\d\d)(?::(?<seconds>\d\d)(?:[.,]\d+)?)? *(?<half>am|pm)?/;
const zonePart = / *(?<utc>Z|UTC|GMT)?(?:(?<sign>[+-])(?<zoneHours>[01]?\d)(?::?(?<zoneMinutes>[0-5]\d))?)?/;
const pattern = new RegExp(`^${datePart.source}${timePart.source}${zonePart.source}$`, "i");

const examples = "Write it like 6:15, 18:15:30, 2027-01-05 06:15, 6:15 UTC or 6:15 UTC+2.";

/** @param {number} n */
const twoDigits = (n) => String(n).padStart(2, "0");

/**
 * Writes what a clock at this offset shows, as in "2027-01-05T06:15:00".
 * @type {(time: number, offset: number) => string}
 */
const wallClock = (time, offset) => new Date(time + offset * minute).toISOString().slice(0, 19);

/** @typedef {Record<string, string | undefined>} Parts */

/** @param {Parts} parts */
function timeOfDay({ hours, minutes, seconds = "00", half }) {
  const afternoon = half?.toLowerCase() === "pm" ? 12 : 0;
  const hour = half && Number(hours) <= 12 ? (Number(hours) % 12) + afternoon : Number(hours);
  return `${twoDigits(hour)}:${minutes}:${seconds}`;
}

/**
 * Returns undefined for the browser's zone.
 * @param {Parts} parts
 */
function statedOffset({ utc, sign, zoneHours, zoneMinutes = "0" }) {
  if (sign) return Number(`${sign}1`) * (60 * Number(zoneHours) + Number(zoneMinutes));
  return utc ? 0 : undefined;
}

/**
 * Lists the instants at which the browser's clock shows a time: none or two around a change of daylight
 * saving time.
 * @param {number} wall that time, as if it were in UTC
 */
function localInstants(wall) {
  const offsets = new Set([offsetAt(wall - day), offsetAt(wall + day)]);
  return [...offsets].filter((offset) => offsetAt(wall - offset * minute) === offset).map((o) => wall - o * minute);
}

/**
 * A time without a date is its latest occurrence. The result is a string if there is a problem.
 * @type {(text: string, now: number) => Period | string}
 */
export function parsePeriod(text, now) {
  /** @type {Parts | undefined} */
  const parts = (pattern.exec(text.trim()) ?? pattern.exec(inNumbers(text.trim(), now)))?.groups;
  if (!parts) return `"${text}" is not a time. ${examples}`;
  const [time, offset] = [timeOfDay(parts), statedOffset(parts)];
  const present = wallClock(now, offset ?? offsetAt(now));
  const latestDate = time <= present.slice(11) ? present : wallClock(Date.parse(`${present}Z`) - day, 0);
  const shown = `${parts.date ?? latestDate.slice(0, 10)}T${time}`;
  const wall = Date.parse(`${shown}Z`);
  if (Number.isNaN(wall) || wallClock(wall, 0) !== shown) return `There is no such date or time: "${text}".`;
  const instants = offset === undefined ? localInstants(wall) : [wall - offset * minute];
  if (instants.length === 0) return `The clocks skipped "${text}" in your time zone.`;
  if (instants.length > 1) {
    return `The clocks showed "${text}" twice in your time zone. Add ${instants.map(zoneAt).join(" or ")}.`;
  }
  return { from: instants[0], to: instants[0] + (parts.seconds ? second : minute) };
}

/** @type {(period: Period, offset: number) => string} */
const startOf = ({ from, to }, offset) => wallClock(from, offset).slice(0, to - from === minute ? 16 : 19);

/**
 * Writes a period for an address, where it means the same on every day and in every zone.
 * @param {Period} period
 */
export const inUTC = (period) => `${startOf(period, 0)}Z`;

/** @param {Period} period */
export const inOwnZone = (period) =>
  `${startOf(period, offsetAt(period.from)).replace("T", " ")} ${zoneAt(period.from)}`;
