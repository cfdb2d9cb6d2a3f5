"""Gets a request answered by any of the servers. Every request of this library is safe to repeat."""

import asyncio
import json
import math
import os
import random
import ssl
import urllib.parse
from dataclasses import dataclass
from typing import Any

from . import _clock
from ._errors import ClusterMismatch, Error, ServerTooOld, TLSError, Unavailable, from_response
from ._http import Exchange, Server
from ._promise import resolve
from ._settings import Settings

jitter = random.SystemRandom().uniform  # independent of the application's seed, and of fork

_LONGEST_HEDGE = 10.0


def path_of(kind: str, name: str, action: str = "") -> str:
    return f"/v1/{kind}/{urllib.parse.quote(name, safe='')}{action and '/' + action}"


@dataclass
class Reply:
    status: int
    body: dict[str, Any]
    sent: float  # when the copy that got this reply was sent
    cluster: str


@dataclass
class _Copy:
    exchange: Exchange
    sent: float
    limit: float  # when it counts as lost


class Route:
    """Carries one call at a time, with at most one copy at each server.

    A lasting route lets a copy that was overtaken run on, and sends nothing else to that server meanwhile.
    So a slow cluster costs neither new connections nor a growing number of requests.
    """

    def __init__(self, *, lasting: bool = False, reserved: bool = False) -> None:
        self.lasting, self.reserved = lasting, reserved
        self.copies: dict[Server, _Copy] = {}
        self.failures: dict[Server, Error] = {}  # during the current call
        self._alarm: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None

    def wake(self, _: object = None) -> None:
        if self._alarm:
            resolve(self._alarm)

    def sleep(self, seconds: float) -> "asyncio.Future[None]":
        """May end early. Most sleeps end with a response, so one timer serves many of them."""
        loop = asyncio.get_running_loop()
        self._alarm, moment = loop.create_future(), loop.time() + seconds
        if self._timer is None or moment < self._timer.when():
            if self._timer:
                self._timer.cancel()
            self._timer = loop.call_at(moment, self._ring)
        return self._alarm

    def _ring(self) -> None:
        self._timer = None
        self.wake()

    def error(self) -> Error:
        """Returns one error that names each server's failure."""
        silent = {server: Unavailable("no response", "timeout") for server in self.copies}
        failures = {**silent, **self.failures}
        causes = "; ".join(f"{server.address}: {error}" for server, error in failures.items())
        for error in failures.values():
            if not isinstance(error, Unavailable):
                return type(error)(causes, error.reason)
        return Unavailable(f"no server answered in time ({causes or 'none was asked'})", "unavailable")


class Cluster:
    """The servers of one client in one process. Only the background thread calls it."""

    def __init__(self, settings: Settings, retry_for: float) -> None:
        self.retry_for = retry_for
        self.servers = [Server(address, settings) for address in settings.addresses]
        self.preferred = self.servers[0]
        self.latency = 0.0  # of recent calls that needed one copy
        self.calling: set[Route] = set()  # the lasting routes that have a call
        self._cluster_of: dict[Server, str] = {}

    async def call(
        self,
        path: str,
        body: dict[str, Any] | str | None,
        deadline: float = math.inf,
        *,
        hedge: float = 1.0,
        takes: float = 0.0,
        cluster: str = "",
        route: Route | None = None,
    ) -> Reply:
        """Repeats a request until a server answers it, and raises the answer if it is an error.

        A timeout cannot tell a frozen server from a distant one. So when a copy is `hedge` seconds
        later than the `takes` that it should need, the next server gets one too, and the first answer
        wins. If `cluster` is set, only answers from that cluster count.
        """
        text = json.dumps(body) if isinstance(body, dict) else body
        call = _Call(self, route or Route(), path, None if text is None else text.encode(), hedge, takes)
        try:
            reply = await call.run(deadline, cluster)
        finally:
            call.finish()
        if reply.status >= 300:
            raise from_response(reply.status, reply.body["message"], reply.body["reason"])
        return reply

    def hedge(self, least: float) -> float:
        """Returns when to ask a second server. While the cluster is slow for all, that is of no use."""
        return min(max(least, 2 * self.latency), _LONGEST_HEDGE)

    def prefer(self, server: Server) -> None:
        """Sends later calls to a server, and a copy of those in progress on lasting routes."""
        self.preferred = server
        for route in self.calling:
            route.wake()

    def reply_of(self, server: Server, exchange: Exchange, sent: float, cluster: str) -> Reply:
        """Interprets a response. Raises Unavailable if this server may do better next time."""
        if exchange.error:
            raise _connection_error(exchange.error) from exchange.error
        status, found, text = exchange.status, exchange.headers.get("dlm-cluster-id", ""), exchange.body
        self._check_cluster(server, found, cluster)
        body = _json_object(text)
        if body is None or (status >= 300 and not {"message", "reason"} <= body.keys()):
            message = f"unexpected response {status}: {text[:200].decode(errors='replace').strip()!r}"
            if status >= 500 or status in (408, 429):  # from a proxy
                raise Unavailable(message, "unavailable")
            raise from_response(status, message, "bad_response")
        if status == 503:
            raise Unavailable(body["message"], body["reason"])
        if body.get("reason") == "no_such_path":
            raise ServerTooOld(body["message"], "server_too_old")
        return Reply(status, body, sent, found)

    def _check_cluster(self, server: Server, found: str, wanted: str) -> None:
        """A new cluster, as after a restore, is accepted once no address is known to be in another."""
        if not found:
            return
        self._cluster_of[server] = found
        for other in [wanted] if wanted else self._cluster_of.values():
            if other != found:
                raise ClusterMismatch(f"it is in cluster {found}, not in {other}", "cluster_mismatch")

    def disconnect(self) -> None:
        for server in self.servers:
            server.close()


class _Call:
    """Decides when to send the next copy of one request, and where."""

    def __init__(
        self, cluster: Cluster, route: Route, path: str, data: bytes | None, hedge: float, takes: float
    ) -> None:
        self._cluster, self._route, self._path, self._data = cluster, route, path, data
        self._hedge, self._takes = hedge, takes
        self._first = self._preferred = cluster.preferred
        start = cluster.servers.index(self._first)
        self._queue = cluster.servers[start:] + cluster.servers[:start]  # whose turn is next
        self._own: set[Server] = set()  # the route's other copies belong to earlier calls
        self._sent = 0
        self._next_copy, self._backoff = 0.0, 0.025
        route.failures = {}
        if route.lasting:
            cluster.calling.add(route)

    async def run(self, deadline: float, cluster: str) -> Reply:
        route = self._route
        while True:
            now = _clock.now()
            for server, copy in list(route.copies.items()):
                if reply := self._examine(server, copy, now, cluster):
                    return reply
            if not self._queue or now >= deadline:
                raise route.error()
            self._follow_preference()
            server_free = next((s for s in self._queue if s not in route.copies), None)
            if server_free and now >= self._next_copy:
                self._send(server_free, now)
            wake = min(deadline, now + _clock.TICK, *(copy.limit for copy in route.copies.values()))
            await route.sleep((min(wake, self._next_copy) if self._next_copy > now else wake) - now)

    def finish(self) -> None:
        self._cluster.calling.discard(self._route)
        for server in self._own:
            copy = self._route.copies[server]
            if self._route.lasting:
                asyncio.get_running_loop().call_later(copy.limit - _clock.now(), copy.exchange.abort)
            else:
                copy.exchange.abort()

    def _follow_preference(self) -> None:
        preferred = self._cluster.preferred
        if preferred is self._preferred or not self._route.lasting:
            return
        self._preferred = preferred
        if preferred in self._queue and preferred not in self._route.copies:
            self._move(preferred, 0)
            self._next_copy = 0.0

    def _move(self, server: Server, position: int) -> None:
        self._queue.remove(server)
        self._queue.insert(position, server)

    def _send(self, server: Server, now: float) -> None:
        route, exchange = self._route, Exchange(self._route.wake)
        route.copies[server] = _Copy(exchange, now, now + self._takes + 4 * self._hedge)
        self._own.add(server)
        self._move(server, len(self._queue))
        # After a failure, a poll may have gone to a frozen server. Its silence would show that too late.
        patience = 0.0 if route.lasting and route.failures else self._takes
        self._next_copy = now + patience + self._hedge * len(self._own)
        self._sent += 1
        server.send(self._path, self._data, exchange, server.reserved if route.reserved else server.shared)

    def _examine(self, server: Server, copy: _Copy, now: float, cluster: str) -> Reply | None:
        """Removes a copy that has ended or is lost, and returns its reply if that settles the call."""
        exchange = copy.exchange
        if not exchange.ended and now < copy.limit:
            return None
        answered = exchange.ended and (exchange.status or exchange.error)
        exchange.abort()
        del self._route.copies[server]
        if server not in self._own:
            return None
        self._own.remove(server)
        try:
            if not answered:
                self._hedge = min(1.5 * self._hedge, _LONGEST_HEDGE)
                raise Unavailable("no response", "timeout")
            reply = self._cluster.reply_of(server, exchange, copy.sent, cluster)
        except Error as e:
            self._failed(server, exchange, e, now)
            return None
        if server is not self._first and server is not self._cluster.preferred:
            self._cluster.prefer(server)
        elif server is self._first and not self._route.failures and not self._takes:
            self._cluster.latency = (self._cluster.latency + now - copy.sent) / 2
        return reply

    def _failed(self, server: Server, exchange: Exchange, error: Error, now: float) -> None:
        first_failure = server not in self._route.failures
        self._route.failures[server] = error
        if not isinstance(error, Unavailable):
            self._queue.remove(server)  # a repeat would fail in the same way
        if not exchange.status:
            server.close()  # whatever broke this connection has probably broken the idle ones too
        if exchange.error and exchange.reused and first_failure and server in self._queue:
            self._move(server, 0)  # a follower closes its connections when the leader changes
        if exchange.error and self._sent <= len(self._queue):  # the search costs nothing at a dead server
            self._next_copy = now
        else:
            self._backoff = min(2 * self._backoff, self._hedge)
            self._next_copy = now + self._backoff * jitter(0.5, 1)


def _json_object(text: bytearray) -> dict[str, Any] | None:
    try:
        value = json.loads(text.decode())
    except ValueError:
        return None
    return value if isinstance(value, dict) else None


def _connection_error(e: OSError) -> Error:
    if isinstance(e, ssl.SSLCertVerificationError):
        return TLSError(f"cannot verify the server's certificate: {e.verify_message}", "tls")
    if isinstance(e, ssl.SSLError):
        code = getattr(e, "reason", None) or ""
        if code in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
            return TLSError("the server does not use TLS", "tls")
        if "CERTIFICATE" in code or "UNKNOWN_CA" in code:
            return TLSError(f"the server rejects the client's certificate: {code}", "tls")
        return Unavailable(str(e), "unavailable")
    return Unavailable(os.strerror(e.errno) if e.errno else str(e) or "connection lost", "unavailable")
