// Which identity a program has when options, its own variables and inherited ones disagree.

import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { AccessDeniedError, Client, TlsError } from "dlm-client";
import { isExpiry } from "../dist/errors.js";
import { settingsOf } from "../dist/settings.js";
import { command, failure, realServer, scripted, startServer, temporary } from "./harness.mjs";

const CASES = JSON.parse(readFileSync(new URL("../../testdata/credentials.json", import.meta.url)));
const ADMIN = "--ca certs/ca.crt --cert certs/admin.crt --key certs/admin.key".split(" ");
const TLS = "--tls-cert certs/server.crt --tls-key certs/server.key --tls-client-ca certs/ca.crt".split(" ");

process.chdir(temporary());
for (const args of ["ca", "issue server --host 127.0.0.1", "issue admin", "issue own"]) command(["certs", ...args.split(" ")]);
writeFileSync("own.pem", readFileSync("certs/own.crt") + readFileSync("certs/own.key"));
const [server, plain] = await Promise.all([startServer(TLS, ADMIN), realServer()]);
for (const who of ["cron", "own"]) server.dlm("rights", "add", who, "acquire", "*", ...ADMIN);
server.dlm("rights", "token", "cron", "--file", "token", ...ADMIN);

function withVariables(env, create) {
  Object.assign(process.env, env);
  try {
    return create();
  } finally {
    for (const name of Object.keys(env)) delete process.env[name];
  }
}

const clientWith = (env, options) => withVariables(env, () => new Client(options));

for (const { name, env, options, client: expected } of CASES) {
  test(name, async () => {
    const client = clientWith({ ...env, DLM_CA: "certs/ca.crt", DLM_SERVER: server.address }, options);
    await client.request("a", () => assert.match(server.dlm("locks", "-o", "json", ...ADMIN), new RegExp(`"${expected}"`)));
  });
}

for (const name of ["ca.crt", "copy.crt"]) copyFileSync("certs/ca.crt", name);
copyFileSync("certs/own.crt", "other.crt");
for (const { name, env, servers, ca, sent } of JSON.parse(readFileSync(new URL("../../testdata/inherited-token.json", import.meta.url)))) {
  test(`the inherited token: ${name}`, () => {
    const { token, withholdsToken } = withVariables(env, () => settingsOf({ servers, ca }));
    assert.deepEqual([token !== undefined, withholdsToken], [sent, !sent]);
  });
}

test("denials say that the token was withheld", async (t) => {
  const job = { DLM_INHERITED_CLUSTER: "address=a%3A1&token-file=missing", DLM_TOKEN_FILE: "missing" };
  for (const script of [{ sessions: [failure(403, "forbidden")] }, { acquire: [failure(403, "denied")] }]) {
    const other = await scripted(t, script);
    const client = clientWith(job, { servers: other.address });
    await assert.rejects(client.request("a", assert.fail), { name: "AccessDeniedError", message: /token was withheld/ });
    assert.equal(other.headers.authorization, undefined);
    await client.close();
  }
});

test("an expiry is told by its field, or else by its words", async (t) => {
  const words = 'the token of "ci" expired at noon';
  for (const [denial, expired] of [
    [{ message: "other words", expired: true }, true],
    [{ message: words, expired: false }, false],
    [{ message: words }, true],
    [{ message: "no permission" }, false],
  ]) {
    for (const action of ["sessions", "acquire"]) {
      const client = new Client({ servers: (await scripted(t, { [action]: [[403, { reason: "denied", ...denial }]] })).address });
      await assert.rejects(client.request("a", assert.fail), (error) => error instanceof AccessDeniedError && isExpiry(error) === expired);
      await client.close();
    }
  }
});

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
