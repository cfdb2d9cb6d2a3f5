/** Gets a request answered by any of the servers. Every request of this library is safe to repeat. */

import { Alarm, jitter, now, timerAt } from "./clock.js";
import { Exchange } from "./connection.js";
import { ClusterMismatchError, DlmError, fromResponse, ServerTooOldError, UnavailableError } from "./errors.js";
import { connectionError, Server } from "./server.js";
import type { Settings } from "./settings.js";

const LONGEST_HEDGE = 10_000;

export interface Reply<Body> {
  status: number;
  body: Body;
  /** When the copy that got this reply was sent. */
  sent: number;
  cluster: string;
}

export interface Call {
  path: string;
  /** Without a body, the request is a GET. */
  body?: object | string;
  deadline?: number;
  signal?: AbortSignal;
  /** How long the request should take, and how much later the next server gets a copy too. */
  takes?: number;
  hedge?: number;
  /** If set, only answers from this cluster count. */
  cluster?: string;
  route?: Route;
}

interface Failure {
  message?: string;
  reason?: string;
}

interface Copy {
  exchange: Exchange;
  sent: number;
  /** When it counts as lost. */
  limit: number;
}

export function pathOf(kind: string, name: string, action?: string): string {
  return `/v1/${kind}/${encodeURIComponent(name)}${action ? `/${action}` : ""}`;
}

/** Parses a response, with 64-bit numbers as strings. Quotes inside JSON text are escaped, so only keys match. */
export function parse(text: string): unknown {
  return JSON.parse(text.replace(/("(?:token|sequence)":\s*)(\d+)/g, '$1"$2"'));
}

/**
 * Carries one call at a time, with at most one copy at each server.
 *
 * A lasting route lets a copy that was overtaken run on, and sends nothing else to that server
 * meanwhile. So a slow cluster costs neither new connections nor a growing number of requests.
 */
export class Route {
  readonly copies = new Map<Server, Copy>();
  /** Those of the current call. */
  readonly failures = new Map<Server, DlmError>();
  readonly alarm = new Alarm();
  interrupted = false;

  constructor(
    readonly lasting = false,
    readonly reserved = false,
  ) {}

  /** Ends the current call with an error. */
  interrupt(): void {
    this.interrupted = true;
    this.alarm.ring();
  }

  /** Returns one error that names each server's failure. */
  error(): DlmError {
    const silent = [...this.copies.keys()].filter((server) => !this.failures.has(server));
    const causes = [
      ...[...this.failures].map(([server, error]) => `${server.address.text}: ${error.message}`),
      ...silent.map((server) => `${server.address.text}: no response`),
    ].join("; ");
    const lasting = [...this.failures.values()].find((error) => !(error instanceof UnavailableError));
    if (lasting) return new (lasting.constructor as typeof DlmError)(causes, lasting.reason);
    return new UnavailableError(`no server answered in time (${causes || "none was asked"})`, "unavailable");
  }
}

export class Cluster {
  readonly servers: Server[];
  preferred: Server;
  /** Of recent calls that needed one copy. */
  latency = 0;
  /** The lasting routes that have a call. */
  readonly calling = new Set<Route>();
  readonly #clusterOf = new Map<Server, string>();

  constructor(
    settings: Settings,
    readonly retryFor: number,
  ) {
    this.servers = settings.addresses.map((address) => new Server(address, settings));
    this.preferred = this.servers[0]!;
  }

  /**
   * Repeats a request until a server answers it, and throws the answer if it is an error.
   *
   * A timeout cannot tell a frozen server from a distant one. So a late copy goes on while the next
   * server gets one too, and the first answer wins.
   */
  async call<Body>(call: Call): Promise<Reply<Body>> {
    const reply = await new Copies(this, call, call.route ?? new Route()).run();
    if (reply.status >= 300) throw fromResponse(reply.status, reply.body.message!, reply.body.reason!);
    return reply as Reply<Body>;
  }

  /** Returns when to ask a second server. While the cluster is slow for all, that is of no use. */
  hedge(least: number): number {
    return Math.min(Math.max(least, 2 * this.latency), LONGEST_HEDGE);
  }

  /** Sends later calls to a server, and a copy of those in progress on lasting routes. */
  prefer(server: Server): void {
    this.preferred = server;
    for (const route of this.calling) route.alarm.ring();
  }

  /** Interprets a response. Throws UnavailableError if this server may do better next time. */
  replyOf(server: Server, { exchange, sent }: Copy, wanted?: string): Reply<Failure> {
    if (exchange.error) throw connectionError(exchange.error);
    const [status, text, cluster] = [exchange.status, exchange.text(), exchange.headers.get("dlm-cluster-id") ?? ""];
    this.#checkCluster(server, cluster, wanted);
    const body = objectOf(text);
    if (!body || (status >= 300 && (body.message === undefined || !body.reason))) {
      const message = `unexpected response ${status}: ${JSON.stringify(text.slice(0, 200).trim())}`;
      if (status >= 500 || status === 408 || status === 429) throw new UnavailableError(message, "unavailable"); // a proxy's
      throw fromResponse(status, message, "bad_response");
    }
    if (status === 503) throw new UnavailableError(body.message!, body.reason!);
    if (body.reason === "no_such_path") throw new ServerTooOldError(body.message!, "server_too_old");
    return { status, body, sent, cluster };
  }

  /** A new cluster, as after a restore, is accepted once no address is known to be in another. */
  #checkCluster(server: Server, found: string, wanted?: string): void {
    if (!found) return;
    this.#clusterOf.set(server, found);
    for (const other of wanted ? [wanted] : this.#clusterOf.values()) {
      if (other !== found) throw new ClusterMismatchError(`it is in cluster ${found}, not in ${other}`, "cluster_mismatch");
    }
  }

  disconnect(): void {
    for (const server of this.servers) server.close();
  }
}

/** Decides when to send the next copy of one request, and where. */
class Copies {
  readonly #body?: string;
  readonly #takes: number;
  readonly #first: Server;
  readonly #own = new Set<Server>(); // the route's other copies belong to earlier calls
  #queue: Server[]; // whose turn is next
  #preferred: Server;
  #hedge: number;
  #sent = 0;
  #nextCopy = -Infinity;
  #backoff = 25;

  constructor(
    private readonly cluster: Cluster,
    private readonly call: Call,
    private readonly route: Route,
  ) {
    this.#body = typeof call.body === "object" ? JSON.stringify(call.body) : call.body;
    [this.#takes, this.#hedge] = [call.takes ?? 0, call.hedge ?? 1000];
    this.#first = this.#preferred = cluster.preferred;
    const start = cluster.servers.indexOf(this.#first);
    this.#queue = [...cluster.servers.slice(start), ...cluster.servers.slice(0, start)];
  }

  async run(): Promise<Reply<Failure>> {
    const { route, call } = this;
    const deadline = call.deadline ?? Infinity;
    call.signal?.throwIfAborted();
    route.failures.clear();
    route.interrupted = false;
    if (route.lasting) this.cluster.calling.add(route);
    try {
      for (let time = now(); !route.interrupted; time = now()) {
        for (const [server, copy] of route.copies) {
          const reply = this.#examine(server, copy, time);
          if (reply) return reply;
        }
        if (this.#queue.length === 0 || time >= deadline) break;
        this.#followPreference();
        const free = this.#queue.find((server) => !route.copies.has(server));
        if (free && time >= this.#nextCopy) this.#send(free, time);
        let wake = this.#nextCopy > time ? Math.min(deadline, this.#nextCopy) : deadline;
        for (const { limit } of route.copies.values()) wake = Math.min(wake, limit);
        await route.alarm.sleepUntil(wake, call.signal);
        // After a blocked event loop, timers run first. The response may be waiting in its socket.
        if (now() > wake + 100) await new Promise(setImmediate);
      }
      throw route.error();
    } finally {
      this.#finish();
    }
  }

  #finish(): void {
    this.cluster.calling.delete(this.route);
    for (const server of this.#own) {
      const { exchange, limit } = this.route.copies.get(server)!;
      if (this.route.lasting && !this.route.interrupted) timerAt(limit, () => exchange.abort()).unref();
      else exchange.abort();
    }
  }

  #followPreference(): void {
    const { preferred } = this.cluster;
    if (preferred === this.#preferred || !this.route.lasting) return;
    this.#preferred = preferred;
    if (this.#queue.includes(preferred) && !this.route.copies.has(preferred)) {
      this.#queue = [preferred, ...this.#without(preferred)];
      this.#nextCopy = -Infinity;
    }
  }

  #without(server: Server): Server[] {
    return this.#queue.filter((other) => other !== server);
  }

  #send(server: Server, time: number): void {
    const { route } = this;
    const exchange = new Exchange(route.alarm.ring);
    route.copies.set(server, { exchange, sent: time, limit: time + this.#takes + 4 * this.#hedge });
    this.#own.add(server);
    this.#queue = [...this.#without(server), server];
    // After a failure, a poll may have gone to a frozen server. Its silence would show that too late.
    const patience = route.lasting && route.failures.size > 0 ? 0 : this.#takes;
    this.#nextCopy = time + patience + this.#hedge * this.#own.size;
    this.#sent++;
    server.send(this.call.path, this.#body, exchange, route.reserved ? server.reserved : server.shared);
  }

  /** Removes a copy that has ended or is lost, and returns its reply if that settles the call. */
  #examine(server: Server, copy: Copy, time: number): Reply<Failure> | undefined {
    const { cluster, route } = this;
    const answered = copy.exchange.ended;
    if (!answered && time < copy.limit) return;
    copy.exchange.abort();
    route.copies.delete(server);
    if (!this.#own.delete(server)) return;
    let reply;
    try {
      if (!answered) {
        this.#hedge = Math.min(1.5 * this.#hedge, LONGEST_HEDGE);
        throw new UnavailableError("no response", "timeout");
      }
      reply = cluster.replyOf(server, copy, this.call.cluster);
    } catch (error) {
      return void this.#failed(server, copy.exchange, error as DlmError, time);
    }
    if (server !== this.#first) {
      if (server !== cluster.preferred) cluster.prefer(server);
    } else if (route.failures.size === 0 && this.#takes === 0) {
      cluster.latency = (cluster.latency + time - copy.sent) / 2;
    }
    return reply;
  }

  #failed(server: Server, exchange: Exchange, error: DlmError, time: number): void {
    const firstFailure = !this.route.failures.has(server);
    this.route.failures.set(server, error);
    if (!exchange.status) server.close(); // whatever broke this connection has probably broken the idle ones too
    if (!(error instanceof UnavailableError)) {
      this.#queue = this.#without(server); // a repeat would fail in the same way
    } else if (exchange.error && exchange.reused && firstFailure) {
      this.#queue = [server, ...this.#without(server)]; // a follower closes its connections when the leader changes
    }
    if (exchange.error && this.#sent <= this.#queue.length) {
      this.#nextCopy = time; // the search costs nothing at a dead server
    } else {
      this.#backoff = Math.min(2 * this.#backoff, this.#hedge);
      this.#nextCopy = time + this.#backoff * jitter(0.5, 1);
    }
  }
}

function objectOf(text: string): Failure | undefined {
  try {
    const value = parse(text);
    return typeof value === "object" && value ? value : undefined;
  } catch {
    return undefined;
  }
}
