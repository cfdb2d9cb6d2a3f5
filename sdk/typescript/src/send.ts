/**
 * Gets a request answered by any of the servers. Every request of this library goes this way, and is safe to repeat.
 *
 * A timeout cannot tell a frozen server from a distant one. So a late copy goes on while the next
 * server gets one too, and the first answer wins.
 */

import { Alarm, jitter, now, timerAt } from "./clock.js";
import { type Cluster, LONGEST_HEDGE } from "./cluster.js";
import { Exchange } from "./connection.js";
import { DlmError, errorOf, type Failure, InvalidArgumentError, ServerTooOldError, UnavailableError } from "./errors.js";
import { connectionError, neverConnected, type Server } from "./server.js";
import { WITHHELD } from "./settings.js";
import type { Choice } from "./tokens.js";

export const BATCH = "/v1/batch";
export const SLOW_LINK = 100; // bytes per millisecond
export const LARGE = 16 << 10; // bytes from which the size of a request matters
const LARGE_TOKEN = /("token":\s*)(\d{17,}|9\d{15})/g; // quotes inside JSON text are escaped, so only keys match
const FEW_COPIES = 3; // with fewer addresses than that, one may get several copies

export interface Query {
  path: string;
  /** Without a body, the request is a GET. */
  body?: object | string;
  /** A field that dlm's answer has, and a proxy's own lacks. For a stream, it is a header. */
  signature?: string;
  /** Whether the first piece of the body counts as the answer. The caller then reads it, and aborts it. */
  streams?: boolean;
  deadline?: number;
  signal?: AbortSignal;
  /** How long the request should take, and how much later the next server gets a copy too. */
  takes?: number;
  hedge?: number;
  /** If set, only answers from this cluster count. */
  cluster?: string;
  route?: Route;
  /** Whether it may use the connections that are left for renewals. */
  reserved?: boolean;
  /** Whether it only renews or closes idle sessions, and so need not follow a new certificate or address. */
  upkeep?: boolean;
  /** Returns when a lock will be lost without the answer. */
  neededBy?: () => number;
  /** Whether it avoids the preferred server. */
  aside?: boolean;
  /** The server at which the stream that it continues has broken off. */
  broken?: Server;
  /** By default, those for reads. */
  tokens?: Choice;
  /** Whether a proxy's refusal is final, with the reason "route_refused". */
  refusable?: boolean;
}

/** What the sending needs of any body, or of one of its results. */
interface Answer extends Partial<Failure> {
  limit?: number;
  expired_unused?: boolean;
  results?: Answer[];
  result?: Answer;
}

export function pathOf(kind: string, name: string, action?: string): string {
  return `/v1/${kind}/${encodeURIComponent(name)}${action ? `/${action}` : ""}`;
}

/** Parses an object. A token that a number may not hold exactly becomes a string. */
export function parse(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text.search(LARGE_TOKEN) < 0 ? text : text.replace(LARGE_TOKEN, '$1"$2"'));
    return typeof value === "object" && value ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the copy that dlm has answered, also with an error. */
export function ask<Body>(cluster: Cluster, query: Query): Promise<Copy<Body>> {
  return new Sending(cluster, query).run() as Promise<Copy<Body>>;
}

/** Like `ask`, but throws the answer if it is an error. */
export async function call<Body>(cluster: Cluster, query: Query): Promise<Copy<Body>> {
  return (await ask<Body>(cluster, query)).checked();
}

/** One copy of a request, for one server and with one token. */
export class Copy<Body = unknown> extends Exchange {
  /** It is missing only if the response is not dlm's. */
  body!: Body & Answer;
  cluster = "";
  /** The copies with better tokens, which its server has refused. */
  refused: readonly Copy[] = [];
  /** The tokens that no session uses, if the leader has marked all that a batch's sessions may remember. */
  unused: readonly string[] = [];

  /** From `late` on, its address may get another copy. At `limit`, it counts as lost. */
  constructor(
    readonly query: Query,
    alarm: Alarm,
    readonly server: Server,
    readonly sent: number,
    readonly late: number,
    readonly limit: number,
  ) {
    super(alarm, query.streams);
  }

  checked(): this {
    if (this.status >= 300) throw errorOf({ ...this.body, status: this.status });
    return this;
  }
}

/**
 * Carries one request at a time, with one copy for each address, or a few if there are few addresses.
 *
 * A route that its user keeps lets an overtaken copy run on. So a slow cluster costs neither new connections
 * nor a growing number of requests.
 */
export class Route {
  readonly copies = new Set<Copy>();
  /** Those of the current request. */
  readonly failures = new Map<Server, DlmError>();
  readonly alarm = new Alarm();
  interrupted = false;
  /** Since when the cluster has owed it some progress. */
  owedSince = Infinity;
  /** How many of its copies may have taken effect. */
  unrefused = 0;

  expect(moment: number): void {
    this.owedSince = Math.min(this.owedSince, moment);
  }

  progressed(): void {
    this.owedSince = Infinity;
  }

  /** Ends the current request with an error. */
  interrupt(): void {
    this.interrupted = true;
    this.alarm.ring();
  }

  /** Returns one error that names each server's failure. */
  error(): DlmError {
    const silent = [...new Set([...this.copies].map((copy) => copy.server))].filter((server) => !this.failures.has(server));
    const causes = [
      ...[...this.failures].map(([server, error]) => `${server.address.text}: ${error.message}`),
      ...silent.map((server) => `${server.address.text}: no response`),
    ].join("; ");
    const lasting = this.failures.values().find((error) => !(error instanceof UnavailableError));
    if (lasting) return new (lasting.constructor as typeof DlmError)(causes, lasting.reason);
    return new UnavailableError(`no server answered in time (${causes || "none was asked"})`, "unavailable");
  }
}

/** Decides when to send the next copy of one request, where, and with which token. */
export class Sending {
  private readonly route: Route;
  readonly #body?: string;
  readonly #tokens: Choice;
  readonly #first: Server;
  #queue: Server[]; // whose turn is next
  #hedge: number;
  #sent = 0;
  #nextCopy = -Infinity;
  #backoff = 25;

  constructor(
    private readonly cluster: Cluster,
    readonly query: Query,
  ) {
    const { servers, preferred } = cluster;
    this.route = query.route ?? new Route();
    this.#body = typeof query.body === "object" ? JSON.stringify(query.body) : query.body;
    this.#tokens = query.tokens ?? cluster.tokens.forReads;
    this.#hedge = query.hedge ?? cluster.hedge();
    this.#first = preferred;
    const start = query.broken ? servers.indexOf(query.broken) + 1 : servers.indexOf(preferred);
    this.#queue = servers.slice(query.aside ? start + 1 : start).concat(servers.slice(0, start));
  }

  async run(): Promise<Copy> {
    const { route } = this;
    const { signal, upkeep, deadline = Infinity } = this.query;
    if (route.failures.size > 0) route.failures.clear();
    route.interrupted = false;
    const lookup = upkeep ? undefined : this.cluster.dropOutdated();
    if (lookup) await lookup;
    signal?.throwIfAborted();
    try {
      while (!route.interrupted) {
        const time = now();
        for (const copy of route.copies) {
          const answered = this.#examine(copy, time);
          if (answered) return answered;
        }
        if (this.#queue.length === 0 || time >= deadline) break;
        const server = time >= this.#nextCopy && this.#choose(time);
        if (server) this.#addCopy(server, time);
        let wake = this.#nextCopy > time ? Math.min(deadline, this.#nextCopy) : deadline;
        for (const { late, limit } of route.copies) wake = Math.min(wake, limit, late > time ? late : limit);
        await route.alarm.sleepUntil(wake, signal);
      }
      throw route.error();
    } finally {
      for (const copy of this.#own()) {
        if (this.query.route && !route.interrupted) timerAt(copy.limit, () => copy.abort());
        else copy.abort();
      }
    }
  }

  /** The route's other copies belong to earlier requests. */
  #own(): Copy[] {
    return [...this.route.copies].filter((copy) => copy.query === this.query);
  }

  /** Behind a load balancer, a further copy to the same address may reach another member. */
  #mayBalance(): boolean {
    return this.cluster.servers.length < FEW_COPIES;
  }

  #choose(time: number): Server | undefined {
    if (this.route.copies.size === 0) return this.#queue[0];
    const [copies, own] = [[...this.route.copies], this.#own()];
    const busy = (this.#mayBalance() ? own : copies).filter((copy) => time < copy.late);
    const server = this.#queue.find((server) => !busy.some((copy) => copy.server === server));
    if (!server || !this.#mayBalance() || copies.length < FEW_COPIES) return server;
    if (!this.query.neededBy) return undefined;
    const surplus = copies.find((copy) => copy !== own[0])!; // a slow server answers the oldest first
    surplus.abort();
    this.route.copies.delete(surplus);
    return server;
  }

  #without(server: Server): Server[] {
    return this.#queue.filter((other) => other !== server);
  }

  #addCopy(server: Server, time: number): void {
    const { route, query } = this;
    const { neededBy, takes = 0 } = query;
    let pause = this.#hedge * (this.#own().length + 1);
    // The copies come faster as the loss nears, unless the cluster is slow.
    if (this.#mayBalance() && neededBy) pause = Math.min(pause, Math.max((neededBy() - time) / 3, 3 * this.cluster.latency, 100));
    const late = this.#mayBalance() ? time + takes + pause : Infinity;
    this.#queue = [...this.#without(server), server];
    // After a failure, a poll may have gone to a frozen server. Its silence would show that too late.
    const patience = query.route && route.failures.size > 0 ? 0 : takes;
    this.#nextCopy = time + patience + pause;
    this.#sent++;
    route.unrefused++;
    this.#send(new Copy(query, route.alarm, server, time, late, time + takes + 4 * this.#hedge), this.#tokens()[0]!);
  }

  #send(copy: Copy, token: string): void {
    const { path, reserved = false, broken } = this.query;
    copy.token = token;
    if (path === BATCH) this.cluster.tokens.countUse(token);
    this.route.copies.add(copy);
    copy.server.send(path, this.#body, copy, reserved, this.#sent > 1 || broken !== undefined);
  }

  /** Removes a copy that is answered or lost. Returns the answer if that settles the request. */
  #examine(copy: Copy, time: number): Copy | undefined {
    if (!copy.isAnswered() && time < copy.limit) return;
    this.route.copies.delete(copy);
    copy.body = (copy.isStream() ? {} : parse(copy.text()))!;
    const isRefused = this.#refusesToken(copy);
    if (isRefused && this.query.path === BATCH) this.cluster.tokens.countUse(copy.token, -1);
    if (copy.query !== this.query) return void copy.abort();
    const answer = isRefused ? this.#tryNextToken(copy) : copy;
    if (!answer) return;
    try {
      this.#judge(answer);
    } catch (error) {
      return void this.#failed(answer, error as DlmError, time);
    }
    copy.server.failure = undefined;
    if (copy.server !== this.#first) {
      if (!this.query.aside) this.cluster.preferred = copy.server;
    } else if (this.route.failures.size === 0 && !this.query.takes) {
      this.cluster.latency = (this.cluster.latency + time - copy.sent) / 2;
    }
    return answer;
  }

  #refusesToken({ status, body, token }: Copy): boolean {
    if (!body || (status !== 403 && status !== 503)) return false;
    const unverified = status === 503 && body.limit === 1;
    return unverified || body.reason === "forbidden" || (body.reason === "denied" && token !== this.#tokens()[0]);
  }

  /**
   * Once a server has refused all tokens, it returns the refusal of the best.
   *
   * So a request whose new token only waits for its key is repeated, although the old one has expired.
   * But a batch ends with the leader's mark `expired_unused`, if every token that its sessions may remember has got that.
   */
  #tryNextToken(copy: Copy): Copy | undefined {
    const [tokens, refused] = [this.#tokens(), [...copy.refused, copy]];
    const untried = tokens.find((token) => refused.every((earlier) => earlier.token !== token));
    if (untried) {
      const next = new Copy(this.query, this.route.alarm, copy.server, copy.sent, copy.late, copy.limit);
      next.refused = refused;
      return void this.#send(next, untried);
    }
    const marked = refused.filter(({ body }) => body.expired_unused === true);
    const unused = marked.map(({ token }) => token);
    const endsSessions = this.query.path === BATCH && this.cluster.tokens.maybeRemembered().every((token) => unused.includes(token));
    if (endsSessions && marked[0]) return Object.assign(marked[0], { unused });
    return refused.find(({ token }) => token === tokens[0]) ?? refused[0];
  }

  /** Throws unless dlm has answered. After an UnavailableError, the server may do better next time. */
  #judge(copy: Copy): void {
    const { status, body, token } = copy;
    if (!copy.isAnswered()) throw new UnavailableError("no response", "timeout");
    if (copy.error && !copy.hasPieces()) throw connectionError(copy.error);
    copy.cluster = copy.header("dlm-cluster-id") ?? "";
    this.cluster.checkId(copy.server, copy.cluster, this.query.cluster);
    if (!body || !this.#isFromDlm(copy)) {
      const shown = token ? copy.text().replaceAll(token, "[token]") : copy.text(); // a proxy may quote the request
      const message = `unexpected response ${status}: ${JSON.stringify(shown.slice(0, 200).trim())}`;
      // The repeats of a request that is too large would block the smaller ones.
      if (status === 413 && (this.#body?.length ?? 0) > LARGE) throw new InvalidArgumentError(message, "bad_response");
      const isOutage = status >= 500 || status === 408 || status === 429;
      throw this.query.refusable && !isOutage ? new DlmError(message, "route_refused") : new UnavailableError(message, "unavailable");
    }
    if (status === 503) throw new UnavailableError(body.message!, body.reason!);
    if (body.reason === "no_such_path") throw new ServerTooOldError(body.message!, "server_too_old");
    if (this.cluster.settings.withholdsToken) for (const denial of denialsIn(copy)) denial.message += `; ${WITHHELD}`;
  }

  /** A proxy's own response lacks the cluster's ID. So does dlm's, if a proxy removes the header. */
  #isFromDlm(copy: Copy): boolean {
    const [{ status, body, cluster }, { signature, streams }] = [copy, this.query];
    if (status < 300 && signature) return streams ? Boolean(cluster || copy.header(signature)) : signature in body;
    if (this.cluster.hasSeenId() && !cluster) return false;
    return status < 300 || (body.message !== undefined && /^[a-z_]+$/.test(body.reason ?? ""));
  }

  #failed(copy: Copy, error: DlmError, time: number): void {
    const { server } = copy;
    const firstFailure = !this.route.failures.has(server);
    if (!copy.isAnswered()) this.#hedge = Math.min(1.5 * this.#hedge, LONGEST_HEDGE);
    copy.abort();
    this.route.failures.set(server, error);
    server.failure = error;
    if (error instanceof InvalidArgumentError || neverConnected(copy.error)) this.route.unrefused--;
    if (!copy.status) server.retire((other) => other.isIdle()); // whatever broke this connection has probably broken those too
    if (!(error instanceof UnavailableError)) {
      this.#queue = this.#without(server); // a repeat would fail in the same way
    } else if (copy.error && copy.reused && firstFailure) {
      this.#queue = [server, ...this.#without(server)]; // a follower closes its connections when the leader changes
    }
    if (copy.error && this.#sent <= this.#queue.length) {
      this.#nextCopy = time; // the search costs nothing at a dead server
    } else {
      this.#backoff = Math.min(2 * this.#backoff, this.#hedge);
      this.#nextCopy = time + this.#backoff * jitter(0.5, 1);
    }
  }
}

/** Returns the response itself, or those results of a batch or a poll that deny access. */
function denialsIn({ status, body }: Copy): Answer[] {
  if (status === 403) return [body];
  return (body.results ?? []).map((listed) => listed.result ?? listed).filter((result) => result.status === 403);
}
