// Reads a time that the page itself has written, such as "Jan 8, 20:51:25 UTC+1" or "8. Jan., 20:51".

import { dateFormat, shownFormats } from "./format.js";

/** The browser's own, and those in which a colleague's page most likely wrote a time. */
const usualLocales = [undefined, "en-US", "en-GB"];
const dayMs = 24 * 60 * 60 * 1000;

/** @type {Record<string, string | undefined>} */
const numbers = { year: "\\d{4}", day: "\\d\\d?", hour: "\\d\\d?", minute: "\\d\\d", second: "\\d\\d" };

/** @param {string} text */
const escaped = (text) => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");

/**
 * Returns the parts of a text that has this format, and what follows them as its zone.
 * @type {(text: string, format: Intl.DateTimeFormat) => Record<string, string | undefined> | undefined}
 */
function partsOf(text, format) {
  const samples = Array.from({ length: 12 }, (_, month) => format.formatToParts(new Date(2027, month, 15)));
  const months = samples.map((parts) => parts.find(({ type }) => type === "month")?.value.toLowerCase() ?? "");
  const pieces = samples[0].map(({ type, value }) => {
    if (type === "month") return `(?<month>${months.map(escaped).join("|")})`;
    return numbers[type] ? `(?<${type}>${numbers[type]})` : escaped(value).replace(/[\s,]+/g, "[\\s,]+");
  });
  const parts = new RegExp(`^${pieces.join("")}(?<zone>\\s.*)?$`, "i").exec(text)?.groups;
  return parts && { ...parts, month: parts.month && String(months.indexOf(parts.month.toLowerCase()) + 1) };
}

/**
 * Rewrites a time as in "2027-01-08 20:51:25 UTC+1". A date without a year is its latest occurrence. Any
 * other text stays as it is.
 * @type {(text: string, now: number, locales?: (string | undefined)[]) => string}
 */
export function inNumbers(text, now, locales = usualLocales) {
  const formats = locales.flatMap((locale) => shownFormats.map((parts) => dateFormat(parts, locale)));
  const parts = formats.map((format) => partsOf(text, format)).find(Boolean);
  if (!parts) return text;
  const { year, month, day = "", hour, minute, second, zone = "" } = parts;
  const time = [hour, minute, second].filter(Boolean).join(":") + zone;
  if (!month) return time;
  const tomorrow = new Date(now + dayMs).toISOString(); // no zone is further ahead
  const date = `${month.padStart(2, "0")}-${day.padStart(2, "0")}`;
  const latestYear = Number(tomorrow.slice(0, 4)) - (date > tomorrow.slice(5, 10) ? 1 : 0);
  return `${year ?? latestYear}-${date} ${time}`;
}
