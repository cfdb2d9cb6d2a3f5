// Runs five steps of work under a lock, using the HTTP API. DLM_SERVER is HOST:PORT[,HOST:PORT...].
// This shows the protocol. In a program, use the library in sdk/typescript.
import { uptime as now } from "node:os"; // unlike performance.now, it keeps counting while the machine is suspended
import { setTimeout as sleep } from "node:timers/promises";

const servers = (process.env.DLM_SERVER ?? "127.0.0.1:50051").split(",").map(s => s.trim());
const TTL = 30, STEP = 0.5; // seconds; a step must take less than a third of the TTL

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort(new Error(name)));

// Repeats a request until a server answers. Adds "until", the end of the lease, to the answer.
async function ask(path, body, patience = TTL, signal = stop.signal) {
  for (let sent, giveUp = now() + patience; (sent = now()) < giveUp; await sleep(200)) {
    let status, answer;
    try {
      const r = await fetch(`http://${servers[0]}${path}`, {
        method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body), signal: AbortSignal.timeout(5000),
      });
      answer = JSON.parse((await r.text()).replace(/"token":(\d+)/g, '"token":"$1"')); // a token may exceed 53 bits
      status = r.status;
    } catch { /* no answer */ }
    signal?.throwIfAborted();
    if (status < 300) return { ...answer, until: sent + 0.9 * (answer.held_ms ?? 0) / 1000 }; // NTP may slow the clock by 10%
    if (status && ![502, 503, 504].includes(status)) throw Object.assign(new Error(answer.message), { reason: answer.reason });
    servers.push(servers.shift()); // try the next server
  }
  throw new Error(`no server answered ${path} in time`);
}

// Waits for the lock. Requests with the same sequence keep one place in the queue.
async function acquire(session, sequence) {
  for (;;) {
    try {
      const { token } = await ask("/v1/locks/reports/acquire", { session, sequence, poll: 3 });
      if (token) return token; // otherwise 202: still waiting
    } catch (e) {
      if (!["sequence_reused", "too_old"].includes(e.reason)) throw e;
      ({ sequence } = await ask("/v1/sessions/renew", { session }));
    }
  }
}

async function main() {
  const { session, sequence } = await ask("/v1/sessions", { ttl: TTL });
  try {
    const token = await acquire(session, sequence);
    for (let step = 1; step <= 5; step++) {
      const { until } = await ask("/v1/locks/reports/renew", { session, token }); // fails if the lock is lost
      if (now() + STEP >= until) throw new Error("the lock may be lost: the lease ends before the next step would");
      console.log("step", step, "token", token); // pass the token to the resource you change
      await sleep(STEP * 1000);
    }
  } finally { // releases the lock or leaves the queue; if it fails, the session expires
    await ask("/v1/sessions/close", { session }, 10, null).catch(() => {});
  }
}

await main().catch(e => { console.error(e.message); process.exitCode = 1; });
