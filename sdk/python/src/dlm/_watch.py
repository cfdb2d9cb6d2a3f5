"""Follows the events of one lock. They only say when to read it, because a watch can be cut or hang."""

import asyncio
import urllib.parse
from collections.abc import Callable
from typing import Protocol

from . import _background, _clock
from ._attempt import Attempt
from ._cluster import Cluster
from ._route import jitter

SILENCE = 20.0  # a healthy watch carries a line every 15 s
_MOST_WATCHES = 8  # each has a connection; further users read every second instead
_MOST_READS = 4


class Watch(Protocol):
    """What a cluster and the fake both offer."""

    live: bool  # whether it has had an event since it last broke

    def start(self) -> bool:
        """Starts it, unless its client has too many, and reports whether it runs. It can be repeated."""

    def stop(self) -> None: ...


class Watches:
    """Limits the connections of one client's observers and workers."""

    def __init__(self) -> None:
        self.tasks: set[asyncio.Task[None]] = set()
        self.reading = asyncio.Semaphore(_MOST_READS)


class ClusterWatch:
    def __init__(
        self,
        cluster: Cluster,
        watches: Watches,
        name: str,
        on_event: Callable[[bytes], object],
        on_break: Callable[[], object],
    ) -> None:
        """After `on_break` it connects again, but only a read finds a server that works."""
        self.live = False
        self._cluster, self._tasks, self._name = cluster, watches.tasks, name
        self._on_event, self._on_break = on_event, on_break
        self._task: asyncio.Task[None] | None = None

    def start(self) -> bool:
        if self._task is None and len(self._tasks) < _MOST_WATCHES:
            self._task = _background.current().spawn(self._run())
            self._tasks.add(self._task)
            self._task.add_done_callback(self._tasks.discard)
        return self._task is not None

    def stop(self) -> None:
        if self._task:
            self._task.cancel()

    async def _run(self) -> None:
        while True:
            await self._follow()
            self.live = False
            await asyncio.sleep(jitter(0.2, 1))
            self._on_break()

    async def _follow(self) -> None:
        """Reads one watch until it ends or falls silent, or the client turns to another server."""
        cluster, path = self._cluster, "/v1/watch?lock=" + urllib.parse.quote(self._name, safe="")
        watch = Attempt(cluster.preferred, path, None, cluster.tokens.for_reads, lambda _: None, streams=True)
        heard, rest = _clock.now(), b""
        try:
            while watch.server is cluster.preferred and _clock.now() < heard + SILENCE:
                if piece := await watch.read(_clock.TICK):
                    heard, (*lines, rest) = _clock.now(), (rest + piece).split(b"\n")
                    self._deliver(lines)
                elif watch.ended:
                    return
        finally:
            watch.abort()

    def _deliver(self, lines: list[bytes]) -> None:
        for line in lines:
            if line.startswith(b"data:"):
                self.live = True
                self._on_event(line[5:])
