// Numbers, durations and dates in words.

/** @type {(n: number, noun: string, plural?: string) => string} */
export const count = (n, noun, plural = `${noun}s`) => `${n.toLocaleString()} ${n === 1 ? noun : plural}`;

/** @type {(slots: number[]) => string} */
export const slotList = (slots) => `${slots.length === 1 ? "slot" : "slots"} ${slots.join(", ")}`;

/**
 * Writes a duration in its two largest units.
 * @param {number} seconds
 */
export function duration(seconds) {
  const s = Math.floor(Math.max(seconds, 0));
  const minutes = Math.floor(s / 60);
  const hours = Math.floor(minutes / 60);
  if (s < 60) return `${s} s`;
  if (minutes < 60) return `${minutes} min ${s % 60} s`;
  if (hours < 48) return `${hours} h ${minutes % 60} min`;
  return `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/**
 * Is more exact than duration, so that short runs can be compared.
 * @param {number} seconds
 */
export const lasted = (seconds) => (seconds < 10 ? `${seconds.toFixed(1)} s` : duration(seconds));

const day = /** @type {const} */ ({ month: "short", day: "numeric" });
const minute = /** @type {const} */ ({ hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const second = /** @type {const} */ ({ ...minute, second: "2-digit" });

/** The formats of moment and date, which showntime.js reads back. */
export const shownFormats = /** @type {const} */ ([
  minute,
  { ...day, ...minute },
  { ...day, ...second },
  { year: "numeric", ...day, ...second },
]);

/**
 * The order and the names are the locale's, but the calendar and the digits are those of the rest of the page.
 * @type {(parts: Intl.DateTimeFormatOptions, locale?: string) => Intl.DateTimeFormat}
 */
export const dateFormat = (parts, locale) =>
  new Intl.DateTimeFormat(locale, { ...parts, calendar: "gregory", numberingSystem: "latn" });

/** @type {(time: number, precision: "day" | "minute" | "second") => string} */
export const clock = (time, precision) => new Date(time).toLocaleString(undefined, { day, minute, second }[precision]);

/** @type {Intl.DateTimeFormat[] | undefined} */
let momentFormats;

/**
 * Writes a time to the minute, with its day unless that is today.
 * @type {(time: number, now: number) => string}
 */
export function moment(time, now) {
  momentFormats ??= shownFormats.slice(0, 2).map((parts) => dateFormat(parts));
  const [short, long] = momentFormats;
  return (new Date(time).toDateString() === new Date(now).toDateString() ? short : long).format(time);
}

/**
 * Returns by how many minutes the browser's zone is ahead of UTC.
 * @param {number} time
 */
export const offsetAt = (time) => -Math.round(new Date(time).getTimezoneOffset());

/**
 * Names the browser's zone by its offset, because abbreviations such as CST have several meanings.
 * @param {number} time
 */
export function zoneAt(time) {
  const offset = offsetAt(time);
  if (offset === 0) return "UTC";
  const [hours, minutes] = [Math.floor(Math.abs(offset) / 60), Math.abs(offset) % 60];
  return `UTC${offset > 0 ? "+" : "-"}${hours}${minutes > 0 ? `:${String(minutes).padStart(2, "0")}` : ""}`;
}

/** @type {Intl.DateTimeFormat[] | undefined} They are slow to create, and a list has many dates. */
let dateFormats;

/**
 * Writes a time with its zone, and with its year unless that is the current one.
 * @param {string | number | undefined} time
 */
export function date(time) {
  if (!time) return "unknown";
  dateFormats ??= shownFormats.slice(2).map((parts) => dateFormat(parts));
  const [short, long] = dateFormats;
  const instant = new Date(time);
  const format = instant.getFullYear() === new Date().getFullYear() ? short : long;
  return `${format.format(instant)} ${zoneAt(instant.getTime())}`;
}
