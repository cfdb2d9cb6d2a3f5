/**
 * One hold in a session of its own, for a cluster that has members of release 0.3.
 *
 * Those take no batches, and cannot cancel one acquire of a session. Closing the session can be repeated,
 * releases a grant that crossed it, and makes a delayed acquire fail.
 */

import type { Opened, Result } from "./batch.js";
import { Alarm, jitter, now, sleep } from "./clock.js";
import { pathOf, type Query, type Reply, SLOW_LINK } from "./cluster.js";
import { type DlmError, hasReason, LockLostError, UnavailableError } from "./errors.js";
import * as fallback from "./fallback.js";
import { type End, GRACE, type Grant, type Hold, type Lease, type Part, TRUST } from "./hold.js";
import type { Opener } from "./opener.js";
import { noticeOf } from "./request.js";
import { warn, warnLate } from "./warnings.js";

type Answer = Required<Result>; // each response has only some of the fields

export class SingleSession implements Grant {
  readonly mostJoined = 0;
  readonly #name: string;
  readonly #work = new AbortController(); // the end of the hold interrupts its requests
  #opened?: Reply<Opened>;
  #lease!: Lease;
  #offered = 0n; // the highest sequence number so far
  #used = 0n;
  #unsettled?: string; // the number of a write that may still take effect

  constructor(
    private readonly opener: Opener,
    private readonly hold: Hold,
    opened?: Reply<Opened>,
  ) {
    this.#name = hold.request.name;
    this.#use(opened);
    hold.awaitGrant(() => this.release());
    this.#contend().catch((error) => hold.fail(error));
  }

  #use(opened?: Reply<Opened>): void {
    [this.#opened, this.#lease] = [opened, { ttl: opened?.body.held_ms ?? 0, until: -Infinity }];
    [this.#offered, this.#used] = [BigInt(opened?.body.sequence ?? 0), 0n];
  }

  async #call(path: string, fields: object, how: Partial<Query> = {}): Promise<Reply<Answer>> {
    const reply = await this.opener.cluster.call<Answer>({
      path,
      body: { session: this.#opened!.body.session, ...fields },
      deadline: now() + (how.takes ?? 0) + this.opener.cluster.retryFor,
      hedge: Math.min(2000, Math.max(250, this.#lease.ttl / 10)),
      cluster: this.#opened!.cluster,
      signal: this.#work.signal,
      ...how,
    });
    const offered = BigInt(reply.body.sequence ?? 0);
    if (offered > this.#offered) this.#offered = offered;
    return reply;
  }

  /** Returns a sequence number that no request of the session has had. */
  async #number(signal: AbortSignal): Promise<string> {
    while (this.#offered <= this.#used) await this.#call("/v1/sessions/renew", {}, { signal });
    this.#used = this.#offered;
    return String(this.#used);
  }

  async #contend(): Promise<void> {
    const [{ opener }, { giveUp, request }, { signal }] = [this, this.hold, this.#work];
    await this.#followReleases(Math.min(giveUp + GRACE, now() + opener.cluster.retryFor));
    for (; ; this.#use()) {
      const deadline = Math.min(giveUp + GRACE, now() + opener.cluster.retryFor);
      if (!this.#opened) this.#use(await opener.open(fallback.ttlOf(request), { deadline, signal }));
      const waiting = new AbortController();
      void this.#keepWaiting(waiting.signal);
      try {
        return await this.#confirm(await this.#take());
      } catch (error) {
        if (!hasReason(error, "session_expired", "session_ended")) throw error;
        if (now() >= giveUp) throw new UnavailableError(`the session expired while it waited for "${this.#name}"`, error.reason);
        warn(`lost the place in the queue of "${this.#name}", and will queue again: ${error.message}`);
      } finally {
        waiting.abort();
      }
    }
  }

  /** Waits for the client's background releases of the lock, which would otherwise fail a try. */
  async #followReleases(deadline: number): Promise<void> {
    for (const earlier of this.hold.owner.unawaitedReleases([this.#name])) {
      const answered = new Alarm();
      earlier.afterRelease(answered.ring);
      await answered.sleepUntil(deadline, this.#work.signal);
      if (!earlier.released) throw new UnavailableError(`no server answered the release of "${this.#name}"`, "unavailable");
    }
  }

  async #keepWaiting(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep((this.#lease.ttl / 3) * jitter(0.8, 1), signal)
        .then(() => this.#call("/v1/sessions/renew", {}, { deadline: now() + this.#lease.ttl, signal }))
        .catch(() => {}); // the acquire reports what matters
    }
  }

  async #take(): Promise<Reply<Answer>> {
    const [{ retryFor }, { giveUp, request }] = [this.opener.cluster, this.hold];
    const poll = Math.min(20_000, this.#lease.ttl / 3);
    let fields: object | undefined; // all copies under one number must be identical
    for (;;) {
      fields ??= {
        ...request.fields,
        sequence: await this.#number(this.#work.signal),
        poll: poll / 1000,
        wait: giveUp < Infinity ? Math.round(Math.max(0, giveUp - now())) / 1000 : undefined,
      };
      const takes = Math.max(0, Math.min(poll, giveUp - now()));
      const deadline = Math.min(giveUp + GRACE, now() + takes + retryFor);
      try {
        const reply = await this.#call(pathOf("locks", this.#name, "acquire"), fields, { takes, deadline });
        if (reply.status === 200) return reply;
      } catch (error) {
        if (!hasReason(error, "sequence_reused", "too_old")) throw error;
        fields = undefined;
      }
    }
  }

  /** Gives the grant to its user, once enough of the lease is left to start working. */
  async #confirm(reply: Reply<Answer>): Promise<void> {
    const [{ hold }, lease, { token, slots = [] }] = [this, this.#lease, reply.body];
    this.#extend(reply);
    for (const enough of [lease.ttl / 2, 0, 0]) {
      this.#work.signal.throwIfAborted();
      if (lease.until - noticeOf(hold.request, lease.ttl) - now() > enough) {
        hold.grant(this, [{ name: this.#name, token: BigInt(token), slots }], lease);
        return void this.#keepHolding();
      }
      this.#extend(await this.#renew({ token })); // the response was delayed
    }
    throw hold.leaseTooShort();
  }

  /** Renews until the hold ends. After a loss, the session stays open until the user has stopped working. */
  async #keepHolding(): Promise<void> {
    const [{ hold }, { signal }] = [this, this.#work];
    while (hold.needsRenewal() && now() < hold.until()) {
      const due = now() + Math.max(20, ((hold.until() - now()) / 3) * jitter(0.9, 1.1));
      try {
        await sleep(Math.min(due, hold.until()) - now(), signal);
        warnLate(this.#name, now() - due, this.#lease.ttl);
        if (!hold.needsRenewal()) return;
        const reply = await this.#renew({}, { deadline: hold.until(), neededBy: () => hold.until() });
        if (hold.needsRenewal()) this.#extend(reply);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof LockLostError) return hold.lose(error.message, error.reason);
        this.#lease.failure = () => (error as Error).message;
      }
    }
    hold.loss();
  }

  #renew(fields: object, how?: Partial<Query>): Promise<Reply<Answer>> {
    return this.#call(pathOf("locks", this.#name, "renew"), { token: String(this.hold.token), ...fields }, how);
  }

  #extend({ body, sent }: Reply<Answer>): void {
    const lease = this.#lease;
    [lease.until, lease.failure] = [Math.max(lease.until, sent + TRUST * body.held_ms), undefined];
    lease.limited = this.hold.request.holdLimitMs < Infinity && body.held_ms < lease.ttl * TRUST;
  }

  async append(_: Part, file: string, data: Buffer, signal: AbortSignal): Promise<number> {
    return (await this.#write(pathOf("files", file, "append"), data.toString("base64"), signal)).body.offset;
  }

  delete(_: Part, file: string, signal: AbortSignal): Promise<unknown> {
    return this.#write(pathOf("files", file, "delete"), undefined, signal);
  }

  async #write(path: string, base64: string | undefined, signal: AbortSignal): Promise<Reply<Answer>> {
    await this.#settleWrite(signal);
    for (;;) {
      try {
        const fields = { lock: this.#name, token: String(this.hold.token), base64, sequence: await this.#number(signal) };
        this.#unsettled = fields.sequence;
        const reply = await this.#call(path, fields, { takes: (base64?.length ?? 0) / SLOW_LINK, signal });
        this.#unsettled = undefined;
        return reply;
      } catch (error) {
        if (!hasReason(error, "sequence_reused")) throw error;
      }
    }
  }

  /** Spends a failed write's number on a request that changes nothing, so that a late copy fails. */
  async #settleWrite(signal: AbortSignal): Promise<void> {
    if (!this.#unsettled) return;
    try {
      await this.#renew({ value: this.hold.request.fields.value ?? "", sequence: this.#unsettled }, { signal });
    } catch (error) {
      if (!hasReason(error, "sequence_reused", "too_old")) throw error;
    }
    this.#unsettled = undefined;
  }

  end(how: End, keep: boolean): void {
    fallback.end(this.hold, this, how, keep);
  }

  limit(seconds: number): Promise<unknown> {
    return this.#renew({ hold_limit: seconds }, { deadline: now() + GRACE });
  }

  /** Lets the session expire. */
  forfeit(): void {
    this.#work.abort();
  }

  release(): void {
    this.#work.abort();
    void this.#close().then(() => this.hold.onReleased());
  }

  /** Keeps trying for as long as the session could live. */
  async #close(): Promise<void> {
    if (!this.#opened) return;
    const how = { deadline: now() + Math.max(this.#lease.ttl, GRACE), signal: undefined };
    await this.#call("/v1/sessions/close", { sequence: String(this.#offered) }, how).catch((error: DlmError) => {
      if (error instanceof LockLostError) return; // the session has ended already
      warn(`cannot release "${this.#name}", so it stays taken until its lease expires: ${error.message}`);
    });
  }
}
