import { Alarm } from "./clock.js";

/** Limits how many requests run at once, and so how many connections they need. The others wait in order. */
export class Turns {
  readonly #running = new Set<Alarm>();
  readonly #waiting = new Set<Alarm>();

  constructor(private readonly most: number) {}

  /** Throws the signal's reason if it aborts before the turn has come. */
  async take<T>(action: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const [turn, mustWait] = [new Alarm(), this.#running.size >= this.most];
    (mustWait ? this.#waiting : this.#running).add(turn);
    try {
      if (mustWait) await turn.sleepUntil(Infinity, signal);
      return await action();
    } finally {
      this.#waiting.delete(turn);
      const [next] = this.#waiting;
      if (this.#running.delete(turn) && next) {
        this.#waiting.delete(next);
        this.#running.add(next);
        next.ring();
      }
    }
  }
}
