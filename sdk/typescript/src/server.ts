/** One address, with its idle connections. */

import * as net from "node:net";
import * as tls from "node:tls";
import { domainToASCII } from "node:url";
import { now } from "./clock.js";
import { Connection, type Exchange } from "./connection.js";
import { type DlmError, TlsError, UnavailableError } from "./errors.js";
import type { Address, Settings } from "./settings.js";

const MAX_IDLE = 32; // connections
const IDLE_TIME = 25_000; // less than the servers and common proxies allow
const RESERVED_IDLE_TIME = 110_000; // less than the servers allow
const FAMILY_TIMEOUT = 1000; // Node's 250 ms for each of a name's addresses fail on distant hosts

/** Idle connections to one server. */
export class Pool {
  readonly #idle: Connection[] = []; // the oldest first
  #timer?: NodeJS.Timeout;

  constructor(private readonly idleTime: number) {}

  take(): Connection | undefined {
    while (this.#idle.at(-1)?.closed) this.#idle.pop();
    return this.#idle.pop();
  }

  readonly put = (connection: Connection): void => {
    connection.idleSince = now();
    this.#idle.push(connection);
    if (this.#idle.length > MAX_IDLE) this.#idle.shift()?.close();
    this.#timer ??= setTimeout(this.#sweep, this.idleTime).unref();
  };

  close(): void {
    for (const connection of this.#idle.splice(0)) connection.close();
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  readonly #sweep = (): void => {
    const oldestKept = now() - this.idleTime;
    while (this.#idle[0] && this.#idle[0].idleSince <= oldestKept) this.#idle.shift()?.close();
    this.#timer = this.#idle[0] && setTimeout(this.#sweep, this.#idle[0].idleSince - oldestKept).unref();
  };
}

export class Server {
  readonly shared = new Pool(IDLE_TIME);
  /** For keeping sessions alive. */
  readonly reserved = new Pool(RESERVED_IDLE_TIME);
  readonly #host: string;
  readonly #headers: string;

  constructor(
    readonly address: Address,
    private readonly settings: Settings,
  ) {
    const { host, port } = address;
    this.#host = net.isIP(host) ? host : domainToASCII(host) || host;
    this.#headers = `Host: ${host.includes(":") ? `[${host}]` : this.#host}:${port}\r\nUser-Agent: dlm-node\r\n`;
  }

  /** Starts a POST, or a GET if there is no body. */
  send(path: string, body: string | undefined, exchange: Exchange, pool: Pool): void {
    const { token } = this.settings;
    let head = `${body === undefined ? "GET" : "POST"} ${path} HTTP/1.1\r\n${this.#headers}`;
    if (body !== undefined) head += `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`;
    if (token) head += `Authorization: Bearer ${token()}\r\n`;
    const idle = pool.take();
    exchange.reused = idle !== undefined;
    try {
      (idle ?? new Connection(this.#connect(), pool.put)).send(`${head}\r\n${body ?? ""}`, exchange);
    } catch (error) {
      exchange.end(error as Error);
    }
  }

  close(): void {
    this.shared.close();
    this.reserved.close();
  }

  #connect(): net.Socket {
    const options = { host: this.#host, port: this.address.port, autoSelectFamilyAttemptTimeout: FAMILY_TIMEOUT };
    const secureContext = this.settings.tls?.();
    if (!secureContext) return net.connect(options);
    const servername = net.isIP(this.#host) ? undefined : this.#host;
    return tls.connect({ ...options, secureContext, servername, rejectUnauthorized: true });
  }
}

/** Classifies an error of the network. Only an UnavailableError is worth a repeat. */
export function connectionError(error: NodeJS.ErrnoException): DlmError {
  const code = error.code ?? "";
  if (/wrong version number|packet length too long/.test(error.message)) {
    return new TlsError("the server does not use TLS", "tls");
  }
  if (/ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(code)) {
    return new TlsError(`the server rejects the client's certificate: ${code}`, "tls");
  }
  if (/CERT|SIGNATURE|INVALID_(CA|PURPOSE)/.test(code)) {
    return new TlsError(`cannot verify the server's certificate: ${error.message}`, "tls");
  }
  return new UnavailableError(error.message || code, "unavailable");
}
