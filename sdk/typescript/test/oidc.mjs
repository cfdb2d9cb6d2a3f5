// A real server that trusts a mock issuer, behind a relay that records batches and can lose responses.

import assert from "node:assert/strict";
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { text } from "node:stream/consumers";
import { command, eventually, startServer, temporary } from "./harness.mjs";

const home = temporary();
const certs = `${home}/certs`;
for (const args of ["ca", "issue server --host 127.0.0.1", "issue admin"]) command(["certs", ...args.split(" ")], home);
const [ca, cert, key] = ["ca.crt", "server.crt", "server.key"].map((name) => readFileSync(`${certs}/${name}`));
const ADMIN = ["--ca", `${certs}/ca.crt`, "--cert", `${certs}/admin.crt`, "--key", `${certs}/admin.key`];
writeFileSync(`${home}/rights`, "admin operate\n@oidc:ci:* acquire,append job/*\n@oidc:ci:other acquire other/*\n");

async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${server.address().port}`;
}

class Issuer {
  down = false;
  // One document serves for both the discovery and the keys.
  server = https.createServer({ cert, key }, (_, response) => {
    const keys = [{ ...this.pair.publicKey.export({ format: "jwk" }), kid: this.kid }];
    response.writeHead(this.down ? 503 : 200).end(JSON.stringify({ issuer: this.url, jwks_uri: `${this.url}/keys`, keys }));
  });

  rotate() {
    [this.kid, this.pair] = [randomUUID(), generateKeyPairSync("ed25519")];
  }

  token({ lifetime = 3600, ...claims } = {}) {
    const usual = { iss: this.url, sub: "job", aud: "dlm", jti: randomUUID(), exp: Math.floor(new Date() / 1000) + lifetime };
    const parts = [{ alg: "EdDSA", kid: this.kid }, { ...usual, ...claims }];
    const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    return `${signed}.${sign(null, Buffer.from(signed), this.pair.privateKey).toString("base64url")}`;
  }
}

export class Site {
  directory = temporary();
  tokenFile = `${this.directory}/token`;
  issuer = new Issuer();
  results = [];
  polls = 0;
  dropsRenewals = false;
  /** The token whose responses are lost. */
  unanswered;
  #relay = http.createServer((request, response) => this.#forward(request, response).catch(() => response.destroy()));

  async open() {
    this.issuer.rotate();
    this.issuer.url = `https://${await listen(this.issuer.server)}`;
    this.address = await listen(this.#relay);
    await this.restart();
    this.dlm("rights", "set", `${home}/rights`, "--yes");
    this.first = this.write();
    await eventually(() => this.mayRead(this.first));
  }

  close() {
    this.server?.signal("SIGKILL");
    for (const server of [this.#relay, this.issuer.server]) server.close().closeAllConnections();
  }

  async restart(data = "data") {
    const old = this.server;
    this.server = undefined; // another test may get its port
    await old?.stop();
    const tls = ["--tls-cert", `${certs}/server.crt`, "--tls-key", `${certs}/server.key`, "--tls-client-ca", `${certs}/ca.crt`];
    const oidc = ["--oidc-issuer", `ci=${this.issuer.url}`, "--oidc-ca", `ci=${certs}/ca.crt`, "--oidc-audience", "dlm"];
    this.server = await startServer(["--data", `${this.directory}/${data}`, ...tls, ...oidc], ADMIN);
  }

  dlm(...args) {
    return this.server.dlm(...args, ...ADMIN);
  }

  /** Replaces the token in the file, and returns the new one. */
  write(claims) {
    const token = this.issuer.token(claims);
    writeFileSync(`${this.directory}/new`, `${token}\n`);
    renameSync(`${this.directory}/new`, this.tokenFile);
    return token;
  }

  async mayRead(token, lock = "job/unused") {
    return (await this.#ask(`/v1/locks/${lock}`, token)).status === 200;
  }

  count(token, op, status = 200) {
    return this.results.filter((result) => result.token === token && result.op === op && result.status === status).length;
  }

  expect(token, op, status) {
    return eventually(() => this.count(token, op, status) > 0);
  }

  /** Returns an expired token that the sessions of these locks remember, however slow the machine is. */
  async expire(...locks) {
    for (const lifetime of [2, 4, 8, 16, 32]) {
      const token = this.write({ lifetime });
      await eventually(async () => !(await this.mayRead(token)));
      const readable = await Promise.all(locks.map((lock) => this.mayRead(token, lock)));
      if (readable.every(Boolean)) return token;
    }
    assert.fail("the sessions were not renewed with the new token");
  }

  async #ask(path, token, body) {
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    const request = https.request(`https://${this.server.address}${path}`, { method: body ? "POST" : "GET", headers, ca });
    const [response] = await once(request.on("error", () => {}).end(body), "response");
    return { status: response.statusCode, headers: response.headers, content: await text(response) };
  }

  async #forward(request, response) {
    const [token, body] = [request.headers.authorization.replace("Bearer ", ""), await text(request)];
    if (this.dropsRenewals && body.includes('"renew"')) return response.destroy();
    if (request.url.endsWith("/poll")) this.polls++;
    // A shorter poll keeps up with a clock that the test moves.
    const { status, headers, content } = await this.#ask(request.url, token, body.replace(/"poll":\d+/, '"poll":0.2'));
    for (const [index, { op }] of JSON.parse(body || "{}").requests?.entries() ?? []) {
      this.results.push({ token, op, status: JSON.parse(content).results?.[index].status ?? status });
    }
    if (token === this.unanswered) response.destroy();
    else response.writeHead(status, headers).end(content);
  }
}
