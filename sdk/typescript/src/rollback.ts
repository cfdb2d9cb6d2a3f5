/** Finds what a new leader has forgotten, because it was restored from older data (R13 and R17 in docs/protocol.md). */

import type { Window } from "./batch.js";
import type { Claim } from "./claim.js";
import { hasReason } from "./errors.js";
import type { Hold } from "./hold.js";
import type { Stated } from "./lease.js";
import { ask, call, pathOf } from "./send.js";
import { warn } from "./warnings.js";

const FORGOTTEN = ["the cluster no longer has the hold", "stale_token"] as const;

interface Listed extends Stated {
  token: number | string;
}

/** Such a leader lacks the newest holds. */
export async function loseForgotten(claims: Claim[]): Promise<void> {
  for (const claim of claims.sort((a, b) => Number(b.parts[0]!.token - a.parts[0]!.token))) {
    if (await isKnown(claim)) return;
    claim.hold.lose(...FORGOTTEN);
  }
}

/** Reports whether the cluster has the hold. A revoked one is still listed. */
async function isKnown({ window, name, parts }: Claim): Promise<boolean> {
  const [{ cluster, clusterId }, credential] = [window.channel, window.token];
  const token = String(parts[0]!.token);
  const query = { path: pathOf("locks", name, "check"), body: { token }, cluster: clusterId };
  const answer = await ask<{ current: boolean; holders: Listed[] }>(cluster, query);
  const expired = answer.body.reason === "denied" && answer.body.limit;
  // It could still read the lock if its session had it.
  if (expired && credential === window.token && credential === cluster.tokens.newest()) return false;
  const { current, holders } = answer.checked().body;
  return current || holders.some((holder) => String(holder.token) === token);
}

/** Asks for the deadlines of hold limits that an extension may have changed, or the leader may have forgotten. */
export async function verifyLimits(window: Window, holds: Hold[], deadline: number, signal: AbortSignal): Promise<void> {
  const { cluster, leader } = window.channel;
  const asked = new Map(holds.map((hold) => [hold, hold.limits]));
  const listed = await listHolds(window, deadline, signal).catch((error) => {
    if (!hasReason(error, "route_refused") || cluster.warnedOfListing) return;
    cluster.warnedOfListing = true;
    warn(`a proxy refuses /v1/sessions/holds, so hold limits cannot be verified: ${error.message}`);
  });
  if (!listed) return; // the next renewal asks again
  for (const [hold, limits] of asked) {
    if (hold.limits !== limits || hold.ended) continue; // it was extended or released meanwhile
    for (const { token } of hold.parts) {
      const found = listed.get(String(token));
      if (found) for (const limit of limits) limit.lowerTo(found);
      else hold.lose(...FORGOTTEN);
    }
    for (const limit of limits) limit.leader = leader;
    hold.countLimits();
  }
}

/** Returns the holds that the leader has of a session, by token. */
async function listHolds(window: Window, deadline: number, signal: AbortSignal): Promise<Map<string, Listed>> {
  const { cluster, clusterId } = window.channel;
  const holds = new Map<string, Listed>();
  for (let after = "0"; ; ) {
    const { body } = await call<{ holds: Listed[]; more: boolean }>(cluster, {
      path: "/v1/sessions/holds",
      body: { session: window.handle, after },
      signature: "holds",
      cluster: clusterId,
      tokens: () => [window.token],
      deadline,
      signal,
      refusable: true,
    });
    for (const hold of body.holds) holds.set(String(hold.token), hold);
    if (!body.more) return holds;
    after = String(body.holds.at(-1)!.token);
  }
}
