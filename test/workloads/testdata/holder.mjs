// Does what ../holder does, with the TypeScript library.
import { text } from "node:stream/consumers";
import { Client } from "../../../sdk/typescript/dist/index.js";

const name = process.env.LOCK;
const client = new Client();
await client.request(name, { ttlMs: 30_000 }, async (lock) => {
  console.log(`${lock.token}`);
  await text(process.stdin);
  await client.request(`${name}-second`, { ttlMs: 30_000 }, () => lock.signal.throwIfAborted());
});
