import { inspect } from "node:util";

export function warn(message: string): void {
  process.emitWarning(message, "DlmWarning");
}

/** Node prints the detail below the message, and listeners get it as `warning.detail`. */
export function warnOfError(message: string, error: unknown): void {
  process.emitWarning(message, { type: "DlmWarning", detail: inspect(error) });
}

export function warnLate(name: string, late: number, ttl: number): void {
  if (late > ttl / 6) warn(`the renewal of "${name}" is ${Math.round(late)} ms late: the event loop was blocked, or the process paused`);
}
