/** Sets the values of holds. One request at a time runs for each, so that its latest value is applied last. */

import type { Hold } from "./hold.js";
import { Turns } from "./turns.js";

const MOST_AT_ONCE = 64;

export class Publisher {
  readonly #wanted = new Map<Hold, string>(); // of the holds whose value is being set
  readonly #turns = new Turns(MOST_AT_ONCE);

  /** The request is repeated when the promise of `onError` has resolved. It keeps its turn until then, which bounds the repeats. */
  constructor(private readonly onError: (hold: Hold, error: unknown) => Promise<void>) {}

  set(hold: Hold, value: string): void {
    const busy = this.#wanted.has(hold);
    this.#wanted.set(hold, value);
    if (!busy) void this.#run(hold);
  }

  async #run(hold: Hold): Promise<void> {
    let confirmed: string | undefined;
    while (hold.isHeld() && confirmed !== this.#wanted.get(hold)) {
      confirmed = await this.#turns.take(() => this.#send(hold));
    }
    this.#wanted.delete(hold);
  }

  /** Returns the value that the hold has now. That is unknown after a failure, which may have taken effect. */
  async #send(hold: Hold): Promise<string | undefined> {
    const value = this.#wanted.get(hold)!;
    try {
      await hold.setValue(value);
      return value;
    } catch (error) {
      if (hold.isHeld()) await this.onError(hold, error);
      return undefined;
    }
  }
}
