// Builds the package. Node and bundlers each get exactly one copy of the code, however it is imported:
//
//   dist/*.js       CommonJS. Node runs it for `require`, and through the wrappers dist/*.mjs for `import`
//   dist/esm/*.js   ES modules. Bundlers choose them for both, by the "module" condition

import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const tsc = (...args) => execFileSync(process.execPath, [createRequire(import.meta.url).resolve("typescript/bin/tsc"), ...args], { stdio: "inherit" });

rmSync("dist", { recursive: true, force: true });
tsc();
tsc("--module", "esnext", "--moduleResolution", "bundler", "--outDir", "dist/esm", "--declaration", "false", "--noCheck");
writeFileSync("dist/esm/package.json", '{ "type": "module" }\n');
for (const entry of ["index", "testing"]) {
  const names = `export * from "./${entry}.js";\n`;
  const whole = `import * as all from "./${entry}.js";\nexport default all;\n`;
  writeFileSync(`dist/${entry}.mjs`, `${names}export { default } from "./${entry}.js";\n`);
  writeFileSync(`dist/${entry}.d.mts`, names + whole);
  writeFileSync(`dist/esm/${entry}.mjs`, names + whole);
}
