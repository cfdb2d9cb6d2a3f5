/** What the members of a fleet tell each other, and the share that follows from it ("Fleets" in docs/protocol.md). */

const CONDITIONS = ["work=failing", "unwell=failing", "unwell=hung"] as const;

/** What a member says about its own work. It is empty while that is healthy. */
export type Condition = "" | (typeof CONDITIONS)[number];

/** A member, as a lookup lists it. */
export interface Peer {
  readonly token: bigint;
  /** The newest member's token that it has seen. A worker of 0.12 does not say. */
  readonly seen?: bigint;
  readonly condition: Condition;
}

export function memberValue(seen: bigint, condition: Condition): string {
  return condition ? `seen=${seen} ${condition}` : `seen=${seen}`;
}

export function peerOf(token: bigint, value: string): Peer {
  const words = value.split(" ");
  const seen = words.find((word) => /^seen=\d+$/.test(word));
  if (!seen) return { token, condition: "" };
  return { token, seen: BigInt(seen.slice("seen=".length)), condition: CONDITIONS.findLast((known) => words.includes(known)) ?? "" };
}

export function isUnwell(condition: Condition): boolean {
  return condition.startsWith("unwell=");
}

function hasSeen({ seen }: Peer, token: bigint): boolean {
  return seen === undefined || seen >= token;
}

/**
 * Returns how many partitions a member is due, or nothing if it is left out.
 * The oldest members get the remainder. So a join raises nobody's share, and a leave lowers nobody's.
 */
function shareOf(partitions: number, counted: readonly Peer[], own: bigint): number | undefined {
  const well = counted.filter(({ condition }) => !isUnwell(condition));
  const sharing = well.length === 0 || counted.some(({ seen }) => seen === undefined) ? counted : well;
  if (!sharing.some(({ token }) => token === own)) return undefined;
  const rank = sharing.filter(({ token }) => token < own).length;
  return Math.floor((partitions + sharing.length - 1 - rank) / sharing.length);
}

/** Tells the live members from the dead copies of a crashed one, which stay listed for a TTL but never answer. */
export class RollCall {
  /** The newest member's token in any lookup. */
  seen = 0n;
  share = 0;
  /** The oldest other member that counts, and says that its work is healthy. */
  witness?: bigint;
  /** Whether an answer is missing, and its time has not run out. */
  waits = false;
  #due = 0n; // every live member has had the time to see it
  #next?: { token: bigint; since: number };

  constructor(private readonly own: bigint) {}

  /** `members` are in the order of their tokens, and include the worker. An answer may take `patience`. */
  onLookup(members: readonly Peer[], partitions: number, patience: number, now: number): void {
    const newest = members.at(-1)!.token;
    if (newest > this.seen) this.seen = newest;
    const allAnswered = members.every((member) => member.token === this.own || hasSeen(member, newest));
    if (allAnswered) [this.#due, this.#next] = [newest, undefined];
    else this.#awaitAnswers(newest, patience, now);
    if (this.#due > newest) this.#due = newest; // the others need not have seen a member that has left
    this.waits = this.#due < newest;
    const counted = this.#countedOf(members);
    const share = shareOf(partitions, counted, this.own);
    // Nothing is given up for the sake of a member that may be dead.
    this.share = share === undefined ? 0 : Math.max(share, allAnswered ? 0 : this.share);
    this.witness = counted.find(({ token, seen, condition }) => token !== this.own && seen !== undefined && !condition)?.token;
  }

  #awaitAnswers(newest: bigint, patience: number, now: number): void {
    if (this.#next && now < this.#next.since + patience) return;
    this.#due = this.#next?.token ?? this.#due;
    this.#next = { token: newest, since: now };
  }

  /** Beside a silent member, those that are too new to tell may be further copies in a crash loop. */
  #countedOf(members: readonly Peer[]): readonly Peer[] {
    const isSilent = (member: Peer): boolean => member.token !== this.own && member.token <= this.#due && !hasSeen(member, this.#due);
    if (!members.some(isSilent)) return members;
    return members.filter((member) => member.token === this.own || (member.token <= this.#due && !isSilent(member)));
  }
}
