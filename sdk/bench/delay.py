"""A TCP proxy on loopback that adds a round-trip time, and counts connections."""

import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable


def spawn(function: Callable[..., None], *args: object) -> None:
    threading.Thread(target=function, args=args, daemon=True).start()


class DelayProxy:
    def __init__(self, target: int, rtt: float) -> None:
        self._target, self._rtt = target, rtt
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self.connections = 0
        spawn(self._accept)

    def _accept(self) -> None:
        while True:
            spawn(self._connect, self._listener.accept()[0])
            self.connections += 1

    def _connect(self, client: socket.socket) -> None:
        time.sleep(self._rtt)  # TCP's handshake
        server = socket.create_connection(("127.0.0.1", self._target))
        for source, sink in (client, server), (server, client):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            in_flight: queue.Queue[tuple[float, bytes]] = queue.Queue()
            spawn(self._read, source, in_flight)
            spawn(self._deliver, in_flight, sink)

    def _read(self, source: socket.socket, in_flight: queue.Queue[tuple[float, bytes]]) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                in_flight.put((time.monotonic() + self._rtt / 2, data))
        in_flight.put((0, b""))

    def _deliver(self, in_flight: queue.Queue[tuple[float, bytes]], sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            for due, data in iter(in_flight.get, (0, b"")):
                time.sleep(max(due - time.monotonic(), 0))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
