/**
 * Chooses among the tokens that a client's file has held.
 *
 * A session remembers the token of its last logged request, which works there even if it has expired or
 * the servers lack its key. So the earlier tokens are kept, for when the newest is refused.
 *
 * The server ends a client's mailbox whenever it accepts another token. So all batches and polls prefer the
 * same one, which changes only when the newest is offered, or after a refusal.
 */

import { now } from "./clock.js";
import { warn } from "./warnings.js";

/** Returns the tokens that a request may use, the best first. */
export type Choice = () => readonly string[];

const MOST_TOKENS = 8;
const FIRST_PAUSE = 1000; // before a refused token is offered again
const LONGEST_PAUSE = 10_000;
const LONGEST_COSTLY_PAUSE = 60_000; // after an offer that has ended the mailbox

/** A client without a token has the empty one. */
export class Tokens {
  /** The one that last opened or renewed a session. */
  confirmed: string;
  /** All sessions are renewed after each, so that they remember the newest token. */
  offers = 0;
  #newest: string;
  #kept: string[]; // the preferred one first
  #uses = new Map<string, number>(); // the opens and batches with each token, except the refused ones
  #offerAt = Infinity;
  #pause = FIRST_PAUSE;
  #warned = false;

  constructor(private readonly load: () => string = () => "") {
    this.confirmed = this.#newest = load();
    this.#kept = [this.#newest];
  }

  newest(): string {
    const token = this.load();
    if (token !== this.#newest) {
      [this.#newest, this.#pause, this.#warned] = [token, FIRST_PAUSE, false];
      this.#offer();
    }
    return token;
  }

  readonly forOpens: Choice = () => [this.newest()];

  readonly forReads: Choice = () => [this.newest(), ...this.#kept];

  readonly forBatches: Choice = () => {
    this.newest();
    return this.#kept;
  };

  maintain(time: number): void {
    if (this.newest() !== this.#kept[0] && time >= this.#offerAt) this.#offer();
  }

  countUse(token: string, change = 1): void {
    this.#uses.set(token, Math.max((this.#uses.get(token) ?? 0) + change, 0));
  }

  /** A session cannot remember a token that has only ever been refused. */
  maybeRemembered(): string[] {
    return this.#kept.filter((token) => this.#uses.get(token));
  }

  openedWith(token: string): void {
    this.countUse(token);
    this.confirmed = token;
    if (token === this.#newest && token !== this.#kept[0]) this.#offer();
  }

  /** Prefers a token because another was refused. Offers that end the mailbox are rarer. */
  fallBack(token: string, cause: string, { endedMailbox }: { endedMailbox: boolean }): void {
    if (this.#kept[0] === this.#newest && token !== this.#newest) {
      // A new key is usually refused once.
      if (this.#pause > FIRST_PAUSE && !this.#warned) {
        this.#warned = true;
        warn(`the new token is refused, so an earlier one stays in use: ${cause}`);
      }
      const pause = Math.min(this.#pause, endedMailbox ? LONGEST_COSTLY_PAUSE : LONGEST_PAUSE);
      [this.#offerAt, this.#pause] = [now() + pause, 2 * pause];
    }
    this.#prefer(token);
  }

  #offer(): void {
    this.offers++;
    this.#prefer(this.#newest);
  }

  #prefer(token: string): void {
    this.#kept = [...new Set([token, this.confirmed, this.#newest, ...this.#kept])].slice(0, MOST_TOKENS);
    this.#uses = new Map(this.#kept.map((kept) => [kept, this.#uses.get(kept) ?? 0]));
  }
}
