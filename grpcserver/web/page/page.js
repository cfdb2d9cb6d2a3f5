"use strict";
// What users have written (names, labels, values, reasons) gets into the page as text only: there is no innerHTML here.

const $ = id => document.getElementById(id);

function el(tag, text, set) {
  const e = document.createElement(tag);
  if (text !== undefined) e.textContent = text;
  return Object.assign(e, set);
}

// The access token is no cookie, so no other site can make the browser send it. It outlives a reload, unless the browser forbids storage.
let token = "";
try { token = sessionStorage.getItem("token") || ""; } catch { /* it lasts as long as the page */ }

// ask uses relative URLs, because a proxy may serve the page under a path prefix.
async function ask(path, body) {
  const headers = { ...(token && { Authorization: "Bearer " + token }), ...(body && { "Content-Type": "application/json" }) };
  const post = body && { method: "POST", body: JSON.stringify(body) };
  const r = await fetch("." + path, { signal: AbortSignal.timeout(10000), headers, ...post });
  if (r.headers.get("Content-Type") !== "application/json") throw new Error(`The server is not responding (the proxy reports ${r.status})`);
  const text = await r.text();
  // Tokens and ids have more digits than numbers have here: they stay text.
  const answer = JSON.parse(text.replace(/("(?:token|session|next|last_token)":|"tokens":\[)(\d+(?:,\d+)*)/g, (_, name, n) => name + n.split(",").map(d => `"${d}"`).join()));
  if (!r.ok) throw Object.assign(new Error(answer.message), { refused: r.status === 403 });
  return answer;
}

// long is a duration in the unit in which people would say it.
function long(s) {
  for (const [unit, secs] of [["d", 86400], ["h", 3600], ["min", 60]]) if (s >= 2 * secs) return `${Math.floor(s / secs)} ${unit}`;
  return `${Math.floor(s)} s`;
}
const ago = (s, text = "") => el("time", long(s) + text, { title: new Date(Date.now() - s * 1000).toLocaleString() });
const who = p => (p.client ? `${p.client}: ` : "") + (p.label || `session ${p.session}`);
const permits = (p, l) => l.permits ? `${p.weight} of ${l.permits}` : `${p.weight}`;
const slots = h => h.slots?.join(", ");
const holder = h => who(h) + (stateOf(h) ? ` (${stateOf(h)})` : "");
const some = (list, n) => list.slice(0, n).map(holder).join(", ") + (list.length > n ? ` and ${list.length - n} more` : "");

// A view is a list: its columns have a title and what a row shows there, text or an element. The first one opens the
// row's detail, or that of the lock that it names. search is the parameter that takes the text of the search field.
const views = {
  locks: {
    path: "/v1/locks", search: "find", ofLocks: true, key: l => l.lock, none: "No locks are held.",
    columns: [
      ["Lock", l => l.lock],
      ["Held by", l => l.holders.length ? some(l.holders, 2) : l.delay_seconds ? `nobody (lock-delay ends in ${long(l.delay_seconds)})` : "nobody"],
      ["Held for", l => l.holders.length ? ago(l.holders[0].age_seconds) : "", "short"],
      ["Mode", l => l.holders[0]?.mode === "exclusive" ? (l.permits ? "exclusive" : "") : l.permits ? `${l.taken ?? 0} of ${l.permits}` : l.holders.length ? "shared" : "", "short"],
      ["Waiters", l => l.waiters.length ? `${l.waiters.length}${l.more ? "+" : ""}, next: ${who(l.waiters[0])}` : ""],
    ],
    warn: l => l.holders.some(h => h.revoked),
  },
  sessions: {
    path: "/v1/sessions", search: "find", key: s => s.session, none: "No sessions are open.",
    columns: [
      ["Session", s => s.session], ["Client", s => who(s)], ["Holds", s => s.holds || "", "short"], ["Waits", s => s.waits || "", "short"],
      ["Age", s => ago(s.age_seconds), "short"], ["Expires in", s => long(s.lease_seconds), "short"],
    ],
    warn: s => s.revoked,
    detail: s => [part("Session", [
      ["Client", who(s)], ["Locks held", `${s.holds}`], ["Locks awaited", `${s.waits}`], ["Age", ago(s.age_seconds)], ["TTL", long(s.ttl_seconds)],
      ["State", s.revoked && "revoked, not yet acknowledged"],
    ], !s.revoked && { whom: `Revoke the session of ${who(s)} and all of its locks`, path: `/v1/sessions/${s.session}/revoke`, body: {} }),
    el("a", "Show this session's locks", { href: "#locks", onclick: () => { searched = s.session; } })],
  },
  history: {
    path: "/v1/history", search: "prefix", ofLocks: true, key: h => h.lock + " " + h.token, none: `No ended holds. ${recorded}`,
    columns: [
      ["Lock", h => h.lock], ["Held by", h => who(h)], ["Ended", h => when(h.ended), "date"], ["Held for", h => lasted(h.held_seconds), "short"],
      ["Slots", slots, "short"], ["Exit status", h => h.exit_status, "short"], ["Reason", h => h.explanation],
    ],
    warn: failed,
  },
  losses: {
    path: "/v1/losses", ofLocks: true, key: l => l.lock + " " + l.token, none: "No losses are on record.",
    columns: [
      ["Lock", l => l.lock], ["Lost by", l => who(l)], ["When", l => ago(l.age_seconds, " ago"), "short"], ["Reason", l => l.explanation], ["Held for", l => long(l.held_seconds), "short"],
    ],
  },
  members: {
    path: "/v1/members", key: m => m.member, none: "",
    columns: [
      ["Member", m => m.name || m.address], ["Role", m => [m.leads ? "leader" : m.votes ? "follower" : "learner", m.leaving && "leaving"].filter(Boolean).join(", ")],
      ["Healthy", m => m.works ? "yes" : "no", "short"], ["No contact", m => m.silent_seconds >= 2 ? long(m.silent_seconds) : "", "short"],
      ["Version", m => m.version || ""], ["ID", m => m.member],
    ],
    warn: m => !m.works,
  },
};

// lockParts describe a lock as it is now.
const lockParts = l => [
  ...l.holders.map(h => part(l.holders.length > 1 ? "Shared holder" : "Holder", [
    ["Client", who(h)], ["Session", h.session], ["Token", h.token], ["Mode", h.mode], ["Permits", h.weight && permits(h, l)], ["Slots", slots(h)], ["Held for", ago(h.age_seconds)],
    ["Lease", !h.kept && `expires in ${long(h.lease_seconds || 0)} unless renewed`], ["Value", h.value || h.value_base64],
    ["State", stateOf(h)],
  ], !h.revoked && { whom: `Revoke the lock from ${who(h)}`, path: `/v1/locks/${encodeURIComponent(l.lock)}/revoke`, body: { token: h.token } })),
  ...l.waiters.slice(0, 50).map((w, i) => part(`Waiter ${i + 1}`, [
    ["Client", who(w)], ["Session", w.session], ["Mode", w.mode], ["Permits", w.weight && `${permits(w, l)} requested`], ["Waiting for", ago(w.age_seconds)], ["Times out in", w.timeout_seconds && long(w.timeout_seconds)],
  ])),
  ...(l.waiters.length > 50 ? [el("p", `${l.waiters.length - 50}${l.more ? "+" : ""} more waiters are not shown.`)] : []),
  ...(l.holders.length + l.waiters.length ? [] : [el("p", "The lock is free.")]),
];

// lockDetail shows a lock's holders and waiters even if the cluster cannot give its history.
async function lockDetail(name) {
  const [lock, past] = await Promise.all([
    ask(`/v1/locks/${encodeURIComponent(name)}`),
    ask(`/v1/history?${new URLSearchParams({ lock: name, limit: mostBars })}`).catch(problem => problem),
  ]);
  return [...lockParts(lock), el("h3", "History"), past instanceof Error ? el("p", past.message) : timeline(lock, past)];
}

// part is a table of names and values, with a button to revoke what it is about.
function part(title, pairs, revoke) {
  const box = el("section");
  const list = el("dl");
  for (const [name, value] of pairs) {
    if (!value) continue;
    const dd = el("dd");
    dd.append(value);
    list.append(el("dt", name), dd);
  }
  box.append(el("h3", title), list);
  if (revoke) box.append(el("button", "Revoke…", { onclick: () => begin(revoke) }));
  return box;
}

const page = 100, most = 1000;
let searched = ""; // what the next view begins with
let view, name, want = page, listed = new Map(), first = true;

// fill changes only what differs, so that focus, selection and scrolling stay.
function fill(items) {
  const rows = $("rows"), keys = new Set(items.map(i => String(view.key(i))));
  for (const row of [...rows.children]) if (!keys.has(row.key)) row.remove();
  const there = new Map([...rows.children].map(row => [row.key, row]));
  let at = rows.firstElementChild;
  for (const item of items) {
    const key = String(view.key(item));
    let row = there.get(key);
    if (row === at && row) at = at.nextElementSibling;
    else {
      row ||= newRow(key);
      rows.insertBefore(row, at);
    }
    view.columns.forEach(([, show], i) => put(row.children[i].firstElementChild || row.children[i], show(item)));
    row.classList.toggle("warn", Boolean(view.warn && view.warn(item)));
  }
  listed = new Map(items.map(i => [String(view.key(i)), i]));
  first = false;
}

function put(cell, value) {
  const text = value instanceof Node ? value.textContent : String(value ?? "");
  if (cell.textContent !== text) cell.textContent = text;
  if (value?.title) cell.title = value.title;
}

function newRow(key) {
  const row = el("tr", undefined, { key });
  for (const [title, , kind] of view.columns) {
    const cell = el("td", undefined, { className: kind || "" });
    cell.dataset.title = title;
    if ((view.detail || view.ofLocks) && !row.firstChild) cell.append(el("button", "", { className: "open", onclick: () => open(key) }));
    row.append(cell);
  }
  if (!first) {
    row.className = "new";
    setTimeout(() => row.classList.remove("new"), 1500);
  }
  return row;
}

let turn = 0; // an answer to an older question than the last is dropped

async function refresh() {
  const mine = ++turn, of = view;
  const query = new URLSearchParams(of.search ? { limit: want } : {});
  if (of.search && $("find").value.trim()) query.set(of.search, $("find").value.trim());
  if (of === views.locks && $("contended").checked) query.set("waiters", 1);
  try {
    const [status, answer] = await Promise.all([ask("/v1/status"), ask(`${of.path}?${query}`)]);
    if (mine !== turn) return;
    const items = answer[name];
    fill(items);
    $("n-locks").textContent = status.locks.toLocaleString();
    $("n-sessions").textContent = status.sessions.toLocaleString();
    $("more").hidden = !answer.next || want >= most;
    $("none").hidden = items.length > 0 && !(answer.next && want >= most);
    $("none").textContent = items.length ? `Showing the first ${items.length}. Search to find others.` : answer.next ? "No matches in the part that was searched. Try the beginning of a name." : query.has("find") || query.has("waiters") ? "No matches." : of.none;
    $("state").textContent = `${status.waiters.toLocaleString()} waiting`;
    document.body.classList.remove("stale");
    if (refused) askForToken("", false);
    if ($("detail").open) await show();
  } catch (e) {
    if (mine !== turn) return;
    if (e.refused) return refuse(e.message);
    $("state").textContent = e instanceof TypeError || e.name === "TimeoutError" ? "The server is not responding" : e.message;
    document.body.classList.add("stale");
  }
}

// Signing in.
let refused = ""; // why the server has refused the last refresh

// refuse shows why, in place of what this client may no longer see.
function refuse(why) {
  if ($("detail").open) $("detail").close();
  fill([]);
  for (const id of ["n-locks", "n-sessions", "state"]) $(id).textContent = "";
  document.body.classList.remove("stale");
  if (why !== refused) askForToken(why, true);
}

function askForToken(why, open) {
  refused = why;
  $("refusal").textContent = why;
  $("signin").hidden = !open;
  document.body.classList.toggle("refused", Boolean(why));
  if (open) $("token").focus();
}

function useToken(text) {
  token = text;
  try { text ? sessionStorage.setItem("token", text) : sessionStorage.removeItem("token"); } catch { /* as above */ }
  $("account").textContent = text ? "Sign out" : "Sign in";
  $("token").value = "";
  first = true;
}

$("signin").onsubmit = e => {
  e.preventDefault();
  const text = $("token").value.trim();
  if (!isSecureContext) $("refusal").textContent = "This connection is not encrypted, so others could read the token. Open the page with https.";
  else if (!/^dlm_[!-~]+$/.test(text)) $("refusal").textContent = "An access token is one word that starts with dlm_.";
  else {
    useToken(text);
    askForToken("", false);
    live();
  }
};
$("account").onclick = () => {
  if (!token) return askForToken(refused, Boolean(refused) || $("signin").hidden);
  useToken("");
  live();
};

let timer;
async function live() {
  clearTimeout(timer);
  const began = performance.now();
  if (!document.hidden) await refresh();
  clearTimeout(timer); // another one may have begun meanwhile
  if (refused) return; // each attempt would be a line in the server's audit log
  timer = setTimeout(live, Math.max(2000, 10 * (performance.now() - began))); // a search through very many locks costs the server something
}

function soon() {
  clearTimeout(timer);
  timer = setTimeout(live, 150);
}

function turnTo() {
  name = location.hash.slice(1) in views ? location.hash.slice(1) : "locks";
  view = views[name];
  want = page;
  first = true;
  $("find").value = searched;
  searched = "";
  $("contended").checked = false;
  if ($("detail").open) $("detail").close();
  document.title = `${document.querySelector(`nav a[href="#${name}"]`).firstChild.data.trim()} – ${location.host}`;
  for (const a of document.querySelectorAll("nav a")) a.hash === "#" + name ? a.setAttribute("aria-current", "page") : a.removeAttribute("aria-current");
  $("titles").replaceChildren(...view.columns.map(([title, , kind]) => el("th", title, { className: kind || "", scope: "col" })));
  $("rows").replaceChildren();
  $("none").hidden = $("more").hidden = true;
  $("search").hidden = !view.search;
  $("find").placeholder = view.search === "prefix" ? "Start of a lock's name" : "Name, label or session ID";
  $("only").hidden = name !== "locks";
  $("keys").hidden = !view.detail && !view.ofLocks;
  live();
}

// The detail of one row.
let shown, order;

function open(key) {
  shown = view.ofLocks ? listed.get(key).lock : key;
  end();
  $("said").textContent = "";
  $("parts").replaceChildren();
  $("what").textContent = shown;
  $("detail").showModal();
  show().catch(problem => { $("said").textContent = problem.message; });
}

async function show() {
  const key = shown;
  const gone = [el("p", "This entry no longer exists.")];
  const parts = view.ofLocks ? await lockDetail(key) : listed.has(key) ? view.detail(listed.get(key)) : gone;
  if (key !== shown || !$("revoke").hidden) return; // nothing moves while somebody decides
  const before = [...$("parts").querySelectorAll("button, a")].indexOf(document.activeElement);
  $("parts").replaceChildren(...parts);
  if (before >= 0) $("parts").querySelectorAll("button, a")[before]?.focus();
}

function begin(what) {
  order = what;
  $("whom").textContent = what.whom;
  $("why").value = "";
  $("now").checked = false;
  $("said").textContent = "";
  $("revoke").hidden = false;
  $("parts").hidden = true;
  $("why").focus();
}

function end() {
  $("revoke").hidden = true;
  $("parts").hidden = false;
}

$("revoke").onsubmit = async e => {
  e.preventDefault();
  $("do").disabled = true;
  try {
    await ask(order.path, { ...order.body, why: $("why").value, by: $("by").value, now: $("now").checked });
    $("said").textContent = "Revoked. The holder will see your reason.";
  } catch (problem) {
    $("said").textContent = problem.message;
  }
  $("do").disabled = false;
  end();
  $("close").focus();
  live();
};
$("cancel").onclick = end;
$("close").onclick = () => $("detail").close();
$("more").onclick = () => { want = Math.min(most, want + 300); live(); };

$("search").onsubmit = e => { e.preventDefault(); live(); };
$("search").oninput = () => { want = page; first = true; soon(); };

document.onkeydown = e => {
  if ($("detail").open || e.ctrlKey || e.metaKey || e.altKey || e.target === $("token")) return;
  const typing = e.target === $("find");
  if (e.key === "/" && !typing && !$("search").hidden) {
    e.preventDefault();
    $("find").focus();
  } else if (e.key === "ArrowDown" || e.key === "ArrowUp") {
    const all = [...document.querySelectorAll(".open")], at = all.indexOf(document.activeElement);
    const next = all[e.key === "ArrowDown" ? at + 1 : at - 1];
    if (next) next.focus();
    else if (e.key === "ArrowUp" && !$("search").hidden) $("find").focus();
    if (all.length) e.preventDefault();
  }
};
document.onvisibilitychange = () => { if (!document.hidden) live(); };
window.onhashchange = turnTo;
useToken(token);
turnTo();
