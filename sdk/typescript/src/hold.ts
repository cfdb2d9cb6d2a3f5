/**
 * One acquisition of a lock, in a session of its own: open, acquire, renew, close.
 *
 * Closing the session is the only way to cancel or release. It can be repeated, it releases a grant
 * that crossed it, and it makes a delayed acquire fail.
 */

import { Alarm, jitter, link, now, sleepUntil } from "./clock";
import { type Cluster, pathOf, type Reply } from "./cluster";
import { DlmError, hasReason, InvalidArgumentError, LockLostError, NotAcquiredError, UnavailableError } from "./errors";
import type { Lock } from "./lock";
import { type Answer, GRACE, Session } from "./session";

const TRUST = 0.9; // of a lease, because NTP may slow the clock by a tenth
const SLOW_LINK = 100; // bytes per millisecond

export interface Request {
  name: string;
  wait: number;
  /** Fields of the request that opens the session. */
  session: object;
  acquire: { hold_limit?: number; lock_delay?: number };
  /** Whether a loss is reported early, to leave a leader time to stop. */
  leads: boolean;
}

export function checkName(name: unknown): void {
  if (typeof name !== "string" || name === "" || /\p{Surrogate}/u.test(name)) {
    throw new InvalidArgumentError(`a name must be a non-empty, well-formed string, not "${String(name)}"`);
  }
}

function warn(message: string): void {
  process.emitWarning(message, "DlmWarning");
}

export class Hold implements Lock {
  readonly name: string;
  readonly signal: AbortSignal;
  token = 0n;
  readonly #cluster: Cluster;
  readonly #request: Request;
  readonly #onEnd: () => void;
  readonly #lost = new AbortController();
  readonly #work = new AbortController(); // a loss or the end of the hold interrupts its requests
  #session?: Session;
  #until = -Infinity;
  #limited = false; // whether the hold limit, not the TTL, ends the lease
  #loss?: LockLostError; // never cleared, so a late renewal cannot revive the hold
  #ending?: Promise<void>;
  #released = false;
  #appends: Promise<unknown> = Promise.resolve();

  constructor(cluster: Cluster, request: Request, onEnd: () => void) {
    [this.#cluster, this.#request, this.#onEnd, this.name] = [cluster, request, onEnd, request.name];
    this.signal = Object.defineProperties(this.#lost.signal, {
      aborted: { get: () => this.loss() !== undefined },
      reason: { get: () => this.loss() },
      throwIfAborted: {
        value: () => {
          const loss = this.loss();
          if (loss) throw loss;
        },
      },
    });
  }

  held(): boolean {
    return !this.loss() && !this.#ending;
  }

  /** Returns why the lock was lost, if it was. It reads the clock, and relies on no timer. */
  loss(): LockLostError | undefined {
    if (this.token && !this.#loss && !this.#ending && now() >= this.#until) this.#expire("it was not renewed in time");
    return this.#loss;
  }

  async append(file: string, data: string | Uint8Array): Promise<number> {
    checkName(file);
    if (typeof data !== "string" && !(data instanceof Uint8Array)) {
      throw new InvalidArgumentError("the data must be a string or a Uint8Array");
    }
    const base64 = Buffer.from(data).toString("base64");
    const result = this.#appends.then(() => this.#append(file, base64)); // in the order of the calls
    this.#appends = result.catch(() => {});
    return result;
  }

  async release(): Promise<void> {
    const first = !this.#released;
    this.#released = true;
    await this.end();
    if (first && this.#loss) throw this.#loss;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Stops waiting, or releases the lock. The release goes on in the background if it takes long. */
  end(): Promise<void> {
    if (!this.#ending) {
      this.loss();
      this.#work.abort(new LockLostError(`the lock "${this.name}" was released`, "not_held"));
      const closed = new Alarm();
      this.#ending = closed.sleepUntil(now() + GRACE).then(this.#onEnd);
      void this.#close().then(closed.ring);
    }
    return this.#ending;
  }

  /** Reports a loss to the owner. A granted lock stays taken until it is released or expires. */
  abort(): Promise<void> {
    if (this.held()) this.#lose("the client was closed", "client_closed");
    return this.token ? Promise.resolve() : this.end();
  }

  async acquire(signal?: AbortSignal): Promise<void> {
    const unlink = link(signal, this.#work);
    try {
      const token = await this.#contend(now() + this.#request.wait);
      this.#work.signal.throwIfAborted();
      this.token = token;
    } catch (error) {
      void this.end();
      throw error instanceof NotAcquiredError
        ? new NotAcquiredError(`cannot acquire "${this.name}": ${error.message}`, error.reason)
        : error;
    } finally {
      unlink();
    }
    void this.#keepHolding(this.#session!);
  }

  async #contend(giveUp: number): Promise<bigint> {
    for (;;) {
      const session = await Session.open(this.#cluster, this.#request.session, giveUp + GRACE, this.#work.signal);
      this.#session = session;
      const waiting = new AbortController();
      void keepWaiting(session, waiting.signal);
      try {
        return await this.#take(session, giveUp);
      } catch (error) {
        if (!hasReason(error, "session_expired", "session_ended")) throw error;
        if (now() >= giveUp) throw new UnavailableError(`the session expired while it waited for "${this.name}"`, error.reason);
        warn(`lost the place in the queue of "${this.name}", and will queue again: ${error.message}`);
      } finally {
        waiting.abort();
      }
    }
  }

  /** Waits for the grant, and returns its token with enough of the lease left to start working. */
  async #take(session: Session, giveUp: number): Promise<bigint> {
    const { signal } = this.#work;
    const poll = Math.min(20_000, session.ttl / 3);
    let fields: object | undefined; // all copies under one number must be identical
    let reply: Reply<Answer> | undefined;
    while (reply?.status !== 200) {
      fields ??= {
        ...this.#request.acquire,
        sequence: await session.number(signal),
        poll: poll / 1000,
        wait: giveUp < Infinity ? Math.round(Math.max(0, giveUp - now())) / 1000 : undefined,
      };
      const takes = Math.max(0, Math.min(poll, giveUp - now()));
      const deadline = Math.min(giveUp + GRACE, now() + takes + this.#cluster.retryFor);
      try {
        reply = await session.call(pathOf("locks", this.name, "acquire"), fields, { takes, deadline, signal });
      } catch (error) {
        if (!hasReason(error, "sequence_reused", "too_old")) throw error;
        fields = undefined;
      }
    }
    const token = BigInt(reply.body.token);
    this.#extend(session, reply);
    for (const enough of [session.ttl / 2, 0, 0]) {
      if (this.#until - now() > enough) return token; // else the response was delayed
      this.#extend(session, await this.#renew(session, token, now() + this.#cluster.retryFor));
    }
    throw new LockLostError(`the lease of "${this.name}" is shorter than the servers take to respond`, "lease_expired");
  }

  /** Renews until the hold ends. After a loss, the session stays open until the owner has stopped working. */
  async #keepHolding(session: Session): Promise<void> {
    while (this.held()) {
      const due = now() + Math.max(20, ((this.#until - now()) / 3) * jitter(0.9, 1.1));
      try {
        await sleepUntil(Math.min(due, this.#until), this.#work.signal);
        const late = now() - due;
        if (late > session.ttl / 6) {
          warn(`the renewal of "${this.name}" is ${Math.round(late)} ms late: the event loop was blocked, or the process paused`);
        }
        if (!this.held()) return;
        const reply = await this.#renew(session, this.token, this.#until);
        if (this.held()) this.#extend(session, reply);
      } catch (error) {
        if (this.#work.signal.aborted) return;
        if (error instanceof LockLostError) this.#lose(error.message, error.reason);
        else if (now() >= this.#until) this.#expire((error as Error).message);
      }
    }
  }

  #renew(session: Session, token: bigint, deadline: number): Promise<Reply<Answer>> {
    const { signal } = this.#work;
    return session.call(pathOf("locks", this.name, "renew"), { token: String(token) }, { deadline, signal });
  }

  #extend(session: Session, reply: Reply<Answer>): void {
    const lease = reply.body.held_ms;
    const notice = this.#request.leads ? Math.min(10_000, session.ttl / 4, lease / 4) : 0;
    this.#limited = this.#request.acquire.hold_limit !== undefined && lease < session.ttl * TRUST;
    this.#until = Math.max(this.#until, reply.sent + TRUST * lease - notice);
  }

  #expire(cause: string): void {
    if (this.#limited) this.#lose("it reached its hold limit", "hold_limit");
    else this.#lose(cause, "lease_expired");
  }

  #lose(cause: string, reason: string): void {
    if (this.#loss) return;
    this.#loss = new LockLostError(`lost the lock "${this.name}": ${cause}`, reason);
    this.#work.abort(this.#loss);
    this.#lost.abort(this.#loss);
  }

  async #append(file: string, base64: string): Promise<number> {
    const session = this.#session!;
    const { signal } = this.#work;
    for (;;) {
      try {
        this.loss(); // aborts the signal if the lease has expired
        const fields = { lock: this.name, token: String(this.token), base64, sequence: await session.number(signal) };
        const reply = await session.call(pathOf("files", file, "append"), fields, { takes: base64.length / SLOW_LINK, signal });
        return reply.body.offset;
      } catch (error) {
        if (error instanceof LockLostError && !signal.aborted) this.#lose(error.message, error.reason);
        if (hasReason(error, "too_old")) {
          throw new UnavailableError(`the result of the append is no longer known: ${error.message}`, error.reason);
        }
        if (!hasReason(error, "sequence_reused")) throw error;
      }
    }
  }

  async #close(): Promise<void> {
    // The server may still count an expired hold, and a release would skip its lock-delay.
    if (this.#request.acquire.lock_delay && hasReason(this.#loss, "lease_expired", "hold_limit")) return;
    await this.#session?.close().catch((error: DlmError) => {
      warn(`cannot release "${this.name}", so it stays taken until its lease expires: ${error.message}`);
    });
  }
}

async function keepWaiting(session: Session, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await sleepUntil(now() + (session.ttl / 3) * jitter(0.8, 1), signal)
      .then(() => session.call("/v1/sessions/renew", {}, { deadline: now() + session.ttl, signal }))
      .catch(() => {}); // the acquire reports what matters
  }
}
