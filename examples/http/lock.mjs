// Runs five steps of work under a lock, using the HTTP API.
import { setTimeout as sleep } from "node:timers/promises";

const server = "http://" + (process.env.DLM_SERVER ?? "127.0.0.1:50051");
process.on("uncaughtException", e => { console.error(e.message); process.exitCode = 1; });

async function ask(path, body, until = Infinity) {
  let problem = "the lock may be lost: no answer in time";
  for (let sent; (sent = performance.now()) < until; await sleep(200)) {
    const signal = until === Infinity ? undefined : AbortSignal.timeout(Math.ceil(until - sent));
    try {
      const r = await fetch(server + path, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body), signal });
      const answer = await r.json();
      if (r.ok) return { ...answer, until: sent + 0.9 * answer.held_ms }; // NTP may slow this clock by up to 10%
      if (r.status !== 503) { problem = answer.message; break; } // the lock is lost
    } catch { /* the server is unavailable: retry */ }
  }
  throw new Error(problem);
}

const { session, token } = await ask("/v1/locks/reports/acquire", { ttl: 30 });
let until;
try {
  for (let step = 1; step <= 5; step++) {
    ({ until } = await ask("/v1/locks/reports/renew", { session, token }, until)); // renew at least every third of the TTL
    console.log("step", step, "token", token); // pass the token to the resource you change
    await sleep(500);
  }
} finally { // release even after a loss: the next holder may be waiting for it
  await ask("/v1/locks/reports/release", { session, token }, until);
}
