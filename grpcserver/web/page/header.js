// What every view shows: the cluster, the caller, the tabs and the warnings.

import { clusterID } from "./api.js";
import { byId, el, update } from "./dom.js";
import { date } from "./format.js";
import { healthWarning } from "./health.js";
import { lists } from "./lists.js";
import { badge, notice } from "./widgets.js";

/** @typedef {Pick<import("./feed.js").Feed<object>, "data" | "failure" | "overdue" | "resumed" | "updated">} FeedState */

/** While this stays the same, the tabs stay where the user has scrolled them. */
let tabLayout = "";

/** @type {(view: string, overview?: Overview) => void} */
export function drawHeader(view, overview) {
  const { cluster_id: id = clusterID, caller, counts } = overview ?? {};
  const address = location.host + location.pathname.replace(/\/[^/]*$/, "");
  update("cluster", el("b", {}, address), id && el("span.id", { title: `Cluster ID ${id}` }, `cluster ${id}`));
  update("caller", caller && el("bdi", { title: `Signed in as ${caller}` }, caller));

  /** @type {Record<string, number | undefined>} */
  const totals = { waits: counts?.contended, locks: counts?.locks, pools: counts?.pools, fleets: counts?.fleets };
  const offered = [...lists].filter(([name]) => name !== "fleets" || name === view || counts?.fleets);
  const tabs = offered.map(([name, { title }]) => {
    const total = totals[name] ? badge(totals[name].toLocaleString()) : "";
    return el("a", { href: `#${name}`, "aria-current": name === view && "page" }, title, total);
  });
  update("tabs", tabs);
  const layout = `${view} ${Boolean(counts)}`;
  if (layout !== tabLayout) revealTab();
  tabLayout = layout;
}

/** Scrolls to the current tab, on a screen that is too narrow for all. */
export function revealTab() {
  const bar = byId("tabs", HTMLElement);
  const current = bar.querySelector("[aria-current]");
  if (current instanceof HTMLElement) bar.scrollLeft = current.offsetLeft - bar.clientWidth / 2;
}

/** @type {(feeds: FeedState[], overview?: Overview) => void} */
export function drawWarnings(feeds, overview) {
  const stale = feeds.find((feed) => feed.failure || feed.overdue);
  document.body.classList.toggle("stale", Boolean(stale));
  const cause = stale?.failure?.message ?? "The server is slow to respond, or the cluster has no leader";
  const remedy =
    stale?.resumed && !stale.failure ? "Refreshing." : `${cause[0].toUpperCase()}${cause.slice(1)}. Retrying.`;
  const effect = stale?.data ? `Stale data from ${date(stale.updated)}.` : "No data.";
  const health = overview && healthWarning(overview.members);
  update(
    "state",
    stale && notice("amber", el("b", {}, effect), ` ${remedy}`),
    health && notice("red", health, " ", el("a", { href: "#members" }, "Show members")),
  );
}
