// Connects the address, the requests and the views:
//
//   route.js --> three feeds (feed.js, api.js) --> views --> dom.js
//                  overview                          header.js, overview.js, deadlock.js
//                  rows                              listview.js, with lists.js and history.js
//                  detail                            sheet.js, with lockview.js, fleetview.js or sessionview.js
//
// A view is a function of the address and the latest response. Its buttons pass an action of revoke.js,
// poolactions.js or namedactions.js to confirm.js.

import { get } from "./api.js";
import { changes, clearMessage, dismiss } from "./confirm.js";
import { isInCycle, withCycle } from "./deadlock.js";
import { byId, update } from "./dom.js";
import { Feed } from "./feed.js";
import { loadFleet } from "./fleetview.js";
import { drawHeader, drawWarnings, revealTab } from "./header.js";
import { drawHistoryForm, offerNames, setUpHistoryForm } from "./historyform.js";
import { handleKey } from "./keyboard.js";
import { lists, overviewList } from "./lists.js";
import { drawRows, drawToolbar, queryOf } from "./listview.js";
import { lockLoader } from "./lockview.js";
import { attention, overviewRows } from "./overview.js";
import { listPause, sessionPause } from "./pace.js";
import { currentRoute } from "./route.js";
import { drawSearch, setUpSearch } from "./search.js";
import { loadSession } from "./sessionview.js";
import { drawSheet, hideSheet, isSheetOpen, leaveSheet, openSheet, setUpSheet, widenSheet } from "./sheet.js";
import { askForToken, setUpSignIn } from "./signin.js";

/** @type {Feed<Overview>} */
const overview = new Feed(draw);
/** @type {Feed<Rows<unknown>>} */
const rows = new Feed(draw);
/** @type {Feed<(may: Permitted, route: import("./route.js").DetailRoute) => Detail>} */
const detail = new Feed(draw);
const feeds = [overview, rows, detail];

let route = currentRoute();
let list = overviewList;
/** Identifies the request of the feed rows. */
let requested = "";
/** Identifies the request of the feed detail. It outlasts a change of a pool's filter. */
let opened = "";
/** The server has refused the caller. Each further attempt would be a line in its audit log. */
let refused = false;
/** @type {{layout?: string, rows?: object}} What the list shows. It is too long to draw for each response. */
let drawn = {};
/** @type {unknown[]} What the sheet shows. A pool's table is too long as well. */
let sheetInputs = [];

function draw() {
  const refusal = feeds.find((feed) => feed.failure?.status === 403)?.failure;
  if (refusal) refuse(refusal.message);
  const { data } = overview;
  drawHeader(route.view, data);
  const outdated = overview.overdue || Boolean(overview.failure);
  drawWarnings(feeds, outdated ? undefined : data);
  byId("content", HTMLElement).hidden = !data;
  update("attention", list === overviewList && data && attention(data, outdated));
  drawToolbar(list, route, rows, data?.may);
  const visible = data && rows.data; // or the overview would push the rows down when it arrives
  const layout = `${route.view}?${route.params} ${innerWidth} ${data?.may.read}`;
  if (drawn.layout !== layout || drawn.rows !== visible) drawRows(list, route.params, visible, data?.may);
  if (drawn.rows !== visible) offerNames(visible?.reading);
  drawn = { layout, rows: visible };
  if (data) drawDetail(data);
}

/** @param {Overview} data */
function drawDetail(data) {
  if (!route.detail || !detail.data) return;
  const involved = isInCycle(data, route.detail);
  const inputs = [route, detail.data, JSON.stringify(data.may), involved && data, innerWidth];
  if (inputs.every((input, i) => input === sheetInputs[i])) return;
  sheetInputs = inputs;
  const view = detail.data(data.may, route.detail);
  drawSheet(involved ? { ...view, body: withCycle(data, view.body) } : view);
}

/**
 * Removes what the caller may no longer see. The address stays, for after signing in.
 * @param {string} why
 */
function refuse(why) {
  refused = true;
  for (const feed of feeds) feed.stop();
  dismiss();
  clearMessage();
  hideSheet();
  askForToken(why);
}

function loadRows() {
  const query = queryOf(list, route.params);
  const request = JSON.stringify([route.view, query]);
  const searching = Boolean(query.find || query.waiters || query.lock || query.from || query.sort);
  /** @param {number} tookMs */
  const pace = (tookMs) => listPause(route.view, searching, tookMs, overview.data);
  if (request !== requested) rows.start((previous) => list.load(query, previous), pace);
  requested = request;
}

function loadDetail() {
  // A filter turns the address of a lock into that of a pool, which must not reopen the sheet.
  const request = JSON.stringify([route.detail?.kind.replace("pool", "lock"), route.detail?.name]);
  widenSheet(route.detail?.kind === "pool");
  if (request === opened && isSheetOpen()) return;
  opened = request;
  detail.stop();
  if (!route.detail) return hideSheet();
  const { kind, name } = route.detail;
  openSheet(name);
  const pace = () => sessionPause(overview.data);
  if (kind === "session") detail.start(() => loadSession(name), pace);
  else if (kind === "fleet") detail.start(() => loadFleet(name));
  else detail.start(lockLoader(name));
}

function navigate() {
  const [previous, previousName] = [list, route.detail?.name];
  route = currentRoute();
  if (!lists.has(route.view)) route.view = "overview";
  list = lists.get(route.view) ?? overviewList;
  if (list !== previous) {
    rows.stop();
    scrollTo(0, 0);
  }
  if (list !== previous || route.detail?.name !== previousName) clearMessage();
  document.title = [list.title, route.detail?.name, location.host].filter(Boolean).join(" – ");
  dismiss();
  drawSearch(route);
  drawHistoryForm(route);
  if (!refused) {
    loadRows();
    loadDetail();
  }
  draw();
}

/** Loads everything anew, as the caller who is now signed in. */
function start() {
  refused = false;
  requested = opened = "";
  for (const feed of feeds) feed.stop();
  // The first screen does not wait for the deadlock search.
  overview.start(() => get("overview", { limit: overviewRows, deadlock: Boolean(overview.data) }));
  navigate();
}

setUpSignIn({ opened: leaveSheet, changed: start });
setUpSearch();
setUpHistoryForm();
setUpSheet();
changes.addEventListener("change", () => feeds.forEach((feed) => feed.refresh()));
addEventListener("keydown", handleKey);
addEventListener("resize", revealTab);
addEventListener("resize", draw);
addEventListener("hashchange", navigate);
start();
