/**
 * The decisions of one worker of a fleet. It has no clock or I/O, so a test can draw its inputs.
 *
 * Workers in all languages follow one convention, which "Fleets" in docs/protocol.md describes.
 */

import { type Condition, isUnwell, memberValue, type Peer, RollCall } from "./rollcall.js";
import { PAUSE, Share, type ShareEffects } from "./share.js";

const LEAST_INTERVAL = 5000; // a watch can hang
const INTERVAL_PER_MEMBER = 20; // each lookup lists them all

export const REFUSAL_PAUSE = 60_000; // before a value that a leader of 0.12 has refused is sent again

export interface Effects<H> extends ShareEffects<H> {
  /** Begins the acquire of a membership. `onJoin` follows, unless the member resigns. */
  join(value: string): H;
  /** Cancels or releases a membership, and abandons its lookup. */
  resign(membership: H): void;
  /** `onLookup` follows. */
  lookUp(): void;
}

/** The result of a lookup. */
export interface View {
  /** In the order of their tokens. */
  readonly members: readonly Peer[];
  readonly hasWaiters: boolean;
  /** Their number, or a pool's slots in service. */
  readonly partitions: number | ReadonlySet<number>;
}

/** When a member looks the members up. One lookup runs at a time, so none overrides a newer one. */
export class Lookups {
  interval = LEAST_INTERVAL;
  /** Whether other members' answers are expected, which a hanging watch would not report. */
  hurried = false;
  #began = -Infinity;
  #ended = -Infinity;
  #running = false;
  #changed = false;
  #failed = false;

  onChange(): void {
    this.#changed = true;
  }

  onBegin(now: number): void {
    [this.#began, this.#running, this.#changed] = [now, true, false];
  }

  /** `members` is missing after a failure. */
  onEnd(now: number, members: number | undefined): void {
    [this.#ended, this.#running, this.#failed] = [now, false, members === undefined];
    if (members !== undefined) this.interval = Math.max(LEAST_INTERVAL, INTERVAL_PER_MEMBER * members);
  }

  /** The intervals count from the end of a lookup, so that a slow cluster gets fewer. */
  next(watched: boolean): number {
    if (this.#running) return Infinity;
    if (this.#failed) return this.#ended + PAUSE;
    if (this.#changed) return this.#began + this.interval / 20;
    if (!watched) return this.#ended + PAUSE;
    return this.#ended + (this.hurried ? this.interval / 5 : this.interval);
  }
}

/** What a worker has while its membership is granted. */
interface Term {
  readonly token: bigint;
  readonly ttl: number;
  readonly rollCall: RollCall;
  readonly lookups: Lookups;
  /** The share's, when the latest lookup began. */
  grants: number;
  /** Until then, its latest value stands refused, and no other is on its way. */
  refusedUntil: number;
}

/** Call `advance` after each event and timer, also of its share, and at the moment that it returns. */
export class Member<H> {
  readonly share: Share<H>;
  #membership?: H;
  #value = ""; // of the membership
  #term?: Term;
  #condition: Condition = "";
  #joinsAt = -Infinity;
  #joinsWithoutValue = false;
  #madeRoomAt = -Infinity;

  constructor(
    private readonly effects: Effects<H>,
    grace: number,
  ) {
    this.share = new Share(effects, grace);
  }

  onJoin(token: bigint, ttl: number): void {
    this.#term = { token, ttl, rollCall: new RollCall(token), lookups: new Lookups(), grants: 0, refusedUntil: -Infinity };
    this.#joinsWithoutValue = false;
  }

  /** The leader has refused the membership's value. The next lookup shows whether it has an earlier one. */
  onRefusal(now: number): void {
    this.#term!.refusedUntil = now + REFUSAL_PAUSE;
    this.onChange();
  }

  onChange(): void {
    this.#term?.lookups.onChange();
  }

  /** The view is missing after a failure. */
  onLookup(view: View | undefined, now: number): void {
    const term = this.#term!;
    term.lookups.onEnd(now, view?.members.length);
    const own = view?.members.find(({ token }) => token === term.token);
    if (!view || !own) return;
    if (own.seen !== undefined && now < term.refusedUntil) {
      this.#joinsWithoutValue = true; // one that cannot change would stall every roll call
      return this.resign(now);
    }
    const condition = this.share.health.condition(now);
    // On a server of 0.12 it has no value, and so counts as a worker of 0.12 for itself too.
    const members = view.members.map((peer) => (peer === own && peer.seen !== undefined ? { ...peer, condition } : peer));
    if (view.hasWaiters && now >= this.#madeRoomAt + term.ttl && members.every((peer) => isUnwell(peer.condition))) {
      this.#madeRoomAt = now;
      return this.resign(now);
    }
    const { partitions } = view;
    if (typeof partitions !== "number") this.share.keepOnly(partitions, term.grants, now);
    term.rollCall.onLookup(members, typeof partitions === "number" ? partitions : partitions.size, term.lookups.interval + PAUSE, now);
    term.lookups.hurried = term.rollCall.waits;
    this.share.due = term.rollCall.share;
    this.share.health.setWitness(term.rollCall.witness, now);
    const value = memberValue(term.rollCall.seen, condition);
    if (value !== this.#value) this.effects.setValue(this.#membership!, value);
    this.#value = value;
  }

  /** Stops all work, and joins again after a pause. The membership goes first, or the slowest work would keep all other partitions idle. */
  resign(now: number): void {
    if (this.#membership) this.effects.resign(this.#membership);
    [this.#membership, this.#term, this.#joinsAt] = [undefined, undefined, now + PAUSE];
    this.share.due = 0;
    this.share.advance(now);
  }

  leave(now: number): void {
    this.resign(now);
    this.#joinsAt = Infinity;
  }

  /** Does what is due, and returns when more will be. `watched` says whether its watches work. */
  advance(now: number, watched: boolean): number {
    const moment = Math.min(this.share.advance(now), this.share.health.next(now));
    const condition = this.share.health.condition(now);
    if (condition !== this.#condition) this.onChange();
    this.#condition = condition;
    return Math.min(moment, this.#term ? this.#follow(this.#term, now, watched) : this.#join(now));
  }

  #join(now: number): number {
    if (this.#membership) return Infinity;
    if (now < this.#joinsAt) return this.#joinsAt;
    this.#value = this.#joinsWithoutValue ? "" : memberValue(0n, this.#condition);
    this.#membership = this.effects.join(this.#value);
    return Infinity;
  }

  #follow(term: Term, now: number, watched: boolean): number {
    if (now >= term.lookups.next(watched)) {
      term.lookups.onBegin(now);
      term.grants = this.share.grants;
      this.effects.lookUp();
    }
    return term.lookups.next(watched);
  }
}
