"use strict";
// The holds of one lock on a time axis. Times are milliseconds by the leader's clock.

const recorded = "The cluster records losses, holds of a second or more, and those of dlm lock or with a minimum hold time.";
const mostBars = 50;

const date = (ms, options) => new Date(ms).toLocaleString(undefined, options);
const dayFormat = { month: "short", day: "numeric" }, minuteFormat = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
const secondFormat = { ...minuteFormat, second: "2-digit" };
const when = at => at ? date(at, { ...dayFormat, ...secondFormat }) : "unknown";

// lasted is more exact than long, so that runs can be compared.
function lasted(s) {
  if (s < 10) return `${s.toFixed(1)} s`;
  return s >= 7200 && s < 172800 ? `${long(s)} ${Math.floor(s % 3600 / 60)} min` : long(s);
}

// failed is false for an expiry after exit status 0, which is one way for --at-least of release 0.4 to end.
function failed(h) {
  if (h.given_up) return true;
  if (h.reason === "session_expired") return h.exit_status !== 0;
  return Boolean(h.exit_status) || h.reason === "hold_limit" || h.reason.endsWith("_revoked");
}

// stateOf describes a holder whose token is no longer valid. It returns "" for any other.
function stateOf(h) {
  if (h.revoked) return "revoked, not yet acknowledged";
  if (!h.kept) return "";
  const exit = "exit_status" in h ? ` with exit status ${h.exit_status}` : "";
  return `${h.expired ? "expired" : "finished"}${exit}, kept for another ${long(h.lease_seconds || 0)}`;
}

// timeline draws a lock's current holders and then the response of /v1/history, newest first.
function timeline(lock, { history, now, next }) {
  const end = Date.parse(now);
  const current = lock.holders.slice(0, mostBars).reverse().map(h => ({
    hold: h, kind: "current", from: end - h.age_seconds * 1000, to: end, wait: 0,
    outcome: stateOf(h) || "holds it now",
    times: `since about ${when(end - h.age_seconds * 1000)} (${lasted(h.age_seconds)})`,
  }));
  const ended = history.map(h => {
    const to = Date.parse(h.ended) || end;
    return {
      hold: h, kind: failed(h) ? "failed" : "ended", from: Math.min(to, Date.parse(h.began) || to - h.held_seconds * 1000), to, wait: h.waited_seconds * 1000,
      outcome: ("exit_status" in h ? `exit status ${h.exit_status}, ` : "") + h.explanation,
      times: `${when(h.began)} to ${when(h.ended)} (${lasted(h.held_seconds)})` + (h.waited_seconds ? `, waited ${lasted(h.waited_seconds)}` : h.began ? ", no wait" : ""),
    };
  });
  const bars = [...current, ...ended], box = el("div", undefined, { className: "timeline" });
  if (bars.length) {
    const last = Math.max(...bars.map(b => b.to)), first = Math.min(last - 3000, ...bars.map(b => b.from - b.wait));
    const percent = ms => 100 * (ms - first) / (last - first);
    box.append(axis(first, last, percent), ...bars.map(b => barRow(b, percent)));
  }
  if (!history.length) box.append(el("p", `No ended holds. ${recorded}`));
  if (next || lock.holders.length > mostBars) box.append(el("p", "Some holds are not shown. dlm history and dlm locks list them all."));
  return box;
}

function placed(className, from, to, percent) {
  const e = el("span", undefined, { className });
  e.style.left = `min(${percent(from)}%, 100% - 4px)`;
  e.style.width = `${percent(to) - percent(from)}%`;
  return e;
}

function barRow({ hold, kind, from, to, wait, outcome, times }, percent) {
  const row = el("div", undefined, { className: `hold ${kind}` }), track = el("div", undefined, { className: "track" });
  if (wait) track.append(placed("wait", from - wait, from, percent));
  track.append(placed("bar", from, to, percent));
  const head = el("div");
  head.append(el("bdi", who(hold)), " ", el("bdi", outcome, { className: "outcome" }));
  const slots = hold.slots ? `, ${hold.slots.length > 1 ? "slots" : "slot"} ${hold.slots.join(", ")}` : "";
  row.append(track, head, el("small", `${times}, ${hold.mode}${slots}, token ${hold.token}`));
  return row;
}

// axis labels up to four round times of the viewer's time zone.
function axis(first, last, percent) {
  const minute = 60, hour = 3600, day = 86400, least = (last - first) / 4000;
  const steps = [1, 2, 5, 10, 15, 30, minute, 2 * minute, 5 * minute, 10 * minute, 15 * minute, 30 * minute, hour, 2 * hour, 3 * hour, 6 * hour, 12 * hour];
  const step = 1000 * (steps.find(s => s >= least) ?? day * Math.ceil(least / day));
  const offset = new Date(last).getTimezoneOffset() * 60000, line = el("div", undefined, { className: "axis" });
  for (let t = Math.ceil((first - offset) / step) * step + offset; t <= last; t += step) {
    const midnight = (t - offset) % (1000 * day) === 0;
    const text = midnight ? date(t + 1000 * hour, dayFormat) : date(t, step < 1000 * minute ? secondFormat : minuteFormat); // an hour more, for daylight saving
    const tick = el("span", undefined, { className: percent(t) < 8 ? "first" : percent(t) > 92 ? "last" : "" });
    tick.style.left = `${percent(t)}%`;
    tick.append(el("time", text));
    line.append(tick);
  }
  return line;
}
