/**
 * Notices a change of leader while a poll waits at a leader that has fallen silent.
 *
 * A follower closes the connections that it forwards when the leader changes. So an idle connection to a
 * second member tells a waiting client when to ask again, and a cluster that is only slow gets no extra load.
 */

import { Alarm, jitter, now, sleep } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { type Connection, Exchange } from "./connection.js";
import { Pool, type Server } from "./server.js";

const REFRESH = 20_000; // keeps servers and proxies from closing the connection as idle

export class Standby {
  #running?: AbortController;

  constructor(
    private readonly cluster: Cluster,
    private readonly probe: string,
    private readonly needed: () => boolean,
  ) {}

  start(): void {
    if (this.#running || this.cluster.servers.length < 2) return;
    const running = (this.#running = new AbortController());
    const pool = new Pool(2 * REFRESH);
    this.#run(pool, running.signal).catch(() => pool.close()); // only `stop` ends it with an error
  }

  stop(): void {
    this.#running?.abort();
    this.#running = undefined;
  }

  async #run(pool: Pool, signal: AbortSignal): Promise<void> {
    for (let [pause, turn] = [200, 0]; ; pool.close()) {
      await sleep(pause * jitter(0.5, 1), signal); // most waits are over by then
      if (!this.needed()) return this.stop();
      const others = this.cluster.servers.filter((server) => server !== this.cluster.preferred);
      if (await this.#watch(others[turn % others.length]!, pool, signal)) pause = 1000;
      else [pause, turn] = [Math.min(2 * pause, REFRESH), turn + 1];
    }
  }

  /** Keeps a connection to a server for as long as that is useful. Returns false if it does not answer. */
  async #watch(server: Server, pool: Pool, signal: AbortSignal): Promise<boolean> {
    do {
      const connection = await this.#ask(server, pool, signal);
      if (!connection) return false;
      const closed = new Alarm();
      connection.onClose = closed.ring;
      for (const refresh = now() + REFRESH; now() < refresh; ) {
        await closed.sleepUntil(now() + 1000, signal);
        if (server === this.cluster.preferred) return true;
        if (!connection.closed) continue;
        // The member answers as soon as it knows the new leader.
        if (this.needed() && (await this.#ask(server, server.shared, signal))) this.cluster.prefer(server);
        return true;
      }
    } while (this.needed());
    return true;
  }

  async #ask(server: Server, pool: Pool, signal: AbortSignal): Promise<Connection | undefined> {
    const ended = new Alarm();
    const exchange = new Exchange(ended.ring);
    server.send("/v1/batch", this.probe, exchange, pool);
    await ended.sleepUntil(now() + REFRESH, signal).finally(() => exchange.abort());
    return exchange.status === 200 && !exchange.connection?.closed ? exchange.connection : undefined;
  }
}
