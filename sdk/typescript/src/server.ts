/** One address, with its connections. It uses node:http, because fetch ends a wait after five minutes. */

import * as http from "node:http";
import * as https from "node:https";
import { type DlmError, TlsError, UnavailableError } from "./errors";
import type { Address, Settings } from "./settings";

const MAX_BODY = 16 << 20;
const POOL = {
  keepAlive: true,
  maxFreeSockets: 32,
  timeout: 25_000, // of an idle connection: less than the servers and common proxies allow
  maxCachedSessions: 0, // a resumed TLS session would keep a replaced certificate
  autoSelectFamilyAttemptTimeout: 1000, // Node's 250 ms fail on distant hosts
};

export class Server {
  readonly #agent: http.Agent;

  constructor(
    readonly address: Address,
    private readonly settings: Settings,
  ) {
    this.#agent = settings.tls ? new https.Agent(POOL) : new http.Agent(POOL);
  }

  /** Sends a POST, or a GET if there is no body. With `unref`, the request lets the process exit. */
  request(path: string, body: string | undefined, signal: AbortSignal, unref = false): Promise<http.IncomingMessage> {
    const { tls, token } = this.settings;
    const headers: http.OutgoingHttpHeaders = { "User-Agent": "dlm-node" };
    if (body !== undefined) headers["Content-Type"] = "application/json";
    if (token) headers.Authorization = `Bearer ${token()}`;
    const { host, port } = this.address;
    const options = { host, port, path, headers, signal, agent: this.#agent, method: body === undefined ? "GET" : "POST" };
    const secure = tls && { ...options, secureContext: tls(), rejectUnauthorized: true };
    return new Promise((resolve, reject) => {
      const request = secure ? https.request(secure, resolve) : http.request(options, resolve);
      if (unref) request.on("socket", (socket) => socket.unref());
      request.on("error", (error) => {
        this.closeIdle(); // whatever broke this connection has probably broken the idle ones too
        reject(error);
      });
      request.end(body);
    });
  }

  closeIdle(): void {
    for (const sockets of Object.values(this.#agent.freeSockets)) {
      for (const socket of [...(sockets ?? [])]) socket.destroy();
    }
  }
}

export async function textOf(response: http.IncomingMessage): Promise<string> {
  let text = "";
  for await (const piece of response.setEncoding("utf8")) {
    text += piece as string;
    if (text.length > MAX_BODY) throw new Error("the response is too large");
  }
  return text;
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
