/**
 * Lets a client without sessions follow a replaced certificate or a moved host name.
 *
 * Its kept connections would otherwise open the next session under the old name, or at the old address. A
 * client with sessions keeps them, because those sessions may work nowhere else.
 */

import { keepRunning, now } from "./clock.js";
import type { Server } from "./server.js";
import type { Settings } from "./settings.js";

const INTERVAL = 1000; // between lookups

export class KeptConnections {
  #hasSessions = (): boolean => false;
  #lookedUp = -Infinity;
  #awaited?: Promise<unknown>;

  constructor(
    private readonly servers: readonly Server[],
    private readonly settings: Settings,
  ) {}

  /** Call it before a request. A promise waits for a lookup no longer than a new connection would. */
  dropOutdated(): Promise<unknown> | undefined {
    if (this.#hasSessions()) return undefined;
    const current = this.settings.tls?.();
    if (current) for (const server of this.servers) server.dropOldCertificates(current);
    this.#lookUpIfDue();
    return this.#awaited;
  }

  /** However short the session is, the first request after it waits for a lookup. */
  onSession(hasSessions: () => boolean): void {
    [this.#hasSessions, this.#lookedUp] = [hasSessions, -Infinity];
  }

  #lookUpIfDue(): void {
    const age = now() - this.#lookedUp;
    if (age < INTERVAL) return;
    this.#lookedUp = now();
    const lookups = this.servers.filter((server) => server.mayHaveMoved()).map((server) => server.dropOldAddresses());
    if (lookups.length === 0 || age <= 2 * INTERVAL) return; // a steady stream of reads does not wait
    this.#awaited = Promise.all(lookups)
      .then(() => (this.#awaited = undefined))
      .finally(keepRunning());
  }
}
