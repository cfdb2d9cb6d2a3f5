/**
 * Reads one stored file, at the pace of its consumer.
 *
 * A response that breaks off or falls silent is continued on the next server. The file's ID makes
 * sure that all bytes are of one file. A restored cluster reuses those IDs, so its own ID counts too.
 */

import { Attempt } from "./attempt.js";
import { afterInput, Alarm, jitter, keepRunning, now, sleep } from "./clock.js";
import { checked, type Cluster, pathOf, Route } from "./cluster.js";
import { type DlmError, NotFoundError, ServerTooOldError, UnavailableError } from "./errors.js";
import type { Server } from "./server.js";

const MOST_BUFFERED = 256 << 10; // bytes
const SILENCE = 2000;
const LONGEST_PAUSE = 1000;

export class Download {
  readonly #route = new Route(); // collects the failures
  #id?: string;
  #clusterId = "";
  #end = Infinity; // the length that the first response gave
  #deadline: number;
  #silence: number; // it grows each time, because all servers may be slow

  constructor(
    private readonly cluster: Cluster,
    private readonly file: string,
    private offset: number,
    private readonly signal: AbortSignal,
  ) {
    this.#deadline = now() + cluster.retryFor;
    this.#silence = cluster.hedge(SILENCE);
  }

  async *pieces(): AsyncGenerator<Uint8Array> {
    await this.cluster.kept.dropOutdated();
    const { servers, preferred } = this.cluster;
    const queue = [preferred, ...servers.filter((server) => server !== preferred)];
    for (let failures = 0; this.offset < this.#end; ) {
      const [server, before] = [queue[0]!, this.offset];
      try {
        yield* this.#from(server);
      } catch (error) {
        this.signal.throwIfAborted();
        if (!(error instanceof ServerFailure)) throw error;
        this.#route.failures.set(server, error.cause);
        queue.shift();
        if (error.cause instanceof UnavailableError) queue.push(server);
        failures = this.offset > before ? 0 : failures + 1;
        if (queue.length === 0 || now() >= this.#deadline) throw this.#route.error();
        if (failures < queue.length) continue;
        await sleep(Math.min(25 * 2 ** failures, LONGEST_PAUSE) * jitter(0.5, 1), this.signal).finally(keepRunning());
      }
    }
  }

  /** Yields the body of one response. */
  async *#from(server: Server): AsyncGenerator<Uint8Array> {
    const [arrived, start] = [new Alarm(), this.offset];
    const exchange = new Attempt(arrived.ring);
    const pieces: Buffer[] = [];
    let buffered = 0;
    exchange.onPiece = (piece) => {
      pieces.push(piece);
      buffered += piece.length;
      if (buffered > MOST_BUFFERED) exchange.pause();
      arrived.ring();
    };
    const hangUp = (): void => exchange.abort(); // the consumer may never ask again
    const isReady = (): boolean => pieces.length > 0 || exchange.ended;
    const id = this.#id ? `&id=${encodeURIComponent(this.#id)}` : "";
    const path = `${pathOf("files", this.file)}?offset=${start}${id}`;
    this.signal.throwIfAborted();
    this.signal.addEventListener("abort", hangUp);
    try {
      const send = (): void => server.send(path, undefined, exchange, server.shared, this.#route.failures.size > 0);
      exchange.start(this.cluster.tokens.forReads, send);
      await this.#await(isReady, arrived);
      this.#accept(server, exchange, path);
      while (pieces.length > 0 && this.offset < this.#end) {
        const piece = pieces.shift()!;
        const wanted = piece.subarray(0, this.#end - this.offset);
        buffered -= piece.length;
        this.offset += wanted.length;
        if (buffered === 0) exchange.resume();
        yield wanted;
        this.#deadline = now() + this.cluster.retryFor;
        if (this.offset < this.#end) await this.#await(isReady, arrived);
      }
      if (this.offset >= this.#end) return;
      if (exchange.error) throw new ServerFailure(new UnavailableError(exchange.error.message, "unavailable"));
      // A proxy has left out the length. Only an empty response shows that this one was whole.
      if (this.offset > start) return;
      if (this.#end < Infinity) throw this.#replaced();
      this.#end = this.offset;
    } finally {
      this.signal.removeEventListener("abort", hangUp);
      hangUp();
    }
  }

  async #await(isReady: () => boolean, arrived: Alarm): Promise<void> {
    const limit = Math.min(now() + this.#silence, this.#deadline);
    while (!isReady() && now() < limit) await arrived.sleepUntil(limit, this.signal).finally(keepRunning());
    // After a blocked event loop, timers run first. The data may be waiting in its socket.
    if (!isReady()) await afterInput();
    this.signal.throwIfAborted();
    if (isReady()) return;
    this.#silence *= 1.5;
    throw new ServerFailure(new UnavailableError("no response", "timeout"));
  }

  /** Throws unless the response has the file's bytes. */
  #accept(server: Server, exchange: Attempt, path: string): void {
    const { status } = exchange;
    const [file, cluster] = [exchange.header("dlm-file-id"), exchange.header("dlm-cluster-id") ?? ""];
    if (status === 200 && cluster && !file) {
      const why = "the server sends no Dlm-File-Id, so a replaced file would go unnoticed";
      throw new ServerTooOldError(`${why}; upgrade all members`, "server_too_old");
    }
    if (status !== 200 || !file) return this.#refuse(server, exchange, path);
    this.#blame(() => this.cluster.checkCluster(server, cluster));
    this.#id ??= file;
    if (file !== this.#id) throw this.#replaced();
    this.#clusterId ||= cluster;
    if (cluster && cluster !== this.#clusterId) throw this.#replaced();
    if (this.#end === Infinity) this.#end = this.offset + Number(exchange.header("content-length") ?? Infinity);
    this.cluster.preferred = server;
  }

  #refuse(server: Server, exchange: Attempt, path: string): never {
    if (!exchange.status) server.close(); // whatever broke this connection has probably broken the idle ones too
    if (exchange.status !== 200) checked(this.#blame(() => this.cluster.replyOf({ server, exchange, sent: 0 }, { path }, 0)));
    throw new ServerFailure(new UnavailableError(`unexpected response ${exchange.status}`, "unavailable"));
  }

  #blame<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      throw new ServerFailure(error as DlmError);
    }
  }

  #replaced(): NotFoundError {
    return new NotFoundError(`the file "${this.file}" was replaced while it was read`, "not_found");
  }
}

/** A failure that another server may not have. */
class ServerFailure extends Error {
  constructor(override readonly cause: DlmError) {
    super(cause.message);
  }
}
