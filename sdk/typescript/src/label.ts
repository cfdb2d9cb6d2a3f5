/** The label of a client that has not named itself. */

import { hostname } from "node:os";
import { isAbsolute, sep } from "node:path";
import { InvalidArgumentError } from "./errors.js";

/** Names of files and directories that say nothing about a program. */
const GENERIC = /^((index|main)(\.[cm]?[jt]s)?|bin|build|dist|lib|out|src)$/;

/** The search for deadlocks takes sessions with the same label of this form for one process. */
export function defaultLabel(): string {
  return `${programAndHost()} pid ${process.pid}`;
}

/**
 * Returns a label that fits if the cluster has refused one as too long. It has no process ID, because
 * the rest may no longer tell two hosts apart.
 */
export function shortenedLabel(refusal: unknown): string | undefined {
  const limit = refusal instanceof InvalidArgumentError && /the label has \d+ bytes, at most (\d+)/.exec(refusal.message);
  return limit ? cut(programAndHost(), Number(limit[1])) : undefined;
}

function programAndHost(): string {
  const script = process.argv[1] ?? ""; // after `node -e`, it is an argument instead
  const names = isAbsolute(script) ? script.split(sep) : [];
  const program = names.reverse().find((name) => !GENERIC.test(name)) || "node";
  return `${cut(program, 40)} ${cut(hostname(), 64)}`;
}

/** Cuts text between two characters. */
function cut(text: string, bytes: number): string {
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);
}
