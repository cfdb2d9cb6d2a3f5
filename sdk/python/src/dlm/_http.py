"""A minimal HTTP/1.1 client for one server. The standard library has none for asyncio."""

import asyncio
import concurrent.futures
import contextlib
import ipaddress
import math
import socket
import threading
import time
from collections.abc import AsyncIterator

from ._settings import Address, Settings

_MAX_BODY = 16 << 20
_MAX_IDLE = 32  # connections
_IDLE_TIME = 25.0  # less than the servers and common proxies allow
_LOOKUP_INTERVAL = 1.0


class NotHTTP(OSError):
    """The response is malformed."""


class Connection:
    def __init__(self, transport: asyncio.Transport, reader: asyncio.StreamReader) -> None:
        self.transport, self._reader = transport, reader
        self.status = 0
        self.headers: dict[str, str] = {}
        self.reusable = False
        self.idle_timer: asyncio.TimerHandle | None = None

    async def exchange(self, request: bytes) -> None:
        """Sends a request, and reads the status and the headers of its response."""
        self.reusable = False
        self.transport.write(request)
        first = await self._line()
        if not first.startswith("HTTP/1.") or not first[9:12].isdecimal():
            raise NotHTTP("the response is not HTTP")
        self.status, self.headers = int(first[9:12]), {}
        for _ in range(200):
            if not (line := await self._line()):
                return
            name, _colon, value = line.partition(":")
            self.headers[name.lower()] = value.strip()
        raise NotHTTP("the response has too many headers")

    async def pieces(self) -> AsyncIterator[bytes]:
        """Yields the body as it arrives."""
        if self.headers.get("transfer-encoding", "").lower() == "chunked":
            while size := _size((await self._line()).partition(";")[0], 16):
                yield (await self._exactly(size + 2))[:-2]
            while await self._line():  # trailers
                pass
        elif "content-length" in self.headers:
            yield await self._exactly(_size(self.headers["content-length"], 10))
        else:
            while piece := await self._reader.read(1 << 16):
                yield piece
            return
        self.reusable = self.headers.get("connection", "").lower() != "close"

    async def body(self) -> bytes:
        body = bytearray()
        async for piece in self.pieces():
            body += piece
            if len(body) > _MAX_BODY:
                raise NotHTTP("the response is too large")
        return bytes(body)

    async def _line(self) -> str:
        try:
            line = await self._reader.readline()
        except ValueError as e:
            raise NotHTTP("the response is not HTTP") from e
        if not line.endswith(b"\n"):
            raise ConnectionError("the server closed the connection")
        return line.decode("latin-1").rstrip("\r\n")

    async def _exactly(self, size: int) -> bytes:
        try:
            return await self._reader.readexactly(size)
        except EOFError as e:
            raise ConnectionError("the server closed the connection") from e

    def is_open(self) -> bool:
        return not (self.transport.is_closing() or self._reader.at_eof())


def _size(text: str, base: int) -> int:
    with contextlib.suppress(ValueError):
        if 0 <= (size := int(text, base)) <= _MAX_BODY:
            return size
    raise NotHTTP("the response has an invalid length")


class Server:
    """One address, with its idle connections."""

    def __init__(self, address: Address, settings: Settings) -> None:
        self.address, self._settings = address, settings
        self._idle: list[Connection] = []
        self._ips: list[str] = []
        self._fresh_until = 0.0
        with contextlib.suppress(ValueError):
            self._ips, self._fresh_until = [str(ipaddress.ip_address(address.host))], math.inf
        self._lookup: concurrent.futures.Future[list[str]] | None = None

    @contextlib.asynccontextmanager
    async def request(self, path: str, body: bytes | None) -> AsyncIterator[Connection]:
        """Sends a POST, or a GET if there is no body. The block reads the response."""
        lines = [f"{'GET' if body is None else 'POST'} {path} HTTP/1.1", f"Host: {self.address}"]
        lines.append("User-Agent: dlm-python")
        if body is not None:
            lines += ["Content-Type: application/json", f"Content-Length: {len(body)}"]
        if self._settings.token:
            lines.append(f"Authorization: Bearer {self._settings.token()}")
        connection = self._take_idle() or await self._connect()
        try:
            await connection.exchange("\r\n".join([*lines, "", ""]).encode() + (body or b""))
            yield connection
        finally:
            if not connection.reusable:
                connection.transport.abort()
                self.close()  # whatever broke this connection has probably broken the idle ones too
            elif len(self._idle) < _MAX_IDLE:
                connection.idle_timer = asyncio.get_running_loop().call_later(
                    _IDLE_TIME, connection.transport.abort
                )
                self._idle.append(connection)
            else:
                connection.transport.abort()

    def close(self) -> None:
        while connection := self._take_idle():
            connection.transport.abort()

    def _take_idle(self) -> Connection | None:
        while self._idle:
            connection = self._idle.pop()
            if connection.idle_timer:
                connection.idle_timer.cancel()
            if connection.is_open():
                return connection
            connection.transport.abort()
        return None

    async def _connect(self) -> Connection:
        await self._resolve()
        tls = self._settings.tls() if self._settings.tls else None
        ips = self._ips
        self._ips = ips[1:] + ips[:1]  # if the first hangs, the next attempt starts elsewhere
        for ip in ips:
            reader = asyncio.StreamReader()
            try:
                transport, _ = await asyncio.get_running_loop().create_connection(
                    lambda: asyncio.StreamReaderProtocol(reader),  # noqa: B023 (called before the next turn)
                    ip,
                    self.address.port,
                    ssl=tls,
                    server_hostname=self.address.host if tls else None,
                )
                return Connection(transport, reader)
            except OSError as e:
                failure = e
        raise failure

    async def _resolve(self) -> None:
        """Looks up the host, and falls back on the previous result while DNS is slow or down.

        asyncio would use an executor, which stops working when the main thread ends. Starting a thread
        blocks the loop until the thread runs, so on a busy machine it must not happen for each connection.
        """
        if self._ips and time.monotonic() < self._fresh_until:
            return
        self._fresh_until = time.monotonic() + _LOOKUP_INTERVAL
        try:
            if self._lookup is None or self._lookup.done():
                lookup: concurrent.futures.Future[list[str]] = concurrent.futures.Future()
                lookup.set_running_or_notify_cancel()  # so that no waiter can cancel it for the others
                threading.Thread(target=self._look_up, args=[lookup], name="dlm-dns", daemon=True).start()
                self._lookup = lookup
            ips = await asyncio.wait_for(asyncio.wrap_future(self._lookup), 0.2 if self._ips else None)
        except (OSError, RuntimeError, asyncio.TimeoutError) as e:
            if not self._ips:
                raise OSError(f"cannot resolve the name: {e}") from e
        else:
            if set(ips) != set(self._ips):
                self._ips = ips

    def _look_up(self, lookup: concurrent.futures.Future[list[str]]) -> None:
        try:
            found = socket.getaddrinfo(self.address.host, self.address.port, type=socket.SOCK_STREAM)
            lookup.set_result([str(info[4][0]) for info in found])
        except OSError as e:
            lookup.set_exception(e)
