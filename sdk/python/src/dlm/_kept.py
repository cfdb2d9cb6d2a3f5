"""Lets a client without sessions follow a replaced certificate or a moved host name.

Its kept connections would otherwise open the next session under the old name, or at the old address. A
client with sessions keeps them, because those sessions may work nowhere else.
"""

import asyncio
import math
from collections.abc import Callable, Sequence

from . import _background, _clock
from ._http import Server
from ._settings import Settings

_INTERVAL = 1.0  # between lookups


class KeptConnections:
    def __init__(self, servers: Sequence[Server], settings: Settings) -> None:
        self._has_sessions: Callable[[], bool] = lambda: False
        self._servers, self._tls = servers, settings.tls
        self._looked_up = -math.inf
        self._awaited: list[asyncio.Task[None]] = []

    async def drop_outdated(self) -> None:
        """Call it before a request. It waits for a lookup no longer than a new connection would."""
        if self._has_sessions():
            return
        if self._tls:
            current = self._tls()
            for server in self._servers:
                server.drop_old_certificates(current)
        self._look_up_if_due()
        if not all(lookup.done() for lookup in self._awaited):
            await asyncio.wait(self._awaited)

    def on_session(self, has_sessions: Callable[[], bool]) -> None:
        """However short the session is, the first request after it waits for a lookup."""
        self._has_sessions, self._looked_up = has_sessions, -math.inf

    def _look_up_if_due(self) -> None:
        age = _clock.now() - self._looked_up
        if age < _INTERVAL:
            return
        self._looked_up, spawn = _clock.now(), _background.current().spawn
        lookups = [spawn(server.drop_old_addresses()) for server in self._servers if server.may_have_moved()]
        if age > 2 * _INTERVAL:  # a steady stream of reads does not wait
            self._awaited = lookups
