/** A minimal HTTP/1.1 client connection. A request through node:http costs several times the CPU time (sdk/bench/sides). */

import type { Socket } from "node:net";
import type { SecureContext } from "node:tls";
import { type Alarm, cancel, now, timerAt } from "./clock.js";

const MAX_BODY = 16 << 20;
const MOST_BUFFERED = 256 << 10; // bytes of a stream; the rest stays in the network
const MAX_HEAD = 64 << 10;
const EMPTY = Buffer.alloc(0);
const LINE_END = Buffer.from("\r\n");
const BLANK_LINE = Buffer.from("\r\n\r\n");
const LENGTHS = /\r\ncontent-length:[^\r]*/g;
/** By radix. The size of a chunk may be followed by extensions. */
const NUMBER = { 10: /^\d+$/, 16: /^\s*[\da-f]+\s*(;|$)/i };

/** A request and its response. It rings the alarm at its end, and at each piece of a stream. */
export class Exchange {
  /** The one that the request carries. */
  token = "";
  status = 0;
  /** The status line and the headers, in lower case and with their line ends. */
  head = "";
  error?: Error;
  ended = false;
  /** Whether its connection had served an earlier request. */
  reused = false;
  connection?: Connection;
  readonly #pieces: Buffer[] = [];
  #size = 0;

  constructor(
    private readonly alarm: Alarm,
    private readonly streams = false,
  ) {}

  /** Returns a header's value, in lower case. */
  header(name: string): string | undefined {
    const at = this.head.indexOf(`\r\n${name}:`);
    if (at < 0) return undefined;
    const start = at + name.length + 3;
    return this.head.slice(start, this.head.indexOf("\r", start)).trim();
  }

  /** Returns the text of Content-Length. Throws if it is repeated with another value. */
  length(): string | undefined {
    const lengths = this.head.match(LENGTHS)?.map((line) => line.slice(line.indexOf(":") + 1).trim());
    if (lengths?.some((other) => other !== lengths[0])) throw new Error("the response has conflicting lengths");
    return lengths?.[0];
  }

  isStream(): boolean {
    return this.streams && this.status === 200;
  }

  /** Reports whether it is a stream with pieces that have not been read. */
  hasPieces(): boolean {
    return this.isStream() && this.#size > 0;
  }

  isAnswered(): boolean {
    return this.ended || this.hasPieces();
  }

  text(): string {
    return (this.#pieces.length === 1 ? this.#pieces[0]! : Buffer.concat(this.#pieces)).toString();
  }

  /** Returns the next piece of a stream, unless it has ended or none comes in time. */
  async read(until: number, signal: AbortSignal): Promise<Buffer | undefined> {
    signal.throwIfAborted();
    while (!this.isAnswered() && now() < until) await this.alarm.sleepUntil(until, signal);
    const piece = this.#pieces.shift();
    this.#size -= piece?.length ?? 0;
    if (this.#size === 0 && !this.ended) this.connection?.socket.resume();
    return piece;
  }

  abort(): void {
    if (this.ended) return;
    this.ended = true;
    this.connection?.close();
  }

  end(error?: Error): void {
    if (this.ended) return;
    [this.ended, this.error] = [true, error];
    this.alarm.ring();
  }

  take(piece: Buffer): void {
    this.#size += piece.length;
    if (this.#size > MAX_BODY) throw new Error("the response is too large");
    this.#pieces.push(piece);
    if (!this.isStream()) return;
    if (this.#size > MOST_BUFFERED) this.connection?.socket.pause();
    this.alarm.ring();
  }
}

export class Connection {
  #data: Buffer = EMPTY;
  #atEnd = false;
  #outdated = false;
  #exchange?: Exchange;
  #parser?: Generator<void, boolean>;
  #idleSince = Infinity;
  #timer?: NodeJS.Timeout;

  /** It closes after `idleTime` without a request. The socket never keeps the process running. */
  constructor(
    readonly socket: Socket,
    readonly idleTime: number,
    readonly context?: SecureContext,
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

  isIdle(): boolean {
    return !this.#exchange && !this.socket.destroyed;
  }

  send(request: string, exchange: Exchange): void {
    [this.#exchange, this.#parser, exchange.connection] = [exchange, this.#parse(exchange), this];
    this.socket.write(request);
  }

  close(): void {
    cancel(this.#timer);
    this.socket.destroy();
  }

  /** Its timer is left alone while requests come. */
  readonly #closeIfUnused = (): void => {
    const end = this.#idleSince + this.idleTime;
    this.#timer = undefined;
    if (!this.isIdle()) return;
    if (now() >= end) this.close();
    else this.#timer = timerAt(end, this.#closeIfUnused);
  };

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
    if (exchange.isStream()) this.socket.resume();
    [this.#exchange, this.#idleSince] = [undefined, now()];
    if (!step.value || this.#data.length > 0 || this.#outdated) this.close();
    else if (!this.#timer) this.#closeIfUnused();
    exchange.end();
  }

  /** Reads a response, and yields whenever it needs more data. Returns whether another may follow. */
  *#parse(exchange: Exchange): Generator<void, boolean> {
    do {
      while (this.#data.length < 7) yield;
      if (this.#data.toString("latin1", 0, 7) !== "HTTP/1.") throw new Error("the response is not HTTP");
      exchange.head = `${yield* this.#until(BLANK_LINE)}\r\n`.toLowerCase();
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
