/**
 * Imitates endings for a cluster that has members of release 0.3 or 0.4.
 *
 * Those know no minimum hold time, and take every release for a success. So the session has to outlast the
 * minimum hold time, and the server has to find a loss itself.
 */

import { now } from "./clock.js";
import { type DlmError, hasReason, LockLostError } from "./errors.js";
import type { End, Hold } from "./hold.js";
import type { Request } from "./request.js";
import { warn } from "./warnings.js";

/** The TTL that `atLeastMs` implies is a multiple of it, so that similar locks share a session. */
const TTL_STEP = 30;

export interface OldGrant {
  /** Frees the lock, and then calls the hold's `onReleased`. */
  release(): void;
  /** Has the server end the hold as a loss, so that its lock-delay applies. */
  forfeit(): void;
  /** Gives the hold a hold limit. */
  limit(seconds: number): Promise<unknown>;
}

export function ttlOf({ ttl, atLeastMs }: Request): number | undefined {
  return ttl ?? (TTL_STEP * Math.ceil(atLeastMs / 1000 / TTL_STEP) || undefined);
}

export function end(hold: Hold, grant: OldGrant, how: End, keep: boolean): void {
  // The server does not know of the loss, so a release would skip the lock-delay.
  const needsDelay = hold.request.fields.lock_delay && hasReason(hold.lost, "lease_expired", "hold_limit");
  if (keep) return void keepTaken(hold, grant);
  if (how === "finished" || (hold.ended && !needsDelay)) return grant.release();
  grant.forfeit();
  hold.onReleased();
}

/** A hold limit covers an exit of the process. The release should come first, because a limit counts as a loss. */
async function keepTaken(hold: Hold, grant: OldGrant): Promise<void> {
  const release = (): void => {
    if (!hold.stopKeeping) return;
    hold.stopKeeping = undefined;
    hold.cancelTimer();
    grant.release();
  };
  hold.stopKeeping = release;
  hold.setTimer(hold.keepUntil(), release);
  const margin = Math.min(1000, hold.request.atLeastMs / 20);
  await grant.limit(Math.max(1, Math.ceil(hold.keepUntil() + margin - now())) / 1000).catch((error: DlmError) => {
    if (error instanceof LockLostError) release();
    else if (hold.stopKeeping) warn(`"${hold.request.name}" may stay taken for a TTL after this process ends: ${error.message}`);
  });
  hold.onReleased();
}
