/**
 * Reads one stored file, at the pace of its consumer.
 *
 * A response that breaks off or falls silent is continued on the next server. The file's ID makes
 * sure that all bytes are of one file. A restored cluster reuses those IDs, so its own ID counts too.
 */

import { keepRunning, now } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { NotFoundError, ServerTooOldError } from "./errors.js";
import { call, type Copy, pathOf } from "./send.js";
import type { Server } from "./server.js";

const SILENCE = 2000;
const FILE_ID = "dlm-file-id";
const TOO_OLD = "the server sends no Dlm-File-Id, so a replaced file would go unnoticed; upgrade all members";

export async function* download(cluster: Cluster, file: string, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const replaced = (): Error => new NotFoundError(`the file "${file}" was replaced while it was read`, "not_found");
  let id: string | undefined;
  let clusterId = "";
  let end = Infinity; // the length that the first response gave
  let copy: Copy | undefined;
  signal.addEventListener("abort", () => copy?.abort()); // the client aborts it at the end of every read
  let broken: Server | undefined;
  let silence = cluster.hedge(SILENCE);
  while (offset < end) {
    const path = `${pathOf("files", file)}?offset=${offset}${id ? `&id=${encodeURIComponent(id)}` : ""}`;
    const query = { path, streams: true, signature: FILE_ID, hedge: cluster.hedge(SILENCE), broken, signal };
    copy = await call(cluster, { ...query, deadline: now() + cluster.retryFor }).finally(keepRunning());
    if (signal.aborted) copy.abort(); // since the answer came
    const found = copy.header(FILE_ID);
    if (!found) throw new ServerTooOldError(TOO_OLD, "server_too_old");
    id ??= found;
    if (found !== id) throw replaced();
    clusterId ||= copy.cluster;
    if (copy.cluster && copy.cluster !== clusterId) throw replaced();
    if (end === Infinity) end = offset + Number(copy.length() ?? Infinity);
    // If a proxy has left out the length, only an empty response shows that the previous one was whole.
    if (!copy.hasPieces() && end === Infinity) return;
    if (!copy.hasPieces() && offset < end) throw replaced();
    while (offset < end) {
      const piece = await copy.read(now() + Math.min(silence, cluster.retryFor), signal).finally(keepRunning());
      if (!piece) break;
      const wanted = piece.subarray(0, end - offset);
      offset += wanted.length;
      yield wanted;
    }
    if (!copy.ended) silence *= 1.5; // all servers may be slow
    broken = copy.ended && !copy.error ? undefined : copy.server;
    copy.abort();
  }
}
