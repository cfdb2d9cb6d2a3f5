// Run by occasional.py. For each input line, takes a lock, releases it, and prints the acquire's ms.

const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");

const [library, system, port] = process.argv.slice(2);

function dlmLock() {
  const client = new (require(library).Client)({ servers: `127.0.0.1:${port}` });
  return () => client.acquire("node");
}

function redisLock() {
  const [ca, cert, key] = ["DLM_CA", "DLM_CERT", "DLM_KEY"].map((name) => readFileSync(process.env[name]));
  const client = new (require("ioredis"))({ host: "127.0.0.1", port, tls: { ca, cert, key } });
  return async () => {
    if (!(await client.set("node", "held", "PX", 30_000, "NX"))) throw new Error("the lock is taken");
    return { release: () => client.del("node") };
  };
}

async function main() {
  const acquire = system === "dlm" ? dlmLock() : redisLock();
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  while (!(await lines.next()).done) {
    const began = performance.now();
    const lock = await acquire();
    const took = performance.now() - began;
    await lock.release();
    console.log(took);
  }
}

void main();
