/** Says until when a session and a hold limit certainly last (R1, R6 and R17 in docs/protocol.md). */

export const TRUST = 0.9; // of a lease, because NTP may slow the clock by a tenth
const MOST_DRIFT = 1.5; // with the highest drift-ppm that a cluster accepts

/** That of a session. All of its holds read it, so a renewal touches only those with a hold limit. */
export interface Lease {
  readonly ttl: number;
  until: number;
  /** Describes what is wrong with the renewal in progress. */
  failure?: () => string;
  /** The factor by which the cluster's clock may be faster than this one, once a renewal has said so. */
  drift?: number;
  /** The last one. Cluster time reached its stamp between `sent` and `arrived`. */
  renewal?: { sent: number; arrived: number; stamp: number };
}

/** What the server says about the hold limit of one lock. */
export interface Stated {
  limit_ms?: number;
  deadline_ms?: number;
}

/** The hold limit that one acquire or extension has set, or may have set. */
export class Limit {
  /** Whether its request has no result. */
  inDoubt = false;
  /** The one that is known to have this limit. */
  leader?: string;
  #deadline = Infinity; // in cluster time
  #recounted = Infinity;
  #trustedUntil?: number;

  /** By `passes`, the server has ended the hold itself. */
  private constructor(
    readonly ms: number,
    private readonly sent: number,
    readonly passes: number,
    private drift: number,
  ) {}

  /** Takes a result for each of the hold's locks. */
  static answered(ms: number, sent: number, arrived: number, results: Stated[], leader?: string): Limit {
    const lasts = Math.min(...results.map((result) => result.limit_ms ?? 0));
    const limit = new Limit(ms, sent, arrived + ms, ms / lasts);
    for (const result of results) limit.lowerTo(result);
    limit.leader = leader;
    return limit;
  }

  /** Assumes the higher of the reported drift and that of the earlier answer. Without either, it assumes the worst. */
  static unanswered(ms: number, sent: number, lease: Lease, earlier: readonly Limit[]): Limit {
    const known = Math.max(lease.drift ?? 0, earlier.find((limit) => !limit.inDoubt)?.drift ?? 0);
    const limit = new Limit(ms, sent, sent + ms, Math.min(known || MOST_DRIFT, MOST_DRIFT));
    limit.inDoubt = true;
    return limit;
  }

  /** Returns until when the hold certainly lasts. */
  end(): number {
    return Math.min(this.sent + (TRUST * this.ms) / this.drift, this.#recounted);
  }

  lowerTo({ deadline_ms = Infinity }: Stated): void {
    this.#deadline = Math.min(this.#deadline, deadline_ms);
  }

  /** The local clock may miss a pause, so each renewal converts the deadline again. */
  recount({ ttl, until, drift = 1, renewal }: Lease): void {
    if (this.inDoubt) this.drift = Math.max(this.drift, drift);
    if (!renewal || renewal.sent < this.sent) return;
    const left = (TRUST * (this.#deadline - renewal.stamp)) / drift;
    // A slow renewal must not cost the hold, so the earlier count stands for as long as its lease.
    const earlier = Math.min(this.#recounted, this.#trustedUntil ?? this.sent + TRUST * ttl);
    this.#recounted = Math.min(Math.max(renewal.sent + left, earlier), renewal.arrived + left);
    this.#trustedUntil = until;
  }
}
