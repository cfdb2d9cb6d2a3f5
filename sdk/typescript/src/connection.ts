/** A minimal HTTP/1.1 client connection. A request through node:http costs several times the CPU time (sdk/bench/sides). */

import type { Socket } from "node:net";

const MAX_BODY = 16 << 20;
const MAX_HEAD = 64 << 10;
const EMPTY = Buffer.alloc(0);
const LINE_END = Buffer.from("\r\n");
const BLANK_LINE = Buffer.from("\r\n\r\n");
/** By radix. The size of a chunk may be followed by extensions. */
const NUMBER = { 10: /^\d+$/, 16: /^\s*[\da-f]+\s*(;|$)/i };

/** A request and its response. It calls `onEnd` once, unless it is aborted. */
export class Exchange {
  /** The one that the request carries. */
  token = "";
  status = 0;
  /** The status line and the headers, in lower case. */
  head = "";
  error?: Error;
  ended = false;
  /** Whether its connection had served an earlier request. */
  reused = false;
  connection?: Connection;
  /** Takes the body of a successful response as it arrives. */
  onPiece?: (piece: Buffer) => void;
  #pieces: Buffer[] = [];
  #size = 0;

  constructor(private readonly onEnd: () => void) {}

  /** Returns a header's value, in lower case. */
  header(name: string): string | undefined {
    return this.#values(name)[0];
  }

  /** Returns the text of Content-Length. Throws if it is repeated with another value. */
  length(): string | undefined {
    const [first, ...others] = this.#values("content-length");
    if (others.some((other) => other !== first)) throw new Error("the response has conflicting lengths");
    return first;
  }

  #values(name: string): string[] {
    const following = this.head.split(`\r\n${name}:`).slice(1);
    return following.map((text) => text.split("\r", 1)[0]!.trim());
  }

  text(): string {
    return (this.#pieces.length === 1 ? this.#pieces[0]! : Buffer.concat(this.#pieces)).toString();
  }

  abort(): void {
    if (this.ended) return;
    this.ended = true;
    this.connection?.close();
  }

  /** Leaves the rest of the response in the network until `resume`. */
  pause(): void {
    if (!this.ended) this.connection?.setPaused(true);
  }

  resume(): void {
    if (!this.ended) this.connection?.setPaused(false);
  }

  end(error?: Error): void {
    if (this.ended) return;
    [this.ended, this.error] = [true, error];
    this.onEnd();
  }

  protected setResponse(status: number, head: string, text: string): void {
    [this.status, this.head] = [status, head];
    [this.#pieces, this.#size] = [[Buffer.from(text)], text.length];
  }

  take(piece: Buffer): void {
    if (this.onPiece && this.status === 200) return this.onPiece(piece);
    this.#size += piece.length;
    if (this.#size > MAX_BODY) throw new Error("the response is too large");
    this.#pieces.push(piece);
  }
}

export class Connection {
  closed = false;
  #data: Buffer = EMPTY;
  #atEnd = false;
  #paused = false;
  #outdated = false;
  #exchange?: Exchange;
  #parser?: Generator<void, boolean>;

  /** The socket never keeps the process running. `onIdle` is called when another request may follow. */
  constructor(
    private readonly socket: Socket,
    private readonly onIdle: (connection: Connection) => void,
  ) {
    socket.unref().setNoDelay(true);
    socket.on("data", (data: Buffer) => {
      this.#data = this.#data.length > 0 ? Buffer.concat([this.#data, data]) : data;
      this.#advance();
    });
    socket.on("end", () => {
      this.#atEnd = true;
      this.#advance();
    });
    socket.on("error", (error) => this.#fail(error));
    socket.on("close", () => this.#fail(new Error("socket hang up")));
  }

  send(request: string, exchange: Exchange): void {
    [this.#exchange, this.#parser, exchange.connection] = [exchange, this.#parse(exchange), this];
    this.socket.write(request);
  }

  setPaused(paused: boolean): void {
    if (paused === this.#paused) return;
    this.#paused = paused;
    if (paused) this.socket.pause();
    else this.socket.resume();
  }

  close(): void {
    this.closed = true;
    this.socket.destroy();
  }

  /** Closes it as soon as it is idle. */
  retire(): void {
    this.#outdated = true;
    if (!this.#exchange) this.close();
  }

  #fail(error: Error): void {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    this.close();
    exchange?.end(error);
  }

  #advance(): void {
    const exchange = this.#exchange;
    if (!exchange || !this.#parser) return this.close(); // an idle connection has nothing to say
    let step;
    try {
      step = this.#parser.next();
    } catch (error) {
      return this.#fail(error as Error);
    }
    if (!step.done) return;
    this.setPaused(false);
    this.#exchange = undefined;
    if (step.value && this.#data.length === 0 && !this.closed && !this.#outdated) this.onIdle(this);
    else this.close();
    exchange.end();
  }

  /** Reads a response, and yields whenever it needs more data. Returns whether another may follow. */
  *#parse(exchange: Exchange): Generator<void, boolean> {
    do {
      while (this.#data.length < 7) yield;
      if (this.#data.toString("latin1", 0, 7) !== "HTTP/1.") throw new Error("the response is not HTTP");
      exchange.head = (yield* this.#until(BLANK_LINE)).toLowerCase();
      exchange.status = sizeOf(exchange.head.slice(9, 12), 10);
    } while (exchange.status < 200); // interim responses have no body
    const hasBody = exchange.status !== 204 && exchange.status !== 304;
    const length = hasBody ? exchange.length() : "0";
    if (hasBody && exchange.header("transfer-encoding") === "chunked") {
      yield* this.#passChunks(exchange);
    } else if (length !== undefined) {
      yield* this.#pass(sizeOf(length, 10), exchange);
    } else {
      for (; !this.#atEnd; yield) yield* this.#pass(this.#data.length, exchange);
      return false;
    }
    return exchange.header("connection") !== "close";
  }

  *#passChunks(exchange: Exchange): Generator<void, void> {
    for (;;) {
      const size = sizeOf(yield* this.#until(LINE_END), 16);
      if (size === 0) break;
      yield* this.#pass(size, exchange);
      if (yield* this.#until(LINE_END)) throw new Error("the response has a chunk that exceeds its size");
    }
    while (yield* this.#until(LINE_END)); // trailers
  }

  *#until(separator: Buffer): Generator<void, string> {
    for (; ; yield) {
      const at = this.#data.indexOf(separator);
      if (at >= 0) {
        const text = this.#data.toString("latin1", 0, at);
        this.#data = this.#data.subarray(at + separator.length);
        return text;
      }
      if (this.#data.length > MAX_HEAD) throw new Error("the response has too long a header");
    }
  }

  *#pass(size: number, exchange: Exchange): Generator<void, void> {
    for (let left = size; ; yield) {
      const all = this.#data.length <= left;
      const piece = all ? this.#data : this.#data.subarray(0, left);
      this.#data = all ? EMPTY : this.#data.subarray(left);
      left -= piece.length;
      if (piece.length > 0) exchange.take(piece);
      if (left === 0) return;
    }
  }
}

function sizeOf(text: string, radix: 10 | 16): number {
  const size = parseInt(text, radix); // it accepts signs, and ignores whatever follows the digits
  if (!NUMBER[radix].test(text) || !Number.isSafeInteger(size)) throw new Error("the response has an invalid number");
  return size;
}
