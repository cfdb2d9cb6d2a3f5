/**
 * Sends the numbered requests of shared sessions in batches, and polls for the results of queued acquires.
 *
 * However many locks a client has, it has at most one call in each of five lanes. Renewals and releases
 * have lanes of their own, so that they never wait behind acquires or appends.
 */

import { randomUUID } from "node:crypto";
import { jitter, now, sleep } from "./clock.js";
import { type Cluster, Route } from "./cluster.js";
import { DlmError, InvalidArgumentError, UnavailableError } from "./errors.js";
import { SLOW_LINK, soon } from "./hold.js";
import type { Session } from "./session.js";
import { Standby } from "./standby.js";

const MOST_REQUESTS = 256;
const MOST_BYTES = 512 << 10; // below the default limit of common proxies
const HEDGE = 500;
const POLL = 5000; // a frozen follower can delay a grant by this long

export interface Loss {
  lock: string;
  token: string;
  reason: string;
  why?: string;
}

/** The result of one request. Each kind has only some of the fields. */
export interface Result {
  status: number;
  reason?: string;
  message?: string;
  token?: string;
  slots?: number[];
  held_ms?: number;
  limit_ms?: number;
  offset?: number;
  lost?: Loss[];
}

interface Polled {
  ended: boolean;
  position: number;
  results: { session: string; sequence: string; result: Result }[];
}

/** Since when the cluster has owed some progress, and the route that shows why. */
export interface Stall {
  since: number;
  route: Route;
}

/** One numbered request. It is repeated until it has a result or is dropped. */
export class Call {
  /** 0 until it is first sent. */
  sequence = 0;
  /** When it was first sent. */
  sent = Infinity;
  /** Whether it may be what makes a batch invalid. */
  alone = false;
  #done = false;

  /** `onError` is told when all servers refuse the client. The repeats go on. */
  constructor(
    readonly session: Session,
    readonly fields: string,
    readonly onResult: (result: Result, call: Call) => void,
    readonly onError?: (error: DlmError) => void,
  ) {}

  key(): string {
    return `${this.session.handle} ${this.sequence}`;
  }

  /** Stops the repeats. A copy that was sent may still take effect. */
  drop(): void {
    this.#done = true;
    this.session.unanswered.delete(this.sequence);
  }

  finish(result: Result): void {
    if (!this.wanted()) return;
    this.drop();
    this.onResult(result, this);
  }

  wanted(): boolean {
    return !this.#done && !this.session.dropped;
  }
}

export class Lane implements Stall {
  readonly route: Route;
  since = Infinity;
  busy = false;
  onIdle = (): void => {};
  #queue: Call[] = [];
  #batch: Call[] = [];

  constructor(
    private readonly channel: Channel,
    private readonly kind: "renewals" | "acquires" | "limited",
  ) {
    this.route = new Route(true, kind === "renewals");
  }

  add(call: Call): Call {
    this.#queue.push(call);
    if (!this.busy) soon(() => void this.#run()); // the calls of one step share a batch
    this.busy = true;
    return call;
  }

  /** Returns the calls that have been sent and may be sent again. */
  unanswered(): Map<string, Call> {
    return new Map([...this.#batch, ...this.#queue].filter((call) => call.sequence).map((call) => [call.key(), call]));
  }

  /** Gives up the batch in progress if nobody wants its results. */
  prune(): void {
    if (this.#batch.length > 0 && !this.#batch.some((call) => call.wanted())) this.route.interrupt();
  }

  async #run(): Promise<void> {
    let pause = 0;
    for (let batch = this.#take(); batch.length > 0; batch = this.#take()) {
      this.#batch = batch;
      const again = (await this.#send(batch)).filter((call) => call.wanted());
      this.#batch = [];
      this.#queue.unshift(...again);
      if (again.length < batch.length) this.since = Infinity;
      const longest = this.kind === "renewals" ? this.channel.renewalHedge() : 2000;
      pause = again.length > 0 ? Math.min(Math.max(2 * pause, 50), longest) : 0;
      if (pause) await sleep(pause * jitter(0.5, 1));
    }
    [this.busy, this.since] = [false, Infinity];
    this.onIdle();
  }

  #take(): Call[] {
    const batch: Call[] = [];
    const counts = new Map<Session, number>();
    let [size, taken] = [0, 0];
    for (const call of this.#queue) {
      if (call.wanted()) {
        const count = (counts.get(call.session) ?? 0) + 1;
        size += call.fields.length;
        const overShare = this.kind === "limited" && count > call.session.laneShare;
        const full = overShare || size > MOST_BYTES || batch.length === MOST_REQUESTS;
        if (batch[0] && (full || call.alone || batch[0].alone)) break;
        counts.set(call.session, count);
        if (!call.sequence) [call.sequence, call.sent] = [call.session.number(), now()];
        batch.push(call);
      }
      taken++;
    }
    this.#queue = this.#queue.slice(taken);
    return batch;
  }

  /** Returns the calls that have to be sent again. */
  async #send(batch: Call[]): Promise<Call[]> {
    const { channel, route } = this;
    const body = this.#encode(batch);
    const takes = body.length > 16 << 10 ? body.length / SLOW_LINK : 0;
    const hedge = this.kind === "renewals" ? channel.renewalHedge() : channel.cluster.hedge(HEDGE);
    this.since = Math.min(this.since, now() + takes);
    let response: { mailbox: string; results?: Result[] };
    try {
      const call = { path: "/v1/batch", body, hedge, takes, cluster: channel.clusterId, route };
      response = (await channel.cluster.call<typeof response>(call)).body;
      if (response.results?.length !== batch.length) throw new DlmError("the response to a batch lacks results", "bad_response");
    } catch (error) {
      return refused(batch, error as DlmError);
    }
    const again: Call[] = [];
    for (const [index, result] of response.results.entries()) {
      const call = batch[index]!;
      if (result.status === 503) {
        route.failures.set(channel.cluster.preferred, new UnavailableError(result.message!, result.reason!));
        again.push(call);
      } else if (result.status !== 202) {
        call.finish(result);
      } else if (call.wanted()) {
        call.session.unanswered.delete(call.sequence);
        channel.queued(call, response.mailbox);
        call.onResult(result, call);
      }
    }
    return again;
  }

  #encode(batch: Call[]): string {
    const others = new Map<Session, Set<number>>();
    const requests = batch.map(({ session, sequence, fields }) => {
      if (!others.has(session)) others.set(session, new Set(session.unanswered));
      others.get(session)!.delete(sequence);
      return `{"session":"${session.handle}","sequence":${sequence},${fields}}`;
    });
    const awaited = [...others].filter(([, all]) => all.size > 0).map(([{ handle }, all]) => ({ session: handle, sequences: [...all] }));
    const rest = awaited.length > 0 ? `,"awaited":${JSON.stringify(awaited)}` : "";
    return `{"client":"${this.channel.id}","requests":[${requests.join()}]${rest}}`;
  }
}

/** Deals with the refusal of a whole batch, and returns the calls to send again. */
function refused(batch: Call[], error: DlmError): Call[] {
  const invalid = error instanceof InvalidArgumentError;
  for (const call of batch) {
    call.alone = invalid;
    if (invalid && batch.length === 1) call.finish({ status: 400, reason: error.reason, message: error.message });
    else if (!invalid && call.wanted()) call.onError?.(error);
  }
  return batch;
}

/** The lanes of one client to one cluster. */
export class Channel {
  readonly id = randomUUID();
  readonly sessions = new Set<Session>();
  readonly renewals = new Lane(this, "renewals");
  readonly acquires = new Lane(this, "acquires");
  readonly releases = new Lane(this, "limited");
  readonly appends = new Lane(this, "limited");
  readonly #queued = new Map<string, Call>(); // in the order of asking
  readonly #poll: Stall = { since: Infinity, route: new Route(true) };
  readonly #standby: Standby;
  #mailbox = "";
  #position = 0;
  #polling = false;

  constructor(
    readonly cluster: Cluster,
    readonly clusterId: string,
  ) {
    this.#standby = new Standby(cluster, `{"client":"${this.id}","requests":[]}`, () => this.#queued.size > 0);
  }

  renewalHedge(): number {
    const ttl = Math.min(...[...this.sessions].map((session) => session.ttl));
    return Math.min(this.cluster.hedge(Math.min(2000, Math.max(250, ttl / 10))), Math.max(250, ttl / 4));
  }

  /** Returns the longest wait for an answer that a waiter needs. */
  stall(): Stall {
    return [this.acquires, this.renewals, this.#poll].reduce((a, b) => (b.since < a.since ? b : a));
  }

  remove(session: Session): void {
    this.sessions.delete(session);
    for (const [key, call] of this.#queued) if (call.session === session) this.#queued.delete(key);
    for (const lane of [this.renewals, this.acquires, this.releases, this.appends]) lane.prune();
    if (this.#queued.size === 0) this.#poll.route.interrupt();
    if (this.sessions.size === 0) this.#standby.stop();
  }

  queued(call: Call, mailbox: string): void {
    if (mailbox !== this.#mailbox) {
      this.#poll.route.interrupt();
      this.#askAgain();
      [this.#mailbox, this.#position] = [mailbox, 0];
    }
    this.#queued.set(call.key(), call);
    if (!this.#polling) void this.#keepPolling();
    this.#standby.start();
  }

  #askAgain(): void {
    for (const call of this.#queued.values()) this.acquires.add(call);
    this.#queued.clear();
  }

  async #keepPolling(): Promise<void> {
    this.#polling = true;
    while (this.#queued.size > 0) {
      const [mailbox, { route }] = [this.#mailbox, this.#poll];
      const body = { client: this.id, mailbox, after: this.#position, poll: POLL / 1000 };
      const call = { path: "/v1/batch/poll", body, hedge: this.cluster.hedge(HEDGE), takes: POLL, cluster: this.clusterId, route };
      this.#poll.since = now() + POLL;
      const reply = await this.cluster.call<Polled>(call).catch(() => undefined);
      if (route.interrupted || mailbox !== this.#mailbox) continue;
      if (reply && !reply.body.ended) {
        this.#position = reply.body.position;
        this.#deliver(reply.body);
        continue;
      }
      if (!reply) await sleep(jitter(500, 1000));
      this.#askAgain(); // if the servers refuse the client, that lane tells the waiters why
    }
    [this.#polling, this.#poll.since] = [false, Infinity];
  }

  #deliver({ results }: Polled): void {
    const overtaken = this.acquires.unanswered(); // a result can arrive before the news that it is queued
    for (const { session, sequence, result } of results) {
      const key = `${session} ${sequence}`;
      const call = this.#queued.get(key) ?? overtaken.get(key);
      this.#queued.delete(key);
      call?.finish(result);
    }
  }
}
