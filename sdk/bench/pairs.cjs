// Takes and releases a lock in a loop. See compare.py for the arguments and the protocol.

const { randomUUID } = require("node:crypto");
const { createInterface } = require("node:readline");

const [library, system, port] = process.argv.slice(2);
const UNLOCK = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end';

function redisPair() {
  const redis = new (require("ioredis"))(Number(port), "127.0.0.1");
  redis.defineCommand("unlock", { numberOfKeys: 1, lua: UNLOCK });
  return async () => {
    const owner = randomUUID();
    if (!(await redis.set("node", owner, "PX", 30_000, "NX"))) throw new Error("the lock is taken");
    await redis.unlock("node", owner);
  };
}

function dlmPair() {
  const client = new (require(library).Client)({ servers: `127.0.0.1:${port}` });
  return () => client.request("bench", () => {});
}

const pair = system === "redis" ? redisPair() : dlmPair();
createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (count) => {
    for (let done = 0; done < Number(count); done++) await pair();
    console.log("done");
  });
