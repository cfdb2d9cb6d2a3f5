/**
 * Sends the numbered requests of shared sessions in batches, and polls for the results of queued acquires.
 *
 * However many locks a client has, it has at most one call in each of five lanes. Renewals and releases
 * have lanes of their own, so that they never wait behind acquires or appends. A background
 * release enters its lane at the end of the event loop's turn, unless a batch of acquires takes it along.
 */

import { randomUUID } from "node:crypto";
import { afterTurn, Alarm, jitter, now, sleep, soon, timerAt } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { AccessDeniedError, DlmError, errorOf, type Failure, InvalidArgumentError, UnavailableError } from "./errors.js";
import type { Stated } from "./lease.js";
import { ask, BATCH, call, type Copy, LARGE, type Query, Route, SLOW_LINK } from "./send.js";
import type { Slot } from "./slots.js";
import type { Choice } from "./tokens.js";

const MOST_REQUESTS = 256;
const MOST_BYTES = 512 << 10; // below the default limit of common proxies
const HEDGE = 500;
const TURN = 2000; // before a queued acquire is repeated with another token
const LONGEST_PAUSE = 2000; // before the repeat of a batch
const POLL = 5000; // a frozen follower can delay a grant by this long
const STANDBY_POLL = 10_000; // a client that has vanished counts as waiting for this long
const ENDED_UNUSED = "the session has ended; the server does not tell an expired token why";

export interface Opened {
  session: string;
  held_ms: number;
  window: number;
  features?: string[];
  may_idle?: boolean;
}

export interface Loss {
  lock: string;
  token: number | string;
  reason: string;
  why?: string;
}

/** The result of one request. Each kind has only some of the fields. */
export interface Result extends Failure, Stated {
  token?: number | string;
  slots?: number[];
  named_slots?: Slot[];
  also?: { lock: string; token: number | string; slots?: number[] }[];
  held_ms?: number;
  may_idle?: boolean;
  stamp_ms?: number;
  drift_ppm?: number;
  offset?: number;
  lost?: Loss[];
}

interface Answered {
  mailbox: string;
  leader?: string;
  results: Result[];
}

interface Polled {
  ended: boolean;
  position: number;
  results: { session: string; sequence: number; result: Result }[];
}

/** The numbered requests of one session. */
export class Window {
  readonly handle: string;
  readonly ttl: number;
  readonly mostAcquires: number;
  /** How many of its requests fit into a batch of releases or of appends. */
  readonly laneShare: number;
  /** How many releases fit into a batch of acquires. */
  readonly mostDelayed: number;
  /** Whether the leader that opened it could change the value of a hold in a batch. One of 0.12 cannot. */
  readonly setsValues: boolean;
  readonly unanswered = new Set<number>();
  closing = false;
  dropped = false;
  /** Whether a batch or a release was refused, and nothing has succeeded since. */
  refused = false;
  /** Whether it takes no acquires until it is renewed with the newest token. */
  outdated = false;
  /** Whether it has had no lock for a while, and no acquire has got a result since. */
  idle = false;
  #last = 0;

  /** `token` has opened or last renewed it. `screen` sees each failure before the call's own handler. */
  constructor(
    readonly channel: Channel,
    opened: Opened,
    public token: string,
    readonly screen: (failure: Partial<Result>) => void,
  ) {
    [this.handle, this.ttl] = [opened.session, opened.held_ms];
    this.setsValues = opened.features?.includes("batch_value") ?? false;
    // It has room for the acquires, a batch of releases, one of appends, and a renewal.
    const size = Math.max(4, opened.window);
    [this.mostAcquires, this.laneShare] = [(size - 2) >> 1, Math.max(1, size >> 3)];
    this.mostDelayed = Math.min(this.laneShare, size - this.mostAcquires - 2 * this.laneShare - 1);
    channel.windows.add(this);
  }

  renewedWith(token: string): void {
    const { tokens } = this.channel.cluster;
    this.token = tokens.confirmed = token;
    this.outdated &&= token !== tokens.newest();
  }

  number(): number {
    this.unanswered.add(++this.#last);
    return this.#last;
  }
}

/** One numbered request. It is repeated until it has a result or is dropped. */
export class Call {
  /** Its request as JSON, without the braces. */
  readonly fields: string;
  /** 0 until it is first sent. */
  sequence = 0;
  /** When it was first sent. */
  sent = Infinity;
  /** Whether it may be what makes a batch invalid. */
  alone = false;
  /** The reason of a failure that says nothing about the session. */
  foreseen = "";
  /** Whether a copy may have taken effect although it got no result. */
  doubtful = false;
  /** Whether it has been in the server's queue. */
  queued = false;
  /** The tokens that its session has not taken. */
  denied: readonly string[] = [];
  /** The server's message about the last of them. */
  denial = "";
  #done = false;

  /** `onError` is told when all servers refuse the client. The repeats go on. At `neededBy`, a lock is lost without the result. */
  constructor(
    readonly window: Window,
    request: object,
    readonly onResult: (result: Result, call: Call) => void,
    readonly onError?: (error: DlmError) => void,
    readonly neededBy = Infinity,
  ) {
    this.fields = JSON.stringify(request).slice(1, -1);
  }

  /** Returns the tokens for its repeat after a denial. */
  tokens(): string[] {
    const known = [this.window.token, ...this.window.channel.cluster.tokens.forBatches()];
    return [...known.filter((token) => !this.denied.includes(token)), ...this.denied];
  }

  key(): string {
    return `${this.window.handle} ${this.sequence}`;
  }

  /** Stops the repeats. A copy that was sent may still take effect. */
  drop(): void {
    this.#done = true;
    this.window.unanswered.delete(this.sequence);
  }

  finish(result: Result): void {
    if (!this.wanted()) return;
    this.drop();
    if (result.status === 200) this.window.refused = false;
    else if (result.reason !== this.foreseen) this.window.screen(result);
    this.onResult(result, this);
  }

  wanted(): boolean {
    return !this.#done && !this.window.dropped;
  }
}

export class Lane {
  readonly route = new Route();
  /** When a batch last got results, even if they only asked for a repeat. */
  answered = -Infinity;
  #busy = false;
  #queue: Call[] = [];
  #batch: Call[] = [];

  constructor(
    private readonly channel: Channel,
    private readonly kind: "renewals" | "acquires" | "limited",
  ) {}

  add(call: Call): Call {
    this.#queue.push(call);
    if (!this.#busy) soon(() => void this.#run()); // the calls of one step share a batch
    this.#busy = true;
    return call;
  }

  /** Returns the result of a call, or throws its failure. */
  async ask(window: Window, request: object, patience: number, signal?: AbortSignal): Promise<Result> {
    const answered = new Alarm();
    let outcome: Result | DlmError | undefined;
    const settle = (first: Result | DlmError): void => {
      outcome ??= first;
      answered.ring();
    };
    const call = this.add(new Call(window, request, settle, settle));
    try {
      await answered.sleepUntil(now() + patience, signal);
      outcome ??= this.route.error();
    } finally {
      call.drop();
      this.prune();
    }
    if (outcome instanceof DlmError) throw outcome;
    if (outcome.reason === "bad_response" && call.doubtful) throw new UnavailableError(outcome.message!, "unavailable");
    if (outcome.status !== 200) throw errorOf(outcome);
    return outcome;
  }

  /** Returns the calls that may still be sent. */
  calls(): Call[] {
    return [...this.#batch, ...this.#queue];
  }

  /** Gives up the batch in progress if nobody wants its results. */
  prune(): void {
    if (this.#batch.length > 0 && !this.#batch.some((call) => call.wanted())) this.route.interrupt();
  }

  async #run(): Promise<void> {
    let pause = 0;
    while (this.#queue.length > 0) {
      // Repeats would pile up the releases.
      if (this.kind === "acquires" && !pause) this.#queue.unshift(...this.channel.takeDelayed());
      const batch = this.#take();
      if (batch.length === 0) break;
      this.#batch = batch;
      const again = (await this.#send(batch)).filter((call) => call.wanted());
      this.#batch = [];
      // New acquires may be refused for long, and must not crowd out the repeats of queued ones.
      if (again.length > 0) this.#queue = [...again, ...this.#queue].sort((a, b) => Number(b.queued) - Number(a.queued));
      if (again.length < batch.length) this.route.progressed();
      const longest = this.kind === "renewals" ? this.channel.renewalHedge() : LONGEST_PAUSE;
      pause = again.length > 0 ? Math.min(Math.max(2 * pause, 50), longest) : 0;
      if (pause) await sleep(pause * jitter(0.5, 1));
    }
    this.#busy = false;
    this.route.progressed();
  }

  #take(): Call[] {
    const batch: Call[] = [];
    const counts = new Map<Window, number>();
    let [size, taken] = [0, 0];
    for (const call of this.#queue) {
      if (call.wanted()) {
        const count = (counts.get(call.window) ?? 0) + 1;
        size += call.fields.length;
        const overShare = this.kind === "limited" && count > call.window.laneShare;
        const full = overShare || size > MOST_BYTES || batch.length === MOST_REQUESTS;
        if (batch[0] && (full || call.alone || batch[0].alone)) break;
        if (batch[0] && call.denied.join() !== batch[0].denied.join()) break;
        counts.set(call.window, count);
        if (!call.sequence) [call.sequence, call.sent] = [call.window.number(), now()];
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
    const query = this.#queryOf(batch);
    route.expect(now() + query.takes);
    const { unrefused } = route;
    let answer: Copy<Answered>;
    try {
      answer = await ask(channel.cluster, query);
      endSessions(batch, answer.unused);
      answer.checked();
    } catch (error) {
      for (const call of batch) call.doubtful ||= route.unrefused > unrefused;
      // A lease that runs out then names the cause.
      if (error instanceof AccessDeniedError) route.failures.set(channel.cluster.preferred, error);
      return refused(batch, error as DlmError);
    }
    return this.#deliver(batch, answer);
  }

  #queryOf(batch: Call[]): Query & { takes: number } {
    const [{ channel }, first, renews] = [this, batch[0]!, this.kind === "renewals"];
    const body = this.#encode(batch);
    return {
      path: BATCH,
      body,
      signature: "results",
      takes: body.length > LARGE ? body.length / SLOW_LINK : 0,
      hedge: renews ? channel.renewalHedge() : channel.cluster.hedge(HEDGE),
      cluster: channel.clusterId,
      route: this.route,
      reserved: renews || first.window.idle, // the renewals keep that connection open
      upkeep: first.window.idle && this.kind !== "acquires",
      neededBy: renews ? () => this.#neededBy() : undefined,
      tokens: this.#chooseTokens(first),
    };
  }

  #chooseTokens(first: Call): Choice {
    const { tokens } = this.channel.cluster;
    if (first.denied.length === 0) return tokens.forBatches;
    tokens.fallBack(first.tokens()[0]!, first.denial, { endedMailbox: true });
    return () => first.tokens();
  }

  /** Returns the calls that have to be sent again. */
  #deliver(batch: Call[], { body, server, token, refused: [refusal] }: Copy<Answered>): Call[] {
    const { channel, route } = this;
    this.answered = now();
    if (refusal) channel.cluster.tokens.fallBack(token, String(refusal.body.message), { endedMailbox: false });
    const leaderChanged = channel.leader !== undefined && channel.leader !== body.leader;
    channel.leader = body.leader;
    for (const window of leaderChanged ? channel.windows : []) window.screen({ reason: "leader_changed" });
    const again: Call[] = [];
    for (const [index, result] of body.results.entries()) {
      const call = batch[index]!;
      if (result.status === 503) {
        route.failures.set(server, new UnavailableError(result.message!, result.reason!));
        [call.doubtful, call.denied] = [true, []];
        again.push(call);
      } else if (result.status === 403 && this.#mayNeedAnother(call, token)) {
        [call.denied, call.denial] = [[...call.denied, token], result.message ?? ""];
        // Waiters that need different tokens take turns, which must be slow.
        if (call.queued) timerAt(now() + channel.cluster.hedge(TURN), () => this.add(call));
        else again.push(call);
      } else if (result.status !== 202) {
        if (this.kind === "renewals" && result.status === 200) call.window.renewedWith(token);
        call.finish(result);
      } else if (call.wanted()) {
        [call.queued, call.denied] = [true, []];
        call.window.unanswered.delete(call.sequence);
        channel.queued(call, body.mailbox);
        call.onResult(result, call);
      }
    }
    return again;
  }

  /** Reports whether a denial may only mean that the session remembers another token. */
  #mayNeedAnother(call: Call, token: string): boolean {
    const tried = [token, ...call.denied];
    if (call.denied.includes(token) || call.tokens().every((other) => tried.includes(other))) return false;
    if (token !== call.window.token || call.queued || this.kind === "renewals") return true;
    // A later token may have reached the session since its renewal. A new acquire can move instead.
    return token !== this.channel.cluster.tokens.newest() && !call.fields.startsWith('"op":"acquire"');
  }

  #neededBy(): number {
    return Math.min(...this.calls().map((call) => call.neededBy).filter((moment) => moment > now()));
  }

  #encode(batch: Call[]): string {
    const requests = batch.map(({ window, sequence, fields }) => `{"session":"${window.handle}","sequence":${sequence},${fields}}`);
    return `{"client":"${this.channel.id}","requests":[${requests.join()}]${awaitedBeside(batch)}}`;
  }
}

/** Returns the field that lists the other unanswered requests of a batch's sessions, if there are any. */
function awaitedBeside(batch: Call[]): string {
  const { window: first } = batch[0]!;
  const isAll = first.unanswered.size === batch.length && batch.every((call) => call.window === first && first.unanswered.has(call.sequence));
  if (isAll) return "";
  const others = new Map<Window, Set<number>>();
  for (const { window, sequence } of batch) others.getOrInsertComputed(window, () => new Set(window.unanswered)).delete(sequence);
  const awaited = [...others].filter(([, all]) => all.size > 0).map(([{ handle }, all]) => ({ session: handle, sequences: [...all] }));
  return awaited.length > 0 ? `,"awaited":${JSON.stringify(awaited)}` : "";
}

/** Ends the sessions of a refused batch, if the leader says that no session uses their tokens. */
function endSessions(batch: Call[], unused: readonly string[]): void {
  for (const call of batch) {
    if (unused.includes(call.window.token)) call.finish({ status: 410, reason: "session_ended", message: ENDED_UNUSED });
  }
}

/** Deals with the refusal of a whole batch, and returns the calls to send again. */
function refused(batch: Call[], error: DlmError): Call[] {
  const invalid = error instanceof InvalidArgumentError;
  for (const call of batch) {
    call.alone = invalid;
    call.window.refused ||= !(error instanceof UnavailableError);
    if (invalid && batch.length === 1) call.finish({ status: 400, reason: error.reason, message: error.message });
    if (invalid || !call.onError || !call.wanted()) continue;
    call.window.screen({ reason: error.reason });
    call.onError(error);
  }
  return batch;
}

/** The lanes of one client to one cluster. */
export class Channel {
  readonly id = randomUUID();
  readonly windows = new Set<Window>();
  readonly renewals = new Lane(this, "renewals");
  readonly acquires = new Lane(this, "acquires");
  readonly releases = new Lane(this, "limited");
  readonly appends = new Lane(this, "limited");
  leader: string | undefined;
  /** The session that was last left without locks. Only that one may stay open for long. */
  lastUsed?: Window;
  readonly #queued = new Map<string, Call>(); // in the order of asking
  readonly #route = new Route();
  readonly #delayed: Call[] = []; // releases
  #standby?: AbortController;
  #mailbox = "";
  #position = 0;
  #polling = false;

  constructor(
    readonly cluster: Cluster,
    readonly clusterId: string,
  ) {}

  /** Sends a release with the next batch of acquires, or in its own lane when this turn is over. No timer is that short. */
  delayRelease(call: Call): void {
    if (this.#delayed.length >= call.window.mostDelayed) return void this.releases.add(call);
    if (this.#delayed.length === 0) afterTurn(this.#sendDelayed);
    this.#delayed.push(call);
  }

  takeDelayed(): Call[] {
    return this.#delayed.splice(0);
  }

  readonly #sendDelayed = (): void => {
    for (const call of this.takeDelayed()) this.releases.add(call);
  };

  renewalHedge(): number {
    const ttl = Math.min(...[...this.windows].map((window) => window.ttl));
    return Math.min(this.cluster.hedge(Math.min(2000, Math.max(250, ttl / 10))), Math.max(250, ttl / 4));
  }

  /**
   * Returns where a waiter has been without an answer that it needs for the longest time.
   *
   * It does not matter to a `queued` one that new acquires are refused, as during an issuer's outage.
   */
  stall(queued = false): Route {
    const routes = [this.acquires.route, this.renewals.route, this.#route];
    if (queued && now() < this.acquires.answered + LONGEST_PAUSE + this.cluster.retryFor) routes.shift();
    return routes.reduce((a, b) => (b.owedSince < a.owedSince ? b : a));
  }

  drop(window: Window): void {
    window.dropped = true;
    this.windows.delete(window);
    for (const [key, call] of this.#queued) if (call.window === window) this.#queued.delete(key);
    for (const lane of [this.renewals, this.acquires, this.releases, this.appends]) lane.prune();
    if (this.#queued.size === 0) this.#route.interrupt();
    if (this.windows.size === 0) this.#standby?.abort();
  }

  queued(call: Call, mailbox: string): void {
    if (mailbox !== this.#mailbox) {
      this.#askAgain();
      [this.#mailbox, this.#position] = [mailbox, 0];
    }
    this.#queued.set(call.key(), call);
    if (!this.#polling) void this.#keepPolling();
    if (!this.#standby && this.cluster.servers.length > 1) void this.#standBy();
  }

  #askAgain(): void {
    this.#route.interrupt();
    for (const call of this.#queued.values()) this.acquires.add(call);
    this.#queued.clear();
  }

  async #keepPolling(): Promise<void> {
    this.#polling = true;
    while (this.#queued.size > 0) {
      const route = this.#route;
      route.expect(now() + POLL);
      const [mailbox, reply] = [this.#mailbox, await this.#askMailbox({ takes: POLL, hedge: this.cluster.hedge(HEDGE), route })];
      route.progressed();
      if (route.interrupted || mailbox !== this.#mailbox) continue;
      if (reply && !reply.body.ended) {
        this.#position = reply.body.position;
        this.#deliver(reply.body);
        continue;
      }
      if (!reply) await sleep(jitter(500, 1000));
      this.#askAgain(); // if the servers refuse the client, that lane tells the waiters why
    }
    this.#polling = false;
  }

  /**
   * Notices a change of leader while the poll waits at a leader that has fallen silent.
   *
   * A follower closes the connections that it forwards when the leader changes. So a second, long poll
   * through another member ends at once then, and a cluster that is only slow gets no extra load.
   */
  async #standBy(): Promise<void> {
    const { signal } = (this.#standby = new AbortController());
    await sleep(jitter(100, 200)); // most waits are over by then
    for (; this.#queued.size > 0 && !signal.aborted; await sleep(jitter(500, 1000))) {
      const [mailbox, reply] = [this.#mailbox, await this.#askMailbox({ takes: STANDBY_POLL, hedge: POLL, aside: true, signal })];
      if (!reply?.body.ended || mailbox !== this.#mailbox) continue;
      this.cluster.preferred = reply.server;
      this.#askAgain();
    }
    this.#standby = undefined;
  }

  #askMailbox(how: Partial<Query> & { takes: number }): Promise<Copy<Polled> | undefined> {
    const body = { client: this.id, mailbox: this.#mailbox, after: this.#position, poll: how.takes / 1000 };
    const query = { path: `${BATCH}/poll`, body, signature: "results", cluster: this.clusterId, tokens: this.cluster.tokens.forBatches };
    return call<Polled>(this.cluster, { ...query, ...how }).catch(() => undefined);
  }

  #deliver({ results }: Polled): void {
    // A result can arrive before the news that it is queued.
    const overtaken = new Map(this.acquires.calls().filter((call) => call.sequence).map((call) => [call.key(), call]));
    for (const { session, sequence, result } of results) {
      const key = `${session} ${sequence}`;
      const call = this.#queued.get(key) ?? overtaken.get(key);
      this.#queued.delete(key);
      call?.finish(result);
    }
  }
}
