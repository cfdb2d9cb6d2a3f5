/** Decides whether a worker is cut off from the cluster, and when to say so. It has no clock. */

/** How long an answer may take, and how long a worker is cut off before it warns. */
const PATIENCE = 5000;
const WARNING_GAP = 60_000;

export class Contact {
  /** That of the latest join or lookup. */
  failure?: Error;
  #cutOffFrom = -Infinity; // unless an answer comes first
  #warnsAt?: number;
  #warned = false;

  isCutOff(now: number): boolean {
    return now >= this.#cutOffFrom;
  }

  onAsk(now: number): void {
    this.#cutOffFrom = Math.min(this.#cutOffFrom, now + PATIENCE);
  }

  onAnswer(): void {
    [this.failure, this.#cutOffFrom, this.#warnsAt] = [undefined, Infinity, undefined];
  }

  /** The error is missing if only the servers' silence is known. */
  onFailure(error?: Error): void {
    [this.failure, this.#cutOffFrom] = [error, -Infinity];
  }

  /** Returns what to log now. Call it after each event, and at `next`. */
  news(now: number): "cut_off" | "restored" | undefined {
    if (!this.isCutOff(now)) {
      const warned = this.#warned;
      this.#warned = false;
      return warned ? "restored" : undefined;
    }
    this.#warnsAt ??= now + PATIENCE;
    if (now < this.#warnsAt) return undefined;
    [this.#warned, this.#warnsAt] = [true, now + WARNING_GAP];
    return "cut_off";
  }

  next(): number {
    return this.#warnsAt ?? this.#cutOffFrom;
  }
}
