// Takes and releases a lock in a loop. See compare.py for the arguments and the protocol.

const { randomUUID } = require("node:crypto");
const { createInterface } = require("node:readline");

const [library, kind, port] = process.argv.slice(2);
const NAMES = [`${process.pid}/a`, `${process.pid}/b`];
const UNLOCK = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end';

function connectToRedis() {
  const redis = new (require("ioredis"))(Number(port), "127.0.0.1");
  redis.defineCommand("unlock", { numberOfKeys: 1, lua: UNLOCK });
  return redis;
}

function redisPair() {
  const redis = connectToRedis();
  return async (name) => {
    const owner = randomUUID();
    if (!(await redis.set(name, owner, "PX", 30_000, "NX"))) throw new Error("the lock is taken");
    await redis.unlock(name, owner);
  };
}

/** Sends each release with the next acquire, however late that comes. No Redis lock can do better. */
function redisNextPair() {
  const redis = connectToRedis();
  let unreleased;
  return async (name) => {
    const [owner, pipeline] = [randomUUID(), redis.pipeline()];
    if (unreleased) pipeline.unlock(...unreleased);
    const results = await pipeline.set(name, owner, "PX", 30_000, "NX").exec();
    if (!results.at(-1)[1]) throw new Error("the lock is taken");
    unreleased = [name, owner];
  };
}

function dlmPair(options) {
  const client = new (require(library).Client)({ servers: `127.0.0.1:${port}` });
  return (name) => client.request(name, options, () => {});
}

const pair = {
  dlm: () => dlmPair({}),
  "dlm-background": () => dlmPair({ releaseInBackground: true }),
  redis: redisPair,
  "redis-memory": redisPair,
  "redis-next": redisNextPair,
}[kind]();

let turn = 0;
createInterface({ input: process.stdin })
  .on("close", () => process.exit())
  .on("line", async (line) => {
    const [least, seconds] = line.split(" ").map(Number);
    const end = performance.now() + 1000 * seconds;
    let made = 0;
    for (; made < least || performance.now() < end; made++) await pair(NAMES[turn++ % 2]);
    console.log(made);
  });
