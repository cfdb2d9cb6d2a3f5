/** One address, with its connections. */

import * as dns from "node:dns";
import * as net from "node:net";
import * as tls from "node:tls";
import { domainToASCII } from "node:url";
import { sleep } from "./clock.js";
import { Connection, type Exchange } from "./connection.js";
import { type DlmError, TlsError, UnavailableError } from "./errors.js";
import type { Address, Settings } from "./settings.js";

const IDLE_TIME = 25_000; // less than the servers and common proxies allow
const RESERVED_IDLE_TIME = 110_000; // of the connections that are left for renewals; less than the servers allow
const FAMILY_TIMEOUT = 1000; // Node's 500 ms for each of a name's addresses can fail on distant hosts
const LOOKUP_PATIENCE = 200; // if there is an earlier result

export class Server {
  /** Why its latest request has failed, if it has. */
  failure?: DlmError;
  readonly #host: string;
  readonly #headers: string;
  readonly #connections = new Set<Connection>(); // the oldest idle one is used, so that a surplus closes
  #ips: dns.LookupAddress[] = [];
  #hints?: number; // with which Node looks the name up
  #lookup?: Promise<void>;
  #turn = 0; // among the addresses of its name

  constructor(
    readonly address: Address,
    private readonly settings: Settings,
  ) {
    const { host, port } = address;
    this.#host = net.isIP(host) ? host : domainToASCII(host) || host;
    // Proxies route by the name as other clients write it, without a default port.
    const suffix = port === (settings.tls ? 443 : 80) ? "" : `:${port}`;
    this.#headers = `Host: ${host.includes(":") ? `[${host}]` : this.#host}${suffix}\r\nUser-Agent: dlm-node\r\n`;
  }

  /** Starts a POST, or a GET if there is no body. A repeat's new connection goes to another address of the name. */
  send(path: string, body: string | undefined, exchange: Exchange, reserved = false, repeat = false): void {
    const { token } = exchange;
    let head = `${body === undefined ? "GET" : "POST"} ${path} HTTP/1.1\r\n${this.#headers}`;
    if (body !== undefined) head += `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`;
    if (token) head += `Authorization: Bearer ${token}\r\n`;
    const idleTime = reserved ? RESERVED_IDLE_TIME : IDLE_TIME;
    const kept = [...this.#connections].find((connection) => connection.isIdle() && connection.idleTime === idleTime);
    exchange.reused = kept !== undefined;
    if (repeat && !kept) this.#turn++;
    try {
      (kept ?? this.#open(idleTime)).send(`${head}\r\n${body ?? ""}`, exchange);
    } catch (error) {
      exchange.end(error as Error);
    }
  }

  /** Closes some connections as soon as they are idle. */
  retire(which: (connection: Connection) => boolean): void {
    for (const connection of this.#connections) if (which(connection)) connection.retire();
  }

  async dropOldAddresses(): Promise<void> {
    if (this.#ips.length === 0 || this.#connections.size === 0) return; // it has no host name, or nothing to drop
    await this.#lookUp().catch(() => {});
    const hasMoved = (ip?: string): boolean => ip !== undefined && !this.#ips.some(({ address }) => address === ip);
    this.retire(({ socket }) => hasMoved(socket.remoteAddress)); // it has none while it connects
  }

  /** Leaves the previous result in place while DNS is slow or down. */
  #lookUp(): Promise<void> {
    this.#lookup ??= dns.promises
      .lookup(this.#host, { all: true, hints: this.#hints })
      .then((ips) => void (this.#ips = ips))
      .finally(() => (this.#lookup = undefined));
    const patience = this.#ips.length > 0 ? [sleep(LOOKUP_PATIENCE)] : [];
    return Promise.race([this.#lookup, ...patience]);
  }

  readonly #resolve: net.LookupFunction = (_, { all, hints }, done) => {
    this.#hints = hints;
    const answer = (error: Error | void): void => {
      const ips = rotated(this.#ips, this.#turn);
      const [first] = ips;
      done(first ? null : error!, all ? ips : (first?.address ?? ""), first?.family);
    };
    this.#lookUp().then(answer, answer);
  };

  #open(idleTime: number): Connection {
    const context = this.settings.tls?.();
    const connection = new Connection(this.#connect(context), idleTime, context);
    this.#connections.add(connection);
    connection.socket.on("close", () => this.#connections.delete(connection));
    return connection;
  }

  #connect(secureContext?: tls.SecureContext): net.Socket {
    const options = { host: this.#host, port: this.address.port, lookup: this.#resolve, autoSelectFamilyAttemptTimeout: FAMILY_TIMEOUT };
    if (!secureContext) return net.connect(options);
    const servername = net.isIP(this.#host) ? undefined : this.#host;
    return tls.connect({ ...options, secureContext, servername, rejectUnauthorized: true });
  }
}

/**
 * A name may stand for all members, and a frozen one still accepts connections. So the addresses
 * of the family that the resolver prefers take turns.
 */
function rotated(ips: dns.LookupAddress[], turn: number): dns.LookupAddress[] {
  const preferred = ips.filter(({ family }) => family === ips[0]?.family);
  const start = turn % preferred.length;
  return [...preferred.slice(start), ...preferred.slice(0, start), ...ips.filter((ip) => !preferred.includes(ip))];
}

export function neverConnected(error?: NodeJS.ErrnoException): boolean {
  return error instanceof AggregateError || error?.syscall === "connect" || error?.syscall === "getaddrinfo";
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
