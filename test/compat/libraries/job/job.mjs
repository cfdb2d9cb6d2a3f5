// The job of main.go, in JavaScript.

import { createInterface } from "node:readline";
import { Client } from "dlm-client";

const name = process.argv[2];
const client = new Client();
await client.request(`jobs/${name}`, (lock) =>
  client.request("phones", { select: `name=${name}` }, async (phone) => {
    for await (const line of createInterface({ input: process.stdin })) {
      await lock.append(`${name}.log`, `${line},`);
      phone.signal.throwIfAborted();
      console.log(String(phone.token));
    }
    phone.markClean();
  }),
);
await client.close();
