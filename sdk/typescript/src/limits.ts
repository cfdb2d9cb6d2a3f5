/**
 * Keeps a hold limit as safe as a lease (R17 in docs/protocol.md).
 *
 * The local clock may miss a pause, so each renewal converts the limit's deadline again. A new leader may
 * have forgotten an extension, so it is asked for the deadlines.
 */

import type { Call, Result, Window } from "./batch.js";
import { now } from "./clock.js";
import { hasReason } from "./errors.js";
import { type Hold, TRUST } from "./hold.js";
import { warn } from "./warnings.js";

const MOST_DRIFT = 1.5; // with the highest drift-ppm that a cluster accepts

/** Returns the factor by which the server has shortened a hold limit in its answer. */
export function impliedDrift(limitMs: number, { limit_ms: lasts = 0 }: Result): number {
  return Math.min(limitMs / lasts, MOST_DRIFT);
}

/** A renewal. Cluster time reached its stamp between `sent` and `arrived`. */
interface Sample {
  sent: number;
  arrived: number;
  leaseEnd: number;
  stamp: number;
  driftPpm: number;
}

interface Listed {
  token: string;
  deadline_ms?: number;
}

/** What renewals have shown about a hold limit, since the request that set it was `sent`. */
export class Limit {
  end = Infinity;
  /** The one that is known to have this limit. */
  leader: string | undefined;
  /** Whether an extension without a result may replace it. */
  inDoubt = false;
  #deadline = Infinity;
  #trustedUntil: number;

  constructor(
    window: Window,
    private readonly sent: number,
  ) {
    this.leader = window.channel.leader;
    this.#trustedUntil = sent + TRUST * window.ttl;
  }

  /** Takes the deadline of one of the hold's locks. */
  lowerTo({ deadline_ms = Infinity }: Result | Listed): void {
    this.#deadline = Math.min(this.#deadline, deadline_ms);
  }

  recount(sample: Sample): void {
    if (sample.sent < this.sent) return;
    const left = (TRUST * (this.#deadline - sample.stamp)) / (1 + sample.driftPpm / 1e6);
    // A slow renewal must not cost the hold, so the earlier count stands for as long as its lease.
    const safe = Math.max(sample.sent + left, Math.min(this.end, this.#trustedUntil));
    this.end = Math.min(safe, sample.arrived + left);
    this.#trustedUntil = sample.leaseEnd;
  }
}

/** The limits of one session's holds. */
export class Limits {
  readonly #of = new Map<Hold, Limit>();
  #sample?: Sample;
  #verifying?: AbortController;

  constructor(private readonly window: Window) {}

  set(hold: Hold, limit: Limit): void {
    this.#of.set(hold, limit);
    this.#recount(hold, limit);
  }

  /** Call it before an extension is sent. */
  doubt(hold: Hold): void {
    const limit = this.#of.get(hold) ?? new Limit(this.window, now());
    limit.inDoubt = true;
    this.#of.set(hold, limit);
  }

  remove(hold: Hold): void {
    this.#of.delete(hold);
    if (this.#of.size === 0) this.#verifying?.abort();
  }

  stopIfUnneeded(): void {
    if (this.#verifying && !this.#of.keys().some((hold) => hold.isLimited())) this.#verifying.abort();
  }

  /** Returns the higher of the reported and the implied factor. Without either, it assumes the worst. */
  drift(implied: number): number {
    const reported = this.#sample ? 1 + this.#sample.driftPpm / 1e6 : 0;
    return Math.max(reported, implied) || MOST_DRIFT;
  }

  onRenewal({ stamp_ms: stamp = 0, drift_ppm: driftPpm = 0, held_ms = 0 }: Result, { sent }: Call): void {
    const leaseEnd = sent + TRUST * held_ms;
    this.#sample = { sent, arrived: now(), leaseEnd, stamp, driftPpm };
    const { leader } = this.window.channel;
    const unverified = new Map<Hold, Limit>();
    for (const [hold, limit] of this.#of) {
      this.#recount(hold, limit);
      hold.countUnanswered();
      if ((limit.inDoubt || limit.leader !== leader) && hold.isLimited()) unverified.set(hold, limit);
    }
    if (unverified.size > 0 && !this.#verifying) void this.#verify(unverified, leader, leaseEnd);
  }

  #recount(hold: Hold, limit: Limit): void {
    if (this.#sample) limit.recount(this.#sample);
    hold.capLimit(limit.end);
  }

  #warnIfRefused(error: unknown): undefined {
    const { cluster } = this.window.channel;
    if (!hasReason(error, "route_refused") || cluster.warnedOfListing) return;
    cluster.warnedOfListing = true;
    warn(`a proxy refuses /v1/sessions/holds, so hold limits cannot be verified: ${error.message}`);
  }

  async #verify(limits: Map<Hold, Limit>, leader: string | undefined, deadline: number): Promise<void> {
    this.#verifying = new AbortController();
    const listed = await listHolds(this.window, deadline, this.#verifying.signal).catch((error) => this.#warnIfRefused(error));
    this.#verifying = undefined;
    if (!listed) return; // the next renewal asks again
    for (const [hold, limit] of limits) {
      if (this.#of.get(hold) !== limit) continue; // it was extended or released meanwhile
      for (const { token } of hold.parts) {
        const found = listed.get(String(token));
        if (found) limit.lowerTo(found);
        else hold.lose("the cluster no longer has the hold", "stale_token");
      }
      limit.leader = leader;
      this.#recount(hold, limit);
    }
  }
}

/** Returns the holds that the leader has of a session, by token. */
async function listHolds(window: Window, deadline: number, signal: AbortSignal): Promise<Map<string, Listed>> {
  const { cluster, clusterId } = window.channel;
  const holds = new Map<string, Listed>();
  for (let after = "0"; ; ) {
    const { body } = await cluster.call<{ holds: Listed[]; more: boolean }>({
      path: "/v1/sessions/holds",
      body: { session: window.handle, after },
      signature: "holds",
      hedge: cluster.hedge(1000),
      cluster: clusterId,
      tokens: () => [window.token],
      deadline,
      signal,
      refusable: true,
    });
    for (const hold of body.holds) holds.set(hold.token, hold);
    if (!body.more) return holds;
    after = body.holds.at(-1)!.token;
  }
}
