"use strict";
const $ = id => document.getElementById(id);
const length = 12; // seconds in which faults may be injected: Length in scenario.go
const kinds = {
  crash: { name: "Crash", of: ["server", "client"], lasts: 2 },
  power: { name: "Power cut", of: ["server"], lasts: 2 },
  freeze: { name: "Freeze", of: ["server", "client"], lasts: 3 },
  cut: { name: "Partition", of: ["server", "client"], lasts: 3 },
  disk: { name: "Slow disk", of: ["server"], lasts: 4 },
};

// The page's URL holds the scenario, so that it can be shared.
let faults = [];
const choices = { servers: 3, clients: 3, loss: 2, seed: 7 };
const start = [{ Kind: "crash", Client: false, Machine: 0, At: 2, For: 2 }, { Kind: "cut", Client: true, Machine: 1, At: 5, For: 3 }];

function load() {
  let s = {};
  try { s = JSON.parse(decodeURIComponent(location.hash.slice(1))); } catch { /* there is none */ }
  for (const name in choices) {
    $(name).value = s[name] ?? choices[name];
    if (!$(name).value) $(name).value = choices[name];
  }
  faults = (Array.isArray(s.faults) ? s.faults : start).filter(f => f && Object.hasOwn(kinds, f.Kind)).map(f =>
    ({ Kind: f.Kind, Client: Boolean(f.Client), Machine: Number(f.Machine) || 0, At: Number(f.At) || 0, For: Number(f.For) || 1 }));
  draw();
}

function save() {
  const s = { faults };
  for (const name in choices) s[name] = Number($(name).value);
  history.replaceState(null, "", "#" + encodeURIComponent(JSON.stringify(s)));
}

// Lanes are the machines: the servers, then the clients.
const machines = () => [
  ...Array.from({ length: Number($("servers").value) }, (_, i) => ({ Client: false, Machine: i, name: `Server ${i}` })),
  ...Array.from({ length: Number($("clients").value) }, (_, i) => ({ Client: true, Machine: i, name: `Client ${i}` })),
];
const fits = (kind, m) => kinds[kind].of.includes(m.Client ? "client" : "server");
const same = (f, m) => f.Client === m.Client && f.Machine === m.Machine;
const tidy = x => Math.round(x * 20) / 20;

function draw(focus) {
  document.body.className = "";
  const all = machines();
  faults = faults.filter(f => all.some(m => same(f, m)));
  $("lanes").replaceChildren(...all.map(m => {
    const lane = document.createElement("div"), name = document.createElement("span"), track = document.createElement("div");
    lane.className = m.Client ? "lane client" : "lane";
    name.textContent = m.name;
    track.className = "track";
    track.machine = m;
    track.append(...faults.filter(f => same(f, m)).map(f => block(f, m)));
    lane.append(name, track);
    return lane;
  }), axis());
  if (focus) [...document.querySelectorAll(".block")].find(b => b.fault === focus)?.focus();
  save();
}

function axis() {
  const lane = document.createElement("div"), marks = document.createElement("div");
  lane.className = "lane";
  marks.className = "axis";
  for (let s = 0; s <= length; s += 2) marks.append(Object.assign(document.createElement("span"), { textContent: `${s} s` }));
  lane.append(document.createElement("span"), marks);
  return lane;
}

function block(f, m) {
  const b = document.createElement("div");
  b.className = "block";
  b.fault = f;
  b.tabIndex = 0;
  b.setAttribute("role", "button");
  b.setAttribute("aria-label", `${kinds[f.Kind].name}, ${m.name}, at ${f.At} seconds, for ${f.For} seconds`);
  b.title = b.getAttribute("aria-label");
  b.textContent = kinds[f.Kind].name;
  b.style.cssText = `--kind: var(--${f.Kind}); left: ${100 * f.At / length}%; width: ${100 * f.For / length}%`;
  b.ondblclick = () => remove(f);
  b.onkeydown = e => key(e, f);
  b.onpointerdown = e => grab(e, f, b);
  return b;
}

function remove(f) {
  faults = faults.filter(x => x !== f);
  draw();
}

function move(f, at) { f.At = tidy(Math.max(0, Math.min(length - f.For, at))); }
function stretch(f, by) { f.For = tidy(Math.max(0.25, Math.min(length - f.At, by))); }

function key(e, f) {
  const step = { ArrowLeft: -0.25, ArrowRight: 0.25 }[e.key], jump = { ArrowUp: -1, ArrowDown: 1 }[e.key];
  if (step) e.shiftKey ? stretch(f, f.For + step) : move(f, f.At + step);
  else if (jump) {
    const all = machines().filter(m => fits(f.Kind, m)), at = all.findIndex(m => same(f, m)) + jump;
    if (all[at]) Object.assign(f, { Client: all[at].Client, Machine: all[at].Machine });
  } else if (e.key === "Delete" || e.key === "Backspace") return remove(f);
  else return;
  e.preventDefault();
  draw(f);
}

const trackAt = e => document.elementsFromPoint(e.clientX, e.clientY).find(x => x.className?.startsWith?.("track"));
const timeAt = (track, e) => { const r = track.getBoundingClientRect(); return length * (e.clientX - r.x) / r.width; };

// grab moves a block, or resizes it if it is dragged by its right edge.
function grab(e, f, b) {
  if (e.button) return;
  const r = b.getBoundingClientRect(), track = b.parentElement, edge = e.clientX > r.right - 10, from = timeAt(track, e), at = f.At, lasts = f.For;
  let moved = false;
  const go = e => {
    if (Math.abs(timeAt(track, e) - from) < 0.05 && trackAt(e) === track && !moved) return;
    moved = true;
    if (edge) stretch(f, lasts + timeAt(track, e) - from);
    else {
      move(f, at + timeAt(track, e) - from);
      const to = trackAt(e)?.machine;
      if (to && fits(f.Kind, to)) Object.assign(f, { Client: to.Client, Machine: to.Machine });
    }
    draw(f);
  };
  listen(go, () => {});
}

// listen tracks the pointer until it is released.
function listen(go, end) {
  const stop = new AbortController(), o = { signal: stop.signal };
  addEventListener("pointermove", go, o);
  addEventListener("pointerup", e => { stop.abort(); end(e); }, o);
  addEventListener("pointercancel", () => { stop.abort(); end(null); }, o);
}

for (const [kind, k] of Object.entries(kinds)) {
  const b = document.createElement("button");
  b.type = "button";
  b.textContent = k.name;
  b.id = `add-${kind}`;
  b.style.cssText = `--kind: var(--${kind})`;
  const add = (m, at) => {
    const f = { Kind: kind, Client: m.Client, Machine: m.Machine, At: 0, For: k.lasts };
    move(f, at);
    faults.push(f);
    draw(f);
  };
  b.onkeydown = e => {
    if (e.key !== "Enter" && e.key !== " ") return;
    e.preventDefault();
    add(machines().find(m => fits(kind, m)), 3);
  };
  b.onpointerdown = e => {
    if (e.button) return;
    const ghost = Object.assign(document.createElement("div"), { id: "ghost", textContent: k.name });
    ghost.style.cssText = `--kind: var(--${kind}); left: ${e.clientX}px; top: ${e.clientY}px`;
    document.body.append(ghost);
    const mark = at => document.querySelectorAll(".track").forEach(t => t.classList.toggle("here", t === at && fits(kind, t.machine)));
    listen(e => {
      ghost.style.left = `${e.clientX}px`;
      ghost.style.top = `${e.clientY}px`;
      mark(trackAt(e));
    }, e => {
      ghost.remove();
      mark(null);
      const track = e && trackAt(e);
      if (track && fits(kind, track.machine)) add(track.machine, timeAt(track, e));
    });
  };
  $("palette").append(b);
}

// The run.
function show(page) {
  $("timeline").srcdoc = page;
  $("timeline").hidden = false;
}

function say(text, how) {
  $("verdict").textContent = text;
  $("verdict").className = how || "";
}

$("choices").onsubmit = e => {
  e.preventDefault();
  $("bug").value = "";
  $("run").disabled = true;
  document.body.className = "";
  say("Running…");
  const scenario = { Seed: Number($("seed").value), Servers: Number($("servers").value), Clients: Number($("clients").value), Loss: Number($("loss").value), Faults: faults };
  setTimeout(() => simulate(JSON.stringify(scenario), text => { // first the page shows that it runs
    const a = JSON.parse(text);
    $("run").disabled = false;
    if (a.error) return say(a.error, "broken");
    const checks = Object.values(a.checks).reduce((x, y) => x + y, 0);
    if (a.broken) say(`You found a bug: guarantee ${a.broken} was violated. Please report it with this page's URL.\n${a.why}`, "broken");
    else say(`All guarantees held: ${checks.toLocaleString()} checks in ${a.seconds.toFixed(0)} simulated seconds.`, "kept");
    show(a.page);
  }), 30);
};
$("choices").onchange = () => draw();

// unpack decodes the compressed base64 data that the page embeds.
const unpack = async id => new Response((await fetch("data:;base64," + $(id).textContent.trim())).body.pipeThrough(new DecompressionStream("gzip")));

window.simulatorReady = () => {
  $("run").textContent = "Run";
  $("run").disabled = false;
};
async function begin() {
  const bugs = await (await unpack("bugs")).json();
  $("bug").append(...bugs.map((b, i) => Object.assign(document.createElement("option"), { value: i, textContent: b.title })));
  $("bug").onchange = () => {
    const b = bugs[$("bug").value];
    if (!b) return;
    document.body.className = "recorded"; // it had other faults than those that can be chosen here
    say(b.text, "broken");
    show(b.page);
  };
  const go = new Go();
  const { instance } = await WebAssembly.instantiate(await (await unpack("wasm")).arrayBuffer(), go.importObject);
  await go.run(instance);
}
load();
begin().catch(e => say(`The simulator failed to start: ${e.message}. It needs a browser from 2023 or later.`, "broken"));
