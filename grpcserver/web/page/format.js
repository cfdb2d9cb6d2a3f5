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

/** @type {(time: number, precision: "day" | "minute" | "second") => string} */
export const clock = (time, precision) => new Date(time).toLocaleString(undefined, { day, minute, second }[precision]);

/** @type {Intl.DateTimeFormat[] | undefined} */
let momentFormats;

/**
 * Writes a time to the minute, with its day unless that is today.
 * @type {(time: number, now: number) => string}
 */
export function moment(time, now) {
  momentFormats ??= [minute, { ...day, ...minute }].map((parts) => new Intl.DateTimeFormat(undefined, parts));
  const [short, long] = momentFormats;
  return (new Date(time).toDateString() === new Date(now).toDateString() ? short : long).format(time);
}

/** @type {Intl.DateTimeFormat | undefined} It is slow to create, and a list has many dates. */
let dateFormat;

/** @param {string | number | undefined} time */
export function date(time) {
  dateFormat ??= new Intl.DateTimeFormat(undefined, { ...day, ...second, timeZoneName: "short" });
  return time ? dateFormat.format(new Date(time)) : "unknown";
}
