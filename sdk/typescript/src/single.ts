/**
 * One hold in a session of its own, for a cluster that has members of release 38d67e4.
 *
 * Those take no batches, and cannot cancel one acquire of a session. Closing the session can be repeated,
 * releases a grant that crossed it, and makes a delayed acquire fail.
 */

import { jitter, now, sleep } from "./clock.js";
import { type Call, type Cluster, pathOf, type Reply } from "./cluster.js";
import type { Engine } from "./engine.js";
import { DlmError, hasReason, LockLostError, NotAcquiredError, ServerTooOldError, UnavailableError } from "./errors.js";
import { GRACE, type Hold, noticeOf, SLOW_LINK, TRUST } from "./hold.js";
import { warn, warnLate } from "./warnings.js";

export interface Opened {
  session: string;
  held_ms: number;
  sequence?: string;
  window?: number;
  features?: string[];
}

/** The fields of the responses to a session's requests. Each response has only some. */
interface Answer {
  token: string;
  slots?: number[];
  held_ms: number;
  offset: number;
  sequence?: string;
}

export async function openSession(cluster: Cluster, body: object, how: Partial<Call>): Promise<Reply<Opened>> {
  const reply = await cluster.call<Opened>({ path: "/v1/sessions", body, hedge: cluster.hedge(1000), ...how });
  const { session, features } = reply.body;
  if (typeof session !== "string") throw new DlmError(`${cluster.preferred.address.text} is not a dlm server`, "bad_response");
  if (!["sequence", "poll"].every((feature) => features?.includes(feature))) {
    await cluster.call({ path: "/v1/sessions/close", body: { session }, deadline: now() + GRACE }).catch(() => {}); // else it expires
    const message = "the server is too old for this library: it cannot repeat an acquire; upgrade all members";
    throw new ServerTooOldError(message, "server_too_old");
  }
  return reply;
}

class Session {
  readonly ttl: number;
  #offered: bigint;
  #used = 0n;

  constructor(
    private readonly cluster: Cluster,
    private readonly opened: Reply<Opened>,
  ) {
    this.ttl = opened.body.held_ms;
    this.#offered = BigInt(opened.body.sequence ?? 0);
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

  async keepWaiting(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep((this.ttl / 3) * jitter(0.8, 1), signal)
        .then(() => this.call("/v1/sessions/renew", {}, { deadline: now() + this.ttl, signal }))
        .catch(() => {}); // the acquire reports what matters
    }
  }

  /** Keeps trying for as long as the session could live. */
  async close(): Promise<void> {
    await this.call("/v1/sessions/close", { sequence: String(this.#offered) }, { deadline: now() + Math.max(this.ttl, GRACE) });
  }
}

export class SingleSession {
  readonly #name: string;
  readonly #work = new AbortController(); // the end of the hold interrupts its requests
  #session?: Session;

  constructor(
    private readonly engine: Engine,
    private readonly hold: Hold,
    opened?: Reply<Opened>,
  ) {
    this.#name = hold.request.name;
    this.#session = opened && new Session(engine.cluster, opened);
    void this.#run();
  }

  async #run(): Promise<void> {
    try {
      const token = await this.#contend();
      this.#work.signal.throwIfAborted();
      this.engine.grant(this.hold, token);
    } catch (error) {
      const busy = error instanceof NotAcquiredError;
      return this.engine.fail(this.hold, busy ? new NotAcquiredError(`cannot acquire "${this.#name}": ${error.message}`, error.reason) : error);
    }
    await this.#keepHolding(this.#session!);
  }

  async #contend(): Promise<bigint> {
    const [{ cluster }, { giveUp, request }, { signal }] = [this.engine, this.hold, this.#work];
    for (; ; this.#session = undefined) {
      const deadline = Math.min(giveUp + GRACE, now() + cluster.retryFor);
      this.#session ??= new Session(cluster, await this.engine.open(request.ttl, { deadline, signal }));
      const waiting = new AbortController();
      void this.#session.keepWaiting(waiting.signal);
      try {
        return await this.#take(this.#session);
      } catch (error) {
        if (!hasReason(error, "session_expired", "session_ended")) throw error;
        if (now() >= giveUp) throw new UnavailableError(`the session expired while it waited for "${this.#name}"`, error.reason);
        warn(`lost the place in the queue of "${this.#name}", and will queue again: ${error.message}`);
      } finally {
        waiting.abort();
      }
    }
  }

  /** Waits for the grant, and returns its token with enough of the lease left to start working. */
  async #take(session: Session): Promise<bigint> {
    const [{ retryFor }, { giveUp, request }, { signal }] = [this.engine.cluster, this.hold, this.#work];
    const poll = Math.min(20_000, session.ttl / 3);
    let fields: object | undefined; // all copies under one number must be identical
    let reply: Reply<Answer> | undefined;
    while (reply?.status !== 200) {
      fields ??= {
        ...request.fields,
        sequence: await session.number(signal),
        poll: poll / 1000,
        wait: giveUp < Infinity ? Math.round(Math.max(0, giveUp - now())) / 1000 : undefined,
      };
      const takes = Math.max(0, Math.min(poll, giveUp - now()));
      const deadline = Math.min(giveUp + GRACE, now() + takes + retryFor);
      try {
        reply = await session.call(pathOf("locks", this.#name, "acquire"), fields, { takes, deadline, signal });
      } catch (error) {
        if (!hasReason(error, "sequence_reused", "too_old")) throw error;
        fields = undefined;
      }
    }
    const token = BigInt(reply.body.token);
    this.hold.slots = reply.body.slots ?? [];
    this.#extend(session, reply);
    for (const enough of [session.ttl / 2, 0, 0]) {
      if (this.hold.until() - now() > enough) return token; // else the response was delayed
      this.#extend(session, await this.#renew(session, token, now() + retryFor));
    }
    throw new LockLostError(`the lease of "${this.#name}" is shorter than the servers take to respond`, "lease_expired");
  }

  /** Renews until the hold ends. After a loss, the session stays open until the user has stopped working. */
  async #keepHolding(session: Session): Promise<void> {
    const [{ hold }, { signal }] = [this, this.#work];
    while (hold.needsRenewal() && now() < hold.until()) {
      const due = now() + Math.max(20, ((hold.until() - now()) / 3) * jitter(0.9, 1.1));
      try {
        await sleep(Math.min(due, hold.until()) - now(), signal);
        if (now() - due > session.ttl / 6) warnLate(this.#name, now() - due);
        if (!hold.needsRenewal()) return;
        const reply = await this.#renew(session, hold.token, hold.until());
        if (hold.needsRenewal()) this.#extend(session, reply);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof LockLostError) return this.engine.lose(hold, error.message, error.reason);
        hold.lease.failure = () => (error as Error).message;
      }
    }
    hold.loss();
  }

  #renew(session: Session, token: bigint, deadline: number): Promise<Reply<Answer>> {
    const { signal } = this.#work;
    return session.call(pathOf("locks", this.#name, "renew"), { token: String(token) }, { deadline, signal });
  }

  #extend(session: Session, { body, sent }: Reply<Answer>): void {
    const { hold } = this;
    hold.notice = noticeOf(hold.request, session.ttl);
    hold.lease = { until: Math.max(hold.lease.until, sent + TRUST * body.held_ms) };
    const limited = hold.request.fields.hold_limit !== undefined && body.held_ms < session.ttl * TRUST;
    hold.limit = limited ? hold.lease.until : Infinity;
  }

  async append(file: string, data: Buffer, signal: AbortSignal): Promise<number> {
    const [session, base64] = [this.#session!, data.toString("base64")];
    for (;;) {
      try {
        const fields = { lock: this.#name, token: String(this.hold.token), base64, sequence: await session.number(signal) };
        const reply = await session.call(pathOf("files", file, "append"), fields, { takes: base64.length / SLOW_LINK, signal });
        return reply.body.offset;
      } catch (error) {
        if (hasReason(error, "too_old")) {
          throw new UnavailableError(`the result of the append is no longer known: ${error.message}`, error.reason);
        }
        if (!hasReason(error, "sequence_reused")) throw error;
      }
    }
  }

  /** Sets the hold limit of a kept hold. */
  async limit(seconds: number): Promise<void> {
    const fields = { token: String(this.hold.token), hold_limit: seconds };
    try {
      await this.#session!.call(pathOf("locks", this.#name, "renew"), fields, { deadline: now() + GRACE });
    } catch (error) {
      this.engine.onLimitError(this.hold, error as DlmError);
    }
  }

  async close(): Promise<void> {
    this.#work.abort();
    if (this.hold.mustExpire()) return;
    await this.#session?.close().catch((error: DlmError) => {
      if (error instanceof LockLostError) return; // the session has ended already
      warn(`cannot release "${this.#name}", so it stays taken until its lease expires: ${error.message}`);
    });
  }
}
