"""The requests that need no lock: lookups, checks of tokens, listings and downloads."""

import asyncio
import math
import urllib.parse
from collections.abc import AsyncGenerator
from typing import Any

from . import _clock
from ._attempt import Attempt
from ._cluster import Cluster, path_of
from ._errors import Error, InvalidArgument, NotFound, ServerTooOld, Unavailable
from ._records import FileInfo, LockInfo, lock_of
from ._route import Route, jitter

_MOST_QUERIES = 8  # in flight; each has a connection
_SILENCE = 5.0  # after which a download continues elsewhere, unless the cluster is slow for all


class Reader:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._room = asyncio.Semaphore(_MOST_QUERIES)
        self._answered = -math.inf
        self._routes: list[Route] = []  # in flight, oldest first

    async def _call(self, path: str, body: dict[str, Any] | None = None, streams: bool = False) -> Attempt:
        cluster, asked = self._cluster, _clock.now()
        async with self._room:  # waiting behind requests that succeed is no outage
            deadline = max(asked, self._answered) + cluster.retry_for
            self._routes.append(route := Route(cluster, streams=streams))
            try:
                reply = await route.call(path, body, cluster.hedge(1.0), deadline=deadline)
            finally:
                self._routes.remove(route)
            self._answered = _clock.now()
            return reply.checked()

    def why_unanswered(self) -> Error | None:
        return self._routes[0].error() if self._routes else None

    async def slots_in_service(self, pool: str) -> set[int]:
        found = (await self._call(path_of("pools", pool))).body
        named = {slot["number"] for slot in found.get("inventory", ())}
        numbers = named if found.get("named") else set(range(found["size"]))
        return numbers - {slot["slot"] for slot in found["disabled"]}

    async def lookup(self, name: str) -> LockInfo:
        return lock_of((await self._call(path_of("locks", name))).body)

    async def check(self, name: str, token: int) -> bool:
        return bool((await self._call(path_of("locks", name, "check"), {"token": token})).body["current"])

    async def files(self, prefix: str) -> AsyncGenerator[list[FileInfo]]:
        query = {"prefix": prefix}
        while True:
            page = (await self._call("/v1/files?" + urllib.parse.urlencode(query))).body
            yield [FileInfo(file["file"], file["lock"], file["length"]) for file in page["files"]]
            if "next" not in page:
                return
            query["after"] = page["next"]

    async def read(self, file: str, offset: int) -> AsyncGenerator[bytes]:
        """Yields a file up to the end that it had at first. A download that breaks is continued."""
        first: Attempt | None = None
        end, progressed = math.inf, _clock.now()
        while offset < end:
            reply = await self._download(file, offset, first)
            first, began = first or reply, offset
            silence = max(_SILENCE, 4 * self._cluster.hedge(1.0))
            if "content-length" in reply.headers:
                end = min(end, offset + int(reply.headers["content-length"]))
            try:
                while offset < end and (piece := await reply.read(silence)):
                    piece = piece[: int(min(len(piece), end - offset))]
                    offset += len(piece)
                    yield piece
                    progressed = _clock.now()
                whole = reply.ended and not reply.error
            finally:
                reply.abort()
            # If a proxy marks the end only by closing the connection, an empty response has to confirm it.
            if whole and end == math.inf and (offset == began or "transfer-encoding" in reply.headers):
                return
            if offset == began < end:
                if _clock.now() >= progressed + self._cluster.retry_for:
                    raise Unavailable(f"the download of {file!r} stops at offset {offset}", "unavailable")
                await asyncio.sleep(jitter(0.1, 0.5))

    async def _download(self, file: str, offset: int, first: Attempt | None) -> Attempt:
        path = f"{path_of('files', file)}?offset={offset}"
        try:
            reply = await self._call(path, streams=True)
        except InvalidArgument as e:
            raise type(e)(f"cannot read {file!r}: {e}", e.reason) from None
        found = reply.headers.get("dlm-file-id")
        if found and (first is None or _identity(reply) == _identity(first)):
            return reply
        reply.abort()
        if found:
            raise NotFound(f"the file {file!r} was replaced while it was read", "not_found")
        why = f"cannot read {file!r}: the server sends no Dlm-File-Id, so a replaced file would go unnoticed"
        raise ServerTooOld(f"{why}; upgrade all members", "server_too_old")


def _identity(reply: Attempt) -> tuple[str, str]:
    """A cluster that was restored from a backup uses the same IDs for other files."""
    return reply.cluster, reply.headers["dlm-file-id"]
