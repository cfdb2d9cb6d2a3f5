/** Gets a request answered by any of the servers. Every request of this library is safe to repeat. */

import { Alarm, jitter, now } from "./clock";
import { ClusterMismatchError, DlmError, fromResponse, ServerTooOldError, UnavailableError } from "./errors";
import { connectionError, Server, textOf } from "./server";
import type { Settings } from "./settings";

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
  body?: object;
  deadline: number;
  signal?: AbortSignal;
  /** How long the request should take, and how much later the next server gets a copy too. */
  takes?: number;
  hedge?: number;
  /** If set, only answers from this cluster count. */
  cluster?: string;
  /** Whether the process may exit while the request is in flight. */
  unref?: boolean;
}

interface Failure {
  message?: string;
  reason?: string;
}

interface Copy {
  server: Server;
  controller: AbortController;
  outcome?: Reply<Failure> | DlmError;
}

export function pathOf(kind: string, name: string, action?: string): string {
  return `/v1/${kind}/${encodeURIComponent(name)}${action ? `/${action}` : ""}`;
}

/** Parses a response, with 64-bit numbers as strings. Quotes inside JSON text are escaped, so only keys match. */
export function parse(text: string): unknown {
  return JSON.parse(text.replace(/("(?:token|sequence)":\s*)(\d+)/g, '$1"$2"'));
}

export class Cluster {
  readonly #servers: Server[];
  readonly #clusterOf = new Map<Server, string>();
  /** The server that answered last. */
  preferred: Server;

  constructor(
    settings: Settings,
    readonly retryFor: number,
  ) {
    this.#servers = settings.addresses.map((address) => new Server(address, settings));
    this.preferred = this.#servers[0]!;
  }

  /**
   * Repeats a request until a server answers it, and throws the answer if it is an error.
   *
   * A timeout cannot tell a frozen server from a distant one. So a late copy goes on while the next
   * server gets one too, and the first answer wins.
   */
  async call<Body>(call: Call): Promise<Reply<Body>> {
    const start = this.#servers.indexOf(this.preferred);
    let queue = [...this.#servers.slice(start), ...this.#servers.slice(0, start)];
    const running = new Set<Copy>();
    const failures = new Map<Server, DlmError>();
    const alarm = new Alarm();
    const takes = call.takes ?? 0;
    let [hedge, backoff, nextCopy] = [call.hedge ?? 1000, 25, -Infinity];
    let latest: Copy | undefined;
    call.signal?.throwIfAborted();
    try {
      while (queue.length > 0 && now() < call.deadline) {
        if (now() >= nextCopy) {
          const server = queue.find((s) => ![...running].some((copy) => copy.server === s)) ?? queue[0]!;
          queue = [...queue.filter((s) => s !== server), server];
          const copy: Copy = (latest = { server, controller: new AbortController() });
          running.add(copy);
          nextCopy = now() + takes + hedge;
          void this.#send(copy, call, takes + 4 * hedge)
            .catch((error: DlmError) => error)
            .then((outcome) => (copy.outcome = outcome))
            .then(alarm.ring);
        }
        await alarm.sleepUntil(Math.min(nextCopy, call.deadline), call.signal, call.unref);
        for (const copy of running) {
          const { server, outcome } = copy;
          if (!outcome) continue;
          running.delete(copy);
          if (!(outcome instanceof Error)) {
            this.preferred = server;
            if (outcome.status >= 300) throw fromResponse(outcome.status, outcome.body.message!, outcome.body.reason!);
            return outcome as Reply<Body>;
          }
          failures.set(server, outcome);
          if (outcome.reason === "timeout") hedge *= 1.5;
          if (!(outcome instanceof UnavailableError)) queue = queue.filter((s) => s !== server); // it would fail again
          if (copy === latest) {
            backoff = Math.min(2 * backoff, hedge);
            nextCopy = now() + backoff * jitter(0.5, 1);
          }
        }
      }
    } finally {
      for (const copy of running) if (!copy.outcome) copy.controller.abort();
    }
    for (const { server } of running) {
      if (!failures.has(server)) failures.set(server, new UnavailableError("no response", "timeout"));
    }
    throw summary(failures);
  }

  /** Sends one copy. Throws UnavailableError if this server may do better next time. */
  async #send({ server, controller }: Copy, call: Call, limit: number): Promise<Reply<Failure>> {
    const sent = now();
    const timer = setTimeout(() => controller.abort(), Math.min(limit, 2 ** 31 - 1)).unref();
    let response, text;
    try {
      response = await server.request(call.path, call.body && JSON.stringify(call.body), controller.signal, call.unref);
      text = await textOf(response);
    } catch (error) {
      throw controller.signal.aborted ? new UnavailableError("no response", "timeout") : connectionError(error as Error);
    } finally {
      clearTimeout(timer);
    }
    const [status, cluster] = [response.statusCode ?? 0, String(response.headers["dlm-cluster-id"] ?? "")];
    this.#checkCluster(server, cluster, call.cluster);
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

  closeIdle(): void {
    for (const server of this.#servers) server.closeIdle();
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

/** Returns one error that names each server's failure. */
function summary(failures: Map<Server, DlmError>): DlmError {
  const causes = [...failures].map(([server, error]) => `${server.address.text}: ${error.message}`).join("; ");
  const lasting = [...failures.values()].find((error) => !(error instanceof UnavailableError));
  if (lasting) return new (lasting.constructor as typeof DlmError)(causes, lasting.reason);
  return new UnavailableError(`no server answered in time (${causes || "none was asked"})`, "unavailable");
}
