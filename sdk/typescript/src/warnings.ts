export function warn(message: string): void {
  process.emitWarning(message, "DlmWarning");
}

export function warnLate(name: string, late: number, ttl: number): void {
  if (late > ttl / 6) warn(`the renewal of "${name}" is ${Math.round(late)} ms late: the event loop was blocked, or the process paused`);
}
