// Which identity a program has when options, its own variables and inherited ones disagree.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { Client, TlsError } from "dlm-client";
import { command, realServer, startServer, temporary } from "./harness.mjs";

const CASES = JSON.parse(readFileSync(new URL("../../testdata/credentials.json", import.meta.url)));
const ADMIN = "--ca certs/ca.crt --cert certs/admin.crt --key certs/admin.key".split(" ");
const TLS = "--tls-cert certs/server.crt --tls-key certs/server.key --tls-client-ca certs/ca.crt".split(" ");

process.chdir(temporary());
for (const args of ["ca", "issue server --host 127.0.0.1", "issue admin", "issue own"]) command(["certs", ...args.split(" ")]);
writeFileSync("own.pem", readFileSync("certs/own.crt") + readFileSync("certs/own.key"));
const [server, plain] = await Promise.all([startServer(TLS, ADMIN), realServer()]);
server.dlm("rights", "token", "cron", "--file", "token", ...ADMIN);

function clientWith(env, options) {
  Object.assign(process.env, env);
  try {
    return new Client(options);
  } finally {
    for (const name of Object.keys(env)) delete process.env[name];
  }
}

for (const { name, env, options, client: expected } of CASES) {
  test(name, async () => {
    const client = clientWith({ ...env, DLM_CA: "certs/ca.crt", DLM_SERVER: server.address }, options);
    await client.request("a", () => assert.match(server.dlm("locks", "-o", "json", ...ADMIN), new RegExp(`"${expected}"`)));
  });
}

test("http:// overrules inherited TLS", async () => {
  const env = { DLM_INHERITED_CLUSTER: "ca=missing&token-file=missing", DLM_CA: "missing", DLM_TOKEN_FILE: "missing" };
  const client = clientWith(env, { servers: `http://${plain.address}` });
  assert.deepEqual((await client.lookup("a")).holders, []);
});

test("an overruled certificate still asks for TLS", async () => {
  const env = { DLM_INHERITED_CLUSTER: "cert=missing", DLM_CERT: "missing" };
  await assert.rejects(clientWith(env, { servers: plain.address, token: "dlm_own" }).lookup("a"), TlsError);
});

test("the user's certificate stays beside a token", () => {
  const env = { DLM_INHERITED_CLUSTER: "cert=missing&own=cert", DLM_CERT: "missing" };
  assert.throws(() => clientWith(env, { token: "dlm_own" }), /cannot read missing/);
});
