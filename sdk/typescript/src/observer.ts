/**
 * Follows an election.
 *
 * Every reported state comes from a linearizable read, so states never go back in time, whichever
 * server answers. A watch only tells the observer when to read, and a periodic read covers a watch
 * that hangs.
 */

import { Alarm, jitter, link, now } from "./clock";
import { type Cluster, parse, pathOf } from "./cluster";

const SILENCE = 20_000; // a healthy watch carries a line every 15 s

/** The winner of an election: its fencing token, and the value that it published. */
export interface Leader {
  readonly token: bigint;
  readonly value: string;
}

interface LockInfo {
  holders: { mode: string; token: string; revoked?: boolean; value?: string; value_base64?: string }[];
}

function leaderOf(lock: LockInfo | undefined): Leader | null {
  const holder = lock?.holders.find(({ mode, revoked }) => mode === "exclusive" && !revoked);
  if (!holder) return null;
  return { token: BigInt(holder.token), value: holder.value ?? Buffer.from(holder.value_base64 ?? "", "base64").toString() };
}

function same(a: Leader | null, b: Leader | null): boolean {
  return a?.token === b?.token && a?.value === b?.value;
}

/** @internal */
export class Observer {
  readonly #changed = new Alarm();
  #leader: Leader | null = null;

  constructor(
    private readonly cluster: Cluster,
    private readonly name: string,
    private readonly within: number,
    private readonly signal: AbortSignal,
  ) {}

  async *states(): AsyncGenerator<Leader | null, void, undefined> {
    await this.#read(now());
    void this.#watch();
    for (;;) {
      const reported = this.#leader;
      yield reported;
      for (let confirmed = now(); same(this.#leader, reported); confirmed = await this.#read(confirmed)) {
        await this.#changed.sleepUntil(now() + Math.min(this.within / 3, SILENCE) * jitter(0.8, 1), this.signal);
      }
    }
  }

  async #read(confirmed: number): Promise<number> {
    const reply = await this.cluster.call<LockInfo>({
      path: pathOf("locks", this.name),
      deadline: confirmed + this.within,
      hedge: Math.min(1000, this.within / 10),
      signal: this.signal,
    });
    this.#leader = leaderOf(reply.body);
    return reply.sent;
  }

  async #watch(): Promise<void> {
    while (!this.signal.aborted) {
      await this.#follow().catch(() => {}); // the read reports what matters
      await new Promise((resolve) => setTimeout(resolve, jitter(200, 1000)).unref());
      this.#changed.ring(); // the read finds a server that works
    }
  }

  /** Reads one watch until it ends or falls silent, or the client turns to another server. */
  async #follow(): Promise<void> {
    const server = this.cluster.preferred;
    const stream = new AbortController();
    const unlink = link(this.signal, stream);
    let heard = now();
    const guard = setInterval(() => {
      if (server !== this.cluster.preferred || now() - heard > SILENCE) stream.abort();
    }, 1000).unref();
    try {
      const response = await server.request(`/v1/watch?lock=${encodeURIComponent(this.name)}`, undefined, stream.signal, true);
      let rest = "";
      for await (const piece of response.setEncoding("utf8")) {
        heard = now();
        const lines = (rest + (piece as string)).split("\n");
        rest = lines.pop()!;
        for (const line of lines.filter((line) => line.startsWith("data:"))) {
          const { locks, anew } = parse(line.slice(5)) as { locks: LockInfo[]; anew?: boolean };
          if ((anew || locks.length > 0) && !same(leaderOf(locks.at(-1)), this.#leader)) this.#changed.ring();
        }
      }
    } finally {
      clearInterval(guard);
      unlink();
    }
  }
}
