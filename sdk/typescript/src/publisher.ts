/** Sets the values of holds. One request at a time runs for each, so that its latest value is applied last. */

import type { Hold } from "./hold.js";
import { Turns } from "./turns.js";

const MOST_AT_ONCE = 64;

export class Publisher {
  readonly #wanted = new Map<Hold, string>(); // of the holds whose value is being set
  readonly #turns = new Turns(MOST_AT_ONCE);

  /** The request is repeated when the promise of `onError` has resolved. */
  constructor(private readonly onError: (error: unknown) => Promise<void>) {}

  set(hold: Hold, value: string): void {
    const busy = this.#wanted.has(hold);
    this.#wanted.set(hold, value);
    if (!busy) void this.#run(hold);
  }

  async #run(hold: Hold): Promise<void> {
    let confirmed: string | undefined;
    while (hold.isHeld() && confirmed !== this.#wanted.get(hold)) {
      const value = this.#wanted.get(hold)!;
      try {
        await this.#turns.take(() => hold.setValue(value));
        confirmed = value;
      } catch (error) {
        confirmed = undefined; // it may have taken effect
        if (hold.isHeld()) await this.onError(error);
      }
    }
    this.#wanted.delete(hold);
  }
}
