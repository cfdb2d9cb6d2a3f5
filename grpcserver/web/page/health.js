// The members' health in words.

import { duration } from "./format.js";

/** @param {Member} member */
export const memberName = (member) => member.name || member.address;

/** @param {Member[]} members */
export const byName = (members) => [...members].sort((a, b) => memberName(a).localeCompare(memberName(b)));

/** @param {Member} member */
export function roleOf({ leads, votes, leaving }) {
  const role = votes ? "follower" : "learner";
  return (leads ? "leader" : role) + (leaving ? ", leaving" : "");
}

/**
 * Returns "" for a healthy member.
 * @param {Member} member
 */
export function problemOf({ works, disputed, disk_level, download, lagging, silent_seconds = 0 }) {
  if (disputed) return "diverged";
  if (download) return "catching up";
  if (!works) return silent_seconds >= 2 ? "unreachable" : "unreachable or behind";
  if (lagging) return "lagging";
  return disk_level ? "short of disk space" : "";
}

/** @param {Member} member */
export const silenceOf = ({ silent_seconds = 0 }) => (silent_seconds >= 2 ? duration(silent_seconds) : "");

/** @param {number} bytes */
const mebibytes = (bytes) => (bytes / 2 ** 20).toLocaleString(undefined, { maximumFractionDigits: 1 });

/** @param {Member} member */
export function downloadOf({ download }) {
  if (!download) return "";
  const total = download.total_bytes > 0 ? ` of ${mebibytes(download.total_bytes)}` : "";
  return `${mebibytes(download.received_bytes)}${total} MiB`;
}

/**
 * Says for how many seconds the leader has been unable to commit. It is 0 if the leader reports no stall.
 * @param {Member[]} members
 */
export const stallOf = (members) => members.find((m) => m.stalled_seconds)?.stalled_seconds ?? 0;

/** @param {Member[]} members */
function stallWarning(members) {
  const lagging = byName(members.filter((m) => m.lagging)).map(memberName);
  const cause = lagging.length > 0 ? ` Lagging voters: ${lagging.join(", ")}.` : "";
  return `The cluster has committed nothing for ${duration(stallOf(members))}.${cause}`;
}

/** @param {Member} member */
function memberWarning(member) {
  const progress = member.download ? `, and has downloaded ${downloadOf(member)}` : "";
  return `Member ${memberName(member)} is ${problemOf(member)}${progress}.`;
}

/**
 * Returns "" if all members are healthy.
 * @param {Member[]} members
 */
export function healthWarning(members) {
  const sentences = members.filter(problemOf).map(memberWarning);
  if (stallOf(members) > 0) return [stallWarning(members), ...sentences].join(" ");
  const voters = members.filter((m) => m.votes);
  const healthy = voters.filter((m) => m.works).length;
  const noneToSpare = healthy < voters.length && healthy - 1 <= voters.length / 2;
  if (noneToSpare) sentences.push("One more failure would stop the cluster.");
  return sentences.join(" ");
}
