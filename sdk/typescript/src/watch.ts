/** Follows the events of one lock. They only say when to read it, because a watch can be cut or hang. */

import { StringDecoder } from "node:string_decoder";
import { Attempt } from "./attempt.js";
import { Alarm, jitter, now, sleep } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { Turns } from "./turns.js";

export const SILENCE = 20_000; // a healthy watch carries a line every 15 s
const MOST_WATCHES = 8; // each has a connection; further users read every second instead
const MOST_READS = 4;

/** What a cluster and the fake both offer. It misses no change after its start. */
export interface Watch {
  /** Whether it has had an event since it last broke. */
  readonly live: boolean;
  /** Starts it, unless its client has too many, and reports whether it runs. It can be repeated. */
  start(): boolean;
}

export interface Watcher {
  onEvent(text: string): void;
  /** The watch then connects again, but only a read finds a server that works. */
  onBreak(): void;
  /** Ends the watch. */
  readonly signal: AbortSignal;
}

/** Limits the connections of one client's observers and workers. */
export class Watches {
  open = 0;
  readonly reads = new Turns(MOST_READS);
}

export class ClusterWatch implements Watch {
  live = false;
  #started = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly watches: Watches,
    private readonly name: string,
    private readonly watcher: Watcher,
  ) {}

  start(): boolean {
    if (!this.#started && this.watches.open < MOST_WATCHES) void this.#run();
    return this.#started;
  }

  async #run(): Promise<void> {
    const { signal } = this.watcher;
    this.#started = true;
    this.watches.open++;
    while (!signal.aborted) {
      await this.#follow().catch(() => {}); // only the signal ends it with an error
      this.live = false;
      await sleep(jitter(200, 1000), signal).catch(() => {});
      this.watcher.onBreak();
    }
    this.watches.open--;
  }

  /** Reads one watch until it ends or falls silent, or the client turns to another server. */
  async #follow(): Promise<void> {
    const [server, ended, decoder] = [this.cluster.preferred, new Alarm(), new StringDecoder()];
    const exchange = new Attempt(ended.ring);
    let [heard, rest] = [now(), ""];
    exchange.onPiece = (piece) => {
      const lines = (rest + decoder.write(piece)).split("\n");
      [heard, rest] = [now(), lines.pop()!];
      for (const line of lines.filter((line) => line.startsWith("data:"))) {
        this.live = true;
        this.watcher.onEvent(line.slice(5));
      }
    };
    const path = `/v1/watch?lock=${encodeURIComponent(this.name)}`;
    exchange.start(this.cluster.tokens.forReads, () => server.send(path, undefined, exchange, server.shared));
    try {
      while (!exchange.ended && server === this.cluster.preferred && now() - heard < SILENCE) {
        await ended.sleepUntil(now() + 500, this.watcher.signal);
      }
    } finally {
      exchange.abort();
    }
  }
}
