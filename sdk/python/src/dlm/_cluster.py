"""Gets a request answered by any of the servers. Every request of this library is safe to repeat."""

import asyncio
import concurrent.futures
import json
import os
import random
import ssl
import urllib.parse
from dataclasses import dataclass
from typing import Any

from . import _clock
from ._background import Background
from ._errors import ClusterMismatch, Error, ServerTooOld, TLSError, Unavailable, from_response
from ._http import Server
from ._settings import Settings

jitter = random.SystemRandom().uniform  # independent of the application's seed, and of fork


def path_of(kind: str, name: str, action: str = "") -> str:
    return f"/v1/{kind}/{urllib.parse.quote(name, safe='')}{action and '/' + action}"


@dataclass(frozen=True)
class Reply:
    status: int
    body: dict[str, Any]
    sent: float  # when the copy that got this reply was sent
    cluster: str


class Cluster:
    """The servers of one client in one process. Only the background thread calls it."""

    def __init__(self, settings: Settings, background: Background, retry_for: float) -> None:
        self.background, self.retry_for = background, retry_for
        self.servers = [Server(address, settings) for address in settings.addresses]
        self.preferred = self.servers[0]  # the last that answered
        self.closed = False
        self._cluster_of: dict[Server, str] = {}

    async def call(
        self,
        path: str,
        body: dict[str, Any] | None,
        deadline: float,
        *,
        hedge: float = 1.0,
        takes: float = 0.0,
        cluster: str = "",
    ) -> Reply:
        """Repeats a request until a server answers it, and raises the answer if it is an error.

        A timeout cannot tell a frozen server from a distant one. So when a copy is `hedge` seconds
        later than the `takes` that it should need, the next server gets one too, and the first answer
        wins. If `cluster` is set, only answers from that cluster count.
        """
        data = None if body is None else json.dumps(body).encode()
        running: dict[asyncio.Task[Reply], Server] = {}
        failures: dict[Server, Error] = {}
        start = self.servers.index(self.preferred)
        queue = self.servers[start:] + self.servers[:start]
        latest, next_copy, backoff = None, 0.0, 0.025
        try:
            while queue and (now := _clock.now()) < deadline:
                if now >= next_copy:
                    server = next((s for s in queue if s not in running.values()), queue[0])
                    queue.remove(server)
                    queue.append(server)
                    latest = asyncio.create_task(self._send(server, path, data, takes + 4 * hedge, cluster))
                    latest.add_done_callback(lambda task: task.cancelled() or task.exception())
                    running[latest], next_copy = server, now + takes + hedge
                pause = min(next_copy - now, deadline - now, _clock.TICK)
                if not running:
                    await asyncio.sleep(pause)
                    continue
                done, _ = await asyncio.wait(running, timeout=pause, return_when=asyncio.FIRST_COMPLETED)
                for task in done:
                    server = running.pop(task)
                    try:
                        reply = task.result()
                    except Error as e:
                        failures[server] = e
                        if e.reason == "timeout":
                            hedge *= 1.5
                        if not isinstance(e, Unavailable) and server in queue:
                            queue.remove(server)  # a repeat would fail in the same way
                        if task is latest:
                            backoff = min(2 * backoff, hedge)
                            next_copy = _clock.now() + backoff * jitter(0.5, 1)
                        continue
                    self.preferred = server
                    if reply.status >= 300:
                        raise from_response(reply.status, reply.body["message"], reply.body["reason"])
                    return reply
        finally:
            for task in running:
                task.cancel()
        for server in running.values():
            failures.setdefault(server, Unavailable("no response", "timeout"))
        causes = "; ".join(f"{server.address}: {error}" for server, error in failures.items())
        for error in failures.values():
            if not isinstance(error, Unavailable):
                raise type(error)(causes, error.reason)
        raise Unavailable(f"no server answered in time ({causes or 'none was asked'})", "unavailable")

    async def _send(self, server: Server, path: str, data: bytes | None, limit: float, cluster: str) -> Reply:
        """Sends one copy. Raises Unavailable if this server may do better next time."""

        async def exchange() -> tuple[int, str, bytes]:
            async with server.request(path, data) as response:
                return response.status, response.headers.get("dlm-cluster-id", ""), await response.body()

        sent = _clock.now()
        try:
            status, found, text = await asyncio.wait_for(exchange(), limit)
        except asyncio.TimeoutError:
            raise Unavailable("no response", "timeout") from None
        except OSError as e:
            raise _connection_error(e) from e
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

    async def close(self, releases: list[concurrent.futures.Future[None]]) -> None:
        """Ends the observers, and disconnects after the releases."""
        self.closed = True
        for release in releases:
            await asyncio.wrap_future(release)
        for server in self.servers:
            server.close()


def _json_object(text: bytes) -> dict[str, Any] | None:
    try:
        value = json.loads(text)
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
