"""The requests that need no lock: lookups, checks of tokens, listings and downloads."""

import asyncio
import contextlib
import math
import urllib.parse
from collections.abc import AsyncGenerator
from typing import Any

from . import _clock
from ._cluster import Body, Cluster, Reply, jitter, path_of
from ._errors import InvalidArgument, NotFound, ServerTooOld, Unavailable
from ._http import Exchange
from ._records import FileInfo, LockInfo, lock_of

_MOST_QUERIES = 8  # in flight; each has a connection
_SILENCE = 5.0  # after which a download continues elsewhere, unless the cluster is slow for all


class Reader:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._room = asyncio.Semaphore(_MOST_QUERIES)

    async def _call(self, path: str, body: Body = None, **how: Any) -> Reply:
        cluster, asked = self._cluster, _clock.now()
        async with self._room:  # waiting behind requests that succeed is no outage
            deadline = max(asked, cluster.answered) + cluster.retry_for
            return await cluster.call(path, body, deadline, hedge=cluster.hedge(1.0), **how)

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
        first: Reply | None = None
        end, progressed = math.inf, _clock.now()
        while offset < end:
            reply = await self._download(file, offset, first)
            first, exchange, began = first or reply, reply.exchange, offset
            if "content-length" in exchange.headers:
                end = min(end, offset + int(exchange.headers["content-length"]))
            try:
                while offset < end and (piece := await self._next_piece(exchange)):
                    piece = piece[: int(min(len(piece), end - offset))]
                    offset += len(piece)
                    yield piece
                    progressed = _clock.now()
                whole = exchange.ended and not exchange.error
            finally:
                exchange.abort()
            # If a proxy marks the end only by closing the connection, an empty response has to confirm it.
            if whole and end == math.inf and (offset == began or "transfer-encoding" in exchange.headers):
                return
            if offset == began < end:
                if _clock.now() >= progressed + self._cluster.retry_for:
                    raise Unavailable(f"the download of {file!r} stops at offset {offset}", "unavailable")
                await asyncio.sleep(jitter(0.1, 0.5))

    async def _download(self, file: str, offset: int, first: Reply | None) -> Reply:
        path = f"{path_of('files', file)}?offset={offset}"
        try:
            reply = await self._call(path, streams=True)
        except InvalidArgument as e:
            raise type(e)(f"cannot read {file!r}: {e}", e.reason) from None
        found = reply.exchange.headers.get("dlm-file-id")
        if found and (first is None or _identity(reply) == _identity(first)):
            return reply
        reply.exchange.abort()
        if found:
            raise NotFound(f"the file {file!r} was replaced while it was read", "not_found")
        why = f"cannot read {file!r}: the server sends no Dlm-File-Id, so a replaced file would go unnoticed"
        raise ServerTooOld(f"{why}; upgrade all members", "server_too_old")

    async def _next_piece(self, exchange: Exchange) -> bytes:
        """Returns nothing if the response has ended or fallen silent."""
        if not exchange.body and not exchange.ended:
            arrived = asyncio.Event()
            exchange.on_end = lambda _: arrived.set()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(arrived.wait(), max(_SILENCE, 4 * self._cluster.hedge(1.0)))
        return exchange.drain()


def _identity(reply: Reply) -> tuple[str, str]:
    """A cluster that was restored from a backup uses the same IDs for other files."""
    return reply.cluster, reply.exchange.headers["dlm-file-id"]
