/** The clock for leases, and waiting by it. All times are milliseconds. */

import { performance } from "node:perf_hooks";

/** The longest sleep. Timers stand still during a suspend, so a sleeper must read the clock again. */
export const TICK = 500;

// The real ones, whatever a test framework installs later.
const { Date, setTimeout, setInterval, setImmediate } = globalThis;
const monotonic = performance.now.bind(performance);
export const cancel = clearTimeout;
/** Runs an action before the event loop next waits. */
export const afterTurn = (action: () => void): void => void setImmediate(action);

const NOISE = 20;
/** `Date.now` as of the first reading. A test that replaces it later does not simulate a suspend. */
let wallClock: (() => number) | undefined;
let offset = Infinity;
let jumped = 0;

/**
 * Returns monotonic time plus the wall clock's forward jumps, because Node's monotonic clock does not
 * count a suspend. A jump can only shorten a lease.
 */
export function now(): number {
  wallClock ??= Date.now.bind(Date);
  const wall = wallClock();
  const after = monotonic();
  if (Math.abs(wall - after - offset) > NOISE) followJump(wallClock);
  return after + jumped;
}

function followJump(readWall: () => number): void {
  const [before, wall, after] = [monotonic(), readWall(), monotonic()];
  // The process may be paused between the readings, so only a jump beyond both bounds is certain.
  if (wall - after > offset + NOISE) {
    jumped += wall - after - offset;
    offset = wall - after;
  } else if (wall - before < offset - NOISE) {
    offset = wall - before;
  }
}

/** Returns a clock that also follows a test which moves the global `Date` forward. */
export function testClock(): () => number {
  let [time, real, mocked] = [0, monotonic(), globalThis.Date.now()];
  return () => {
    const [nextReal, nextMocked] = [monotonic(), globalThis.Date.now()];
    const [passed, moved] = [nextReal - real, nextMocked - mocked];
    time += moved > passed + 1 ? moved : passed; // Date has whole milliseconds
    [real, mocked] = [nextReal, nextMocked];
    return time;
  };
}

export function jitter(low: number, high: number): number {
  return low + Math.random() * (high - low);
}

/** Lets one task sleep until a moment, or until something wakes it. The sleep lets the process exit. */
export class Alarm {
  #rung = false;
  #wake?: () => void;

  readonly ring = (): void => {
    this.#rung = true;
    this.#wake?.();
  };

  readonly #reminder = new Reminder(this.ring);

  /** Throws the signal's reason if it aborts. */
  async sleepUntil(moment: number, signal?: AbortSignal): Promise<void> {
    signal?.addEventListener("abort", this.ring);
    this.#reminder.set(moment);
    if (!this.#rung && !signal?.aborted) await new Promise<void>((resolve) => (this.#wake = resolve));
    this.#reminder.set(Infinity);
    signal?.removeEventListener("abort", this.ring);
    this.#rung = false;
    signal?.throwIfAborted();
  }
}

export function sleep(duration: number, signal?: AbortSignal): Promise<void> {
  return new Alarm().sleepUntil(now() + duration, signal);
}

/** Sets a timer that lets the process exit. */
export function timerAt(moment: number, action: () => void): NodeJS.Timeout {
  return setTimeout(action, Math.max(0, Math.ceil(moment - now()))).unref();
}

/** Runs an action at a moment that is usually put off before it comes. That does not touch the timer. */
export class Reminder {
  moment = Infinity;
  #timer?: NodeJS.Timeout;
  #timerAt = Infinity;

  constructor(private readonly action: () => void) {}

  set(moment: number): void {
    this.moment = moment;
    if (moment >= this.#timerAt) return;
    cancel(this.#timer);
    this.#timerAt = Math.min(moment, now() + TICK);
    this.#timer = timerAt(this.#timerAt, this.#onTimer);
  }

  readonly #onTimer = (): void => {
    this.#timerAt = Infinity;
    if (now() < this.moment) return this.set(this.moment);
    // After a blocked event loop, timers run first. A response that puts the moment off may be waiting in its socket.
    afterTurn(() => {
      if (now() < this.moment) return;
      this.moment = Infinity;
      this.action();
    });
  };
}

/** Runs an action after the current step. */
export function soon(action: () => void): void {
  void Promise.resolve().then(action);
}

let reasonsToRun = 0;
let running: NodeJS.Timeout | undefined;

/** Keeps the process running until the returned function is called. That can be repeated. */
export function keepRunning(): () => void {
  running ??= setInterval(() => {}, 2 ** 30);
  if (reasonsToRun++ === 0) running.ref();
  let ended = false;
  return () => {
    if (!ended && --reasonsToRun === 0) running?.unref();
    ended = true;
  };
}
