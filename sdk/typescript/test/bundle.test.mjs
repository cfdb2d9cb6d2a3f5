// The package in the hands of Node and of a bundler.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { realServer, temporary } from "./harness.mjs";

const [server, project] = [await realServer(), temporary()];
mkdirSync(`${project}/node_modules`);
symlinkSync(`${import.meta.dirname}/..`, `${project}/node_modules/dlm-client`);
writeFileSync(`${project}/required.cjs`, 'module.exports = { ...require("dlm-client"), ...require("dlm-client/testing") };');
writeFileSync(
  `${project}/main.mjs`,
  `import whole, { Client, NotAcquiredError } from "dlm-client";
  import { Fake } from "dlm-client/testing";
  import required from "./required.cjs";
  const client = new required.Client({ servers: "${server.address}" });
  client.request("a", () => client.acquire("a", { waitMs: 0 })).catch((error) => {
    const oneCopy = [error instanceof NotAcquiredError, whole.Client === Client, new Fake().client() instanceof required.Client];
    console.log(error.name, ...oneCopy, required.Fake === Fake);
  });`,
);

const check = (program) => assert.equal(execFileSync(process.execPath, [program], { encoding: "utf8" }), "NotAcquiredError true true true true\n");

test("Node has one copy for import and require", () => check(`${project}/main.mjs`));

for (const [format, extension] of Object.entries({ esm: "mjs", cjs: "cjs" })) {
  test(`a minified ${format} bundle has one copy`, () => {
    const outfile = `${temporary()}/bundle.${extension}`;
    buildSync({ entryPoints: [`${project}/main.mjs`], bundle: true, minify: true, platform: "node", format, outfile });
    check(outfile);
  });
}
