// The worker of main.go, in JavaScript.

import { once } from "node:events";
import { Client } from "dlm-client";

const leave = new AbortController();
process.stdin.on("end", () => leave.abort()).resume();

const client = new Client();
try {
  await client.divide("orders", { partitions: 12, signal: leave.signal }, async (partition, lock) => {
    console.log(`start ${partition}`);
    if (!lock.signal.aborted) await once(lock.signal, "abort");
    console.log(`stop ${partition}`);
  });
} catch (error) {
  if (error !== leave.signal.reason) throw error;
}
await client.close();
