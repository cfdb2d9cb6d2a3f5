"""Gets a request answered by any of the servers. Every request of this library is safe to repeat."""

import asyncio
import json
import math
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from . import _clock
from ._attempt import Attempt
from ._cluster import LONGEST_HEDGE, Cluster
from ._errors import Error, InvalidArgument, Unavailable
from ._http import Server
from ._promise import resolve
from ._tokens import Choice

jitter = random.SystemRandom().uniform  # independent of the application's seed, and of fork

_FEW_COPIES = 3  # with fewer addresses than that, one may get several copies


@dataclass(eq=False)
class Route:
    """Repeats one request at a time until dlm answers it.

    A timeout cannot tell a frozen server from a distant one. So when a copy is late, the next server gets
    one too, and the first answer wins. There is one copy for each address, or a few if there are few
    addresses.
    """

    cluster: Cluster
    cluster_id: str = ""  # if set, only answers from that cluster count
    tokens: Choice | None = None  # by default, those for reads
    # Whether a copy that was overtaken runs on. Then a slow cluster costs neither new connections nor a
    # growing number of requests.
    lasting: bool = False
    reserved: bool = False  # whether it uses the reserved connections
    aside: bool = False  # whether it avoids the preferred server
    streams: bool = False  # whether the head of a success is the reply; the caller then has to abort it
    refusable: bool = False  # whether a proxy's refusal is final, with the reason "route_refused"
    needed_by: Callable[[], float] | None = None  # when a lock will be lost without the answer

    owed_since: float = math.inf  # since when the cluster has owed its user some progress
    failures: dict[Server, Error] = field(default_factory=dict)  # of the latest request
    unrefused: int = 0  # how many of its copies may have taken effect
    _on_end: Callable[[Attempt | Error], object] | None = None  # while it is in progress
    _copies: list[Attempt] = field(default_factory=list)  # including those of earlier requests
    _timer: asyncio.TimerHandle | None = None
    _rings: float = math.inf  # when the timer does

    def start(
        self,
        path: str,
        body: str | None,
        on_end: Callable[[Attempt | Error], object],
        hedge: float,
        takes: float = 0.0,
        deadline: float = math.inf,
    ) -> None:
        """A copy is late `hedge` seconds after the time that it `takes`. Without a body, it is a GET."""
        self._path, self._body, self._on_end = path, body, on_end
        self._hedge, self._takes, self._deadline = hedge, takes, deadline
        servers, self._first = self.cluster.servers, self.cluster.preferred
        at = servers.index(self._first)
        self._turns = servers[at + self.aside :] + servers[:at]  # the next comes first
        self.failures, self.unrefused, self._sent, self._next_copy, self._backoff = {}, 0, 0, -math.inf, 0.025
        self._advance()

    async def call(self, path: str, body: dict[str, Any] | None, hedge: float, **times: float) -> Attempt:
        """Like `start`, but returns the reply, or raises why there is none."""
        await self.cluster.drop_outdated()
        ended = asyncio.get_running_loop().create_future()
        outcomes: list[Attempt | Error] = []  # a cancelled future would lose a reply that has to be aborted

        def on_end(outcome: Attempt | Error) -> None:
            outcomes.append(outcome)
            resolve(ended)

        self.start(path, json.dumps(body) if body else None, on_end, hedge, **times)
        try:
            await ended
        except asyncio.CancelledError:
            self.cancel()
            if outcomes and isinstance(outcomes[0], Attempt):
                outcomes[0].abort()
            raise
        if isinstance(outcomes[0], Error):
            raise outcomes[0]
        return outcomes[0]

    def cancel(self) -> None:
        """Gives up the request, without calling `on_end`."""
        self._on_end = None
        for copy in self._copies:
            copy.current = False
        if not self.lasting:
            while self._copies:
                self._copies.pop().abort()
            self._set_timer(math.inf)

    def error(self) -> Error:
        """Returns one error that names each server's failure."""
        silent = {copy.server: Unavailable("no response", "timeout") for copy in self._copies}
        failures = {**silent, **self.failures}
        causes = "; ".join(f"{server.address}: {error}" for server, error in failures.items())
        for error in failures.values():
            if not isinstance(error, Unavailable):
                return type(error)(causes, error.reason)
        return Unavailable(f"no server answered in time ({causes or 'none was asked'})", "unavailable")

    def _finish(self, outcome: Attempt | Error) -> None:
        on_end = self._on_end
        self.cancel()
        if on_end:
            on_end(outcome)

    def _advance(self) -> None:
        """Sends a copy if one is due, and plans the next look."""
        now = _clock.now()
        if not self._turns or now >= self._deadline:
            self._finish(self.error())
            return
        if now >= self._next_copy and (server := self._choose(now) if self._copies else self._turns[0]):
            self._send(server, now)
        wake = self._next_copy if now < self._next_copy < self._deadline else self._deadline
        for copy in self._copies:
            wake = min(wake, copy.limit, copy.late if copy.late > now else math.inf)
        if wake < self._rings:  # most waits end with a response, so one timer serves many of them
            self._set_timer(wake)

    def _set_timer(self, moment: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_at(moment, self._ring) if moment < math.inf else None
        self._rings = moment

    def _ring(self) -> None:
        for copy in [copy for copy in self._copies if _clock.now() >= copy.limit]:
            self._copies.remove(copy)
            if copy.current:
                self._hedge = min(1.5 * self._hedge, LONGEST_HEDGE)
                self._failed(copy, Unavailable("no response", "timeout"))
            copy.abort()
        self._set_timer(min((copy.limit for copy in self._copies), default=math.inf))
        if self._on_end:
            self._advance()

    def _choose(self, now: float) -> Server | None:
        """Behind a load balancer, a further copy to the same address may reach another member."""
        own = [copy for copy in self._copies if copy.current]
        may_balance = len(self.cluster.servers) < _FEW_COPIES
        busy = [copy.server for copy in (own if may_balance else self._copies) if now < copy.late]
        server = next((server for server in self._turns if server not in busy), None)
        if not server or not may_balance or len(self._copies) < _FEW_COPIES:
            return server
        if not self.needed_by:
            return None
        # The request's oldest copy stays, because a slow server answers that first.
        replaced = next(copy for copy in self._copies if copy not in own[:1])
        self._copies.remove(replaced)
        replaced.abort()
        return server

    def _send(self, server: Server, now: float) -> None:
        cluster, path, pause = self.cluster, self._path, self._hedge
        for other in self._copies:
            pause += self._hedge if other.current else 0.0
        choice = self.tokens or cluster.tokens.for_reads
        uses = cluster.tokens if path == "/v1/batch" else None
        copy = Attempt(server, path, self._body, choice, self._on_reply, self.streams, self.reserved, uses)
        copy.sent, copy.limit = now, now + self._takes + 4 * self._hedge
        if len(cluster.servers) < _FEW_COPIES:
            if self.needed_by:  # faster as the loss nears, unless the cluster is slow
                pause = min(pause, max((self.needed_by() - now) / 3, 3 * cluster.latency, 0.1))
            copy.late = now + self._takes + pause
        self._copies.append(copy)
        self._turns.remove(server)
        self._turns.append(server)
        self._sent += 1
        self.unrefused += 1
        # After a failure, a poll may have gone to a frozen server. Its silence would show that too late.
        self._next_copy = now + pause + (0.0 if self.lasting and self.failures else self._takes)

    def _on_reply(self, copy: Attempt) -> None:
        self._copies.remove(copy)
        if copy.current:
            try:
                self.cluster.interpret(copy, self.cluster_id)
            except Error as e:
                copy.abort()
                self._failed(copy, e)
            else:
                self._succeeded(copy)
                return
        if self._on_end:
            self._advance()

    def _succeeded(self, copy: Attempt) -> None:
        if copy.server is not self._first and not self.aside:
            self.cluster.preferred = copy.server
        elif copy.server is self._first and not self.failures and not self._takes:
            self.cluster.latency = (self.cluster.latency + _clock.now() - copy.sent) / 2
        self._finish(copy)

    def _failed(self, copy: Attempt, error: Error) -> None:
        server = copy.server
        first_failure = server not in self.failures
        if self.refusable and _is_refusal(copy, error):
            error = Error(str(error), "route_refused")
        self.failures[server] = error
        if isinstance(error, InvalidArgument) or not copy.connection:
            self.unrefused -= 1
        if not isinstance(error, Unavailable) and server in self._turns:
            self._turns.remove(server)  # a repeat would fail in the same way
        if not copy.status:
            server.close_idle()  # whatever broke this connection has probably broken the idle ones too
        if copy.error and copy.reused and first_failure:  # as after a change of leader
            self._turns.sort(key=lambda other: other is not server)
        if copy.error and self._sent <= len(self._turns):  # the search costs nothing at a dead server
            self._next_copy = _clock.now()
        else:
            self._backoff = min(2 * self._backoff, self._hedge)
            self._next_copy = _clock.now() + self._backoff * jitter(0.5, 1)


def _is_refusal(copy: Attempt, error: Error) -> bool:
    """Reports whether a proxy has answered by itself, and not because of an outage or overload."""
    if copy.error or error.reason != "unavailable":
        return False
    return copy.status < 500 and copy.status not in (408, 429)
