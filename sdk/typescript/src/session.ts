/** A session on the cluster, and the sequence numbers that make its requests safe to repeat. */

import { now } from "./clock";
import type { Call, Cluster, Reply } from "./cluster";
import { DlmError, LockLostError, ServerTooOldError } from "./errors";

/** The fields of the responses to a session's requests. Each response has only some. */
export interface Answer {
  session: string;
  token: string;
  held_ms: number;
  offset: number;
  sequence?: string;
  features?: string[];
}

/** How long a release may delay its caller, and how long after `waitMs` the cluster may take to answer. */
export const GRACE = 5000;

export class Session {
  readonly ttl: number;
  #offered: bigint;
  #used = 0n;

  private constructor(
    private readonly cluster: Cluster,
    private readonly opened: Reply<Answer>,
  ) {
    this.ttl = opened.body.held_ms;
    this.#offered = BigInt(opened.body.sequence ?? 0);
  }

  static async open(cluster: Cluster, body: object, deadline: number, signal: AbortSignal): Promise<Session> {
    deadline = Math.min(deadline, now() + cluster.retryFor);
    const reply = await cluster.call<Answer>({ path: "/v1/sessions", body, deadline, signal });
    if (typeof reply.body.session !== "string") {
      throw new DlmError(`${cluster.preferred.address.text} is not a dlm server`, "bad_response");
    }
    const session = new Session(cluster, reply);
    if (!["sequence", "poll"].every((feature) => reply.body.features?.includes(feature))) {
      await session.call("/v1/sessions/close", {}, { deadline: now() + GRACE }).catch(() => {}); // else it expires
      throw new ServerTooOldError(
        "the server is too old for this library: it cannot repeat an acquire; upgrade all members",
        "server_too_old",
      );
    }
    return session;
  }

  async call(path: string, fields: object, how: Partial<Call>): Promise<Reply<Answer>> {
    const reply = await this.cluster.call<Answer>({
      path,
      body: { session: this.opened.body.session, ...fields },
      deadline: now() + (how.takes ?? 0) + this.cluster.retryFor,
      hedge: Math.min(2000, Math.max(250, this.ttl / 10)),
      cluster: this.opened.cluster,
      ...how,
    });
    const offered = BigInt(reply.body.sequence ?? 0);
    if (offered > this.#offered) this.#offered = offered;
    return reply;
  }

  /** Returns a sequence number that no request of the session has had. */
  async number(signal: AbortSignal): Promise<string> {
    while (this.#offered <= this.#used) await this.call("/v1/sessions/renew", {}, { signal });
    this.#used = this.#offered;
    return String(this.#used);
  }

  /** Keeps trying for as long as the session could live, but lets the process exit. */
  async close(): Promise<void> {
    const deadline = now() + Math.max(this.ttl, GRACE);
    try {
      await this.call("/v1/sessions/close", { sequence: String(this.#offered) }, { deadline, unref: true });
    } catch (error) {
      if (!(error instanceof LockLostError)) throw error; // else the session has ended already
    }
  }
}
