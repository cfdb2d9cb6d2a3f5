"""Follows an election.

Every reported state comes from a linearizable read, so states never go back in time, whichever server
answers. A watch only tells the observer when to read, and a periodic read covers a watch that hangs.
"""

import asyncio
import contextlib
import json
import math
from collections.abc import AsyncGenerator
from dataclasses import dataclass
from typing import Any

from . import _clock
from ._cluster import Cluster, path_of
from ._records import party_of
from ._route import Route, jitter
from ._watch import SILENCE, ClusterWatch, Watches


@dataclass(frozen=True)
class Leader:
    """The winner of an election: its fencing token, and the value that it published."""

    token: int
    value: str


Observation = AsyncGenerator[Leader | None]  # the current leader, and then each that differs


def _leader_of(lock: dict[str, Any]) -> Leader | None:
    for holder in map(party_of, lock["holders"]):
        if not holder.shared and not holder.revoked and not holder.kept:
            return Leader(holder.token, holder.value)
    return None


class Observer:
    def __init__(self, cluster: Cluster, watches: Watches, name: str, within: float) -> None:
        self._cluster, self._watches, self._name, self._within = cluster, watches, name, within
        self._leader: Leader | None = None
        self._changed = asyncio.Event()

    async def states(self) -> Observation:
        watch = ClusterWatch(self._cluster, self._watches, self._name, self._on_event, self._changed.set)
        try:
            await self._read(math.inf)
            while True:
                reported, confirmed = self._leader, math.inf
                yield reported
                while self._leader == reported:
                    pause = min(self._within / 3, SILENCE if watch.start() else 1.0) * jitter(0.8, 1)
                    with contextlib.suppress(TimeoutError):
                        await asyncio.wait_for(self._changed.wait(), pause)
                    self._changed.clear()
                    confirmed = await self._read(confirmed)
        finally:
            watch.stop()

    async def _read(self, confirmed: float) -> float:
        deadline = min(confirmed, _clock.now()) + self._within
        async with self._watches.reading:
            hedge = min(self._cluster.hedge(1.0), self._within / 10)
            reply = await Route(self._cluster).call(
                path_of("locks", self._name), None, hedge, deadline=deadline
            )
        self._leader = _leader_of(reply.checked().body)
        return reply.sent

    def _on_event(self, text: bytes) -> None:
        if self._differs(text):
            self._changed.set()

    def _differs(self, text: bytes) -> bool:
        try:
            event = json.loads(text)
        except ValueError:
            return True
        locks = event["locks"] or [{"holders": []}] * event.get("anew", False)
        return any(_leader_of(lock) != self._leader for lock in locks)
