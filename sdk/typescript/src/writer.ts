/**
 * Performs the appends and deletes of one hold, in the order of the calls.
 *
 * Sequence numbers imply no order, and a server may refuse one request and accept the next. So only one
 * request is in flight. The appends to one file that have queued up behind it are joined into the next,
 * which takes effect whole or not at all. If its size may be why it was refused, fewer are joined.
 */

import { soon } from "./clock.js";
import { hasReason } from "./errors.js";

const MOST_JOINED = 256 << 10; // bytes: with its encoding, less than a batch may have

/** After these, no copy of the request has taken effect or will. A full disk refuses only one copy. */
const REFUSED_FOR_SIZE = ["limit", "invalid", "bad_response"];

export interface Write {
  readonly lock: string;
  readonly token: bigint;
  readonly file: string;
  /** Without it, the file is deleted. */
  readonly data?: Buffer;
}

interface Queued extends Write {
  resolve(offset: number): void;
  reject(error: unknown): void;
}

export class Writer {
  #queue: Queued[] = [];
  #done = 0; // how many of the queue have their results
  #mostWrites = Infinity;

  /** `perform` returns the offset of an append. It is given at most `MOST_JOINED` bytes, unless one append has more. */
  constructor(
    private readonly perform: (write: Write) => Promise<number>,
    private readonly onIdle: () => void,
  ) {}

  isBusy(): boolean {
    return this.#queue.length > 0;
  }

  add(write: Write): Promise<number> {
    if (this.#queue.length === 0) soon(() => void this.#run()); // the calls of one step share a request
    return new Promise((resolve, reject) => this.#queue.push({ ...write, resolve, reject }));
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0) {
      const writes = this.#next();
      try {
        let offset = await this.perform(joined(writes));
        for (const write of writes) {
          write.resolve(offset);
          offset += write.data?.length ?? 0;
        }
        this.#mostWrites *= 2;
      } catch (error) {
        if (writes.length > 1 && hasReason(error, ...REFUSED_FOR_SIZE)) {
          this.#mostWrites = writes.length >> 1;
          continue;
        }
        for (const write of writes) write.reject(error);
      }
      this.#done += writes.length;
      if (2 * this.#done >= this.#queue.length) [this.#queue, this.#done] = [this.#queue.slice(this.#done), 0];
    }
    this.onIdle();
  }

  #next(): Queued[] {
    const first = this.#queue[this.#done]!;
    const writes = [first];
    if (!first.data) return writes;
    for (let size = first.data.length; writes.length < this.#mostWrites; ) {
      const next = this.#queue[this.#done + writes.length];
      if (!next?.data || next.file !== first.file || next.lock !== first.lock) break;
      size += next.data.length;
      if (size > MOST_JOINED) break;
      writes.push(next);
    }
    return writes;
  }
}

function joined(writes: Write[]): Write {
  const first = writes[0]!;
  return writes.length === 1 ? first : { ...first, data: Buffer.concat(writes.map(({ data }) => data!)) };
}
