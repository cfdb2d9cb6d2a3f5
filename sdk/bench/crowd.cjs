// Makes calls beside a crowd of holds or waiters. See beside.py for the protocol.

const { createInterface } = require("node:readline");

const [library, servers, shape, crowd] = process.argv.slice(2);
const client = new (require(library).Client)({ servers });
const KEYS = Array.from({ length: Number(crowd) }, (_, number) => `${shape}/${number}`);
const POOL = `${shape}/pool`;

async function failToTake(name, options) {
  if (await client.acquire(name, { ...options, ifAvailable: true })) throw new Error("a try has succeeded");
}

const CALLS = {
  pair: () => client.request(`${shape}/free`, () => {}),
  try: () => failToTake("taken", {}),
  "pool-try": () => failToTake(POOL, { pool: true }),
};

async function main() {
  if (shape === "holds" || shape === "keys") await Promise.all(KEYS.map((key) => client.acquire(key)));
  if (shape === "keys") KEYS.forEach((key) => client.acquire(key));
  if (shape === "pool") KEYS.forEach(() => client.acquire(POOL, { pool: true }));
  if (shape === "sleepers") KEYS.forEach(() => setTimeout(() => {}, 2 ** 30));
  await CALLS.pair(); // it follows the crowd's acquires
  console.log("ready");
  for await (const line of createInterface({ input: process.stdin })) {
    const [call, count] = line.split(" ");
    const began = process.cpuUsage();
    for (let made = 0; made < Number(count); made++) await CALLS[call]();
    const { user, system } = process.cpuUsage(began);
    console.log((user + system) / Number(count));
  }
  process.exit();
}

main();
