"""Follows an election.

Every reported state comes from a linearizable read, so states never go back in time, whichever server
answers. A watch only tells the observer when to read, and a periodic read covers a watch that hangs.
"""

import asyncio
import base64
import concurrent.futures
import contextlib
import json
import urllib.parse
from dataclasses import dataclass
from typing import Any

from . import _clock
from ._cluster import Cluster, jitter, path_of
from ._errors import Error

_SILENCE = 20.0  # a healthy watch carries a line every 15 s


@dataclass(frozen=True)
class Leader:
    """The winner of an election: its fencing token, and the value that it published."""

    token: int
    value: str


def _leader_of(lock: dict[str, Any]) -> Leader | None:
    for holder in lock["holders"]:
        if holder["mode"] == "exclusive" and not holder.get("revoked"):
            binary = base64.b64decode(holder.get("value_base64", ""))
            return Leader(holder["token"], holder.get("value") or binary.decode(errors="surrogateescape"))
    return None


class Observer:
    def __init__(self, cluster: Cluster, name: str, within: float) -> None:
        self.cluster, self._name, self._within = cluster, name, within
        self._leader: Leader | None = None
        self._changed = asyncio.Event()
        self._watching: asyncio.Task[None] | None = None

    def advance(self) -> concurrent.futures.Future[Leader | None]:
        """Gets the current state on the first call, and then the next that differs."""
        if self.cluster.background.inherited():
            raise Error("the observer belongs to the parent process", "forked")
        return self.cluster.background.submit(self._next())

    async def _next(self) -> Leader | None:
        if self._watching is None:
            await self._read(_clock.now())
            self._watching = asyncio.create_task(self._watch())
            return self._leader
        reported, confirmed = self._leader, _clock.now()
        while self._leader == reported:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._changed.wait(), min(self._within / 3, _SILENCE) * jitter(0.8, 1))
            self._changed.clear()
            confirmed = await self._read(confirmed)
        return self._leader

    def close(self) -> None:
        background = self.cluster.background
        if not background.inherited():
            background.loop.call_soon_threadsafe(lambda: self._watching and self._watching.cancel())

    async def _read(self, confirmed: float) -> float:
        if self.cluster.closed:
            raise Error("the client is closed", "closed")
        hedge = min(1.0, self._within / 10)
        reply = await self.cluster.call(
            path_of("locks", self._name), None, confirmed + self._within, hedge=hedge
        )
        self._leader = _leader_of(reply.body)
        return reply.sent

    async def _watch(self) -> None:
        path = "/v1/watch?lock=" + urllib.parse.quote(self._name, safe="")
        while not self.cluster.closed:
            server = self.cluster.preferred
            following = asyncio.create_task(self._follow(path))
            try:
                while not following.done() and server is self.cluster.preferred and not self.cluster.closed:
                    await asyncio.wait([following], timeout=1)
            finally:
                following.cancel()
            await asyncio.sleep(jitter(0.2, 1))
            self._changed.set()  # the read finds a server that works

    async def _follow(self, path: str) -> None:
        with contextlib.suppress(OSError, ValueError, asyncio.TimeoutError, StopAsyncIteration):
            async with self.cluster.preferred.request(path, None) as response:
                pieces, rest = response.pieces(), b""
                while response.status == 200:
                    *lines, rest = (rest + await asyncio.wait_for(anext(pieces), _SILENCE)).split(b"\n")
                    for line in lines:
                        if line.startswith(b"data:"):
                            event = json.loads(line[5:])
                            locks = event["locks"] or [{"holders": []}] * event.get("anew", False)
                            if any(_leader_of(lock) != self._leader for lock in locks):
                                self._changed.set()
