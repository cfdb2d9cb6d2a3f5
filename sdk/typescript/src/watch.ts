/** Follows the events of one lock. They only say when to read it, because a watch can be cut or hang. */

import { StringDecoder } from "node:string_decoder";
import { jitter, now, sleep, TICK } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { call } from "./send.js";

export const SILENCE = 20_000; // a healthy watch carries a line every 15 s
const FIRST_LINE = 5000; // a proxy may hold it back, so further copies would only cost connections
const MOST_WATCHES = 8; // each has a connection; further users read every second instead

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

export class ClusterWatch implements Watch {
  live = false;
  #started = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly name: string,
    private readonly watcher: Watcher,
  ) {}

  start(): boolean {
    if (!this.#started && this.cluster.watches < MOST_WATCHES) void this.#run();
    return this.#started;
  }

  async #run(): Promise<void> {
    const { signal } = this.watcher;
    this.#started = true;
    this.cluster.watches++;
    while (!signal.aborted) {
      await this.#follow().catch(() => {}); // the reads report errors
      this.live = false;
      await sleep(jitter(200, 1000), signal).catch(() => {});
      this.watcher.onBreak();
    }
    this.cluster.watches--;
  }

  /** Reads one watch until it ends or falls silent, or the client turns to another server. */
  async #follow(): Promise<void> {
    const [{ cluster }, { signal }] = [this, this.watcher];
    const [path, hedge] = [`/v1/watch?lock=${encodeURIComponent(this.name)}`, cluster.hedge(FIRST_LINE)];
    const copy = await call(cluster, { path, streams: true, hedge, deadline: now() + hedge, signal });
    const decoder = new StringDecoder();
    try {
      for (let [heard, rest] = [now(), ""]; copy.server === cluster.preferred && now() - heard < SILENCE; ) {
        const piece = await copy.read(now() + TICK, signal);
        if (!piece && copy.ended) return;
        if (!piece) continue;
        const lines = (rest + decoder.write(piece)).split("\n");
        [heard, rest] = [now(), lines.pop()!];
        for (const line of lines.filter((line) => line.startsWith("data:"))) {
          this.live = true;
          this.watcher.onEvent(line.slice(5));
        }
      }
    } finally {
      copy.abort();
    }
  }
}
