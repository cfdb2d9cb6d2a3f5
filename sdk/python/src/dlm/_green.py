"""Reaches the hub of gevent or eventlet from the background thread. The hubs are not thread-safe."""

import _socket
import collections
import contextlib
import importlib
import os
import sys
import threading
from collections.abc import Callable
from typing import Any

from . import _native


class _GeventHub:
    def __init__(self) -> None:
        gevent = importlib.import_module("gevent")
        self.new_event, self.spawn = importlib.import_module("gevent.event").Event, gevent.spawn
        self._hub = gevent.get_hub()

    def call_soon_threadsafe(self, callback: Callable[[], object]) -> None:
        self._hub.loop.run_callback_threadsafe(callback)


class _EventletHub:
    def __init__(self) -> None:
        self.new_event = importlib.import_module("eventlet.green.threading").Event
        self.spawn = importlib.import_module("eventlet").spawn_n
        self._callbacks: collections.deque[Callable[[], object]] = collections.deque()
        self._reader, self._writer = socket_pair()
        self.spawn(self._serve)

    def call_soon_threadsafe(self, callback: Callable[[], object]) -> None:
        self._callbacks.append(callback)
        with contextlib.suppress(BlockingIOError):
            self._writer.send(b"x")

    def _serve(self) -> None:
        hubs = importlib.import_module("eventlet.hubs")
        hubs.notify_opened(self._reader.fileno())
        pid = os.getpid()
        while True:
            hubs.trampoline(self._reader.fileno(), read=True)
            if pid != os.getpid():  # a forked child must not take its parent's wake-ups
                return
            with contextlib.suppress(BlockingIOError):
                self._reader.recv(4096)
            while self._callbacks:
                self._callbacks.popleft()()


Hub = _GeventHub | _EventletHub

_local = _native.thread_local()


def socket_pair() -> tuple[Any, Any]:
    """Returns two connected, non-blocking sockets that belong to no hub."""
    module: Any = importlib.import_module("socket") if sys.platform == "win32" else _socket
    reader, writer = module.socketpair()
    reader.setblocking(False)
    writer.setblocking(False)
    return reader, writer


def _library() -> str:
    if "greenlet" not in sys.modules:
        return ""
    return _native.patcher("socket") or _native.patcher("_thread")


def hub() -> Hub | None:
    """Returns the calling thread's hub, or None if the program is not patched."""
    if not (library := _library()):
        return None
    if getattr(_local, "pid", None) != os.getpid():
        _local.hub = _GeventHub() if library == "gevent" else _EventletHub()
        _local.pid = os.getpid()
    found: Hub = _local.hub
    return found


def in_hub() -> bool:
    """Reports whether the caller must not wait, because it runs in the hub, as signal handlers may."""
    if not (library := _library()):
        return False
    found = importlib.import_module("gevent" if library == "gevent" else "eventlet.hubs").get_hub()
    return current_thread() is getattr(found, "greenlet", found)


def current_thread() -> Any:
    """Returns the calling thread, or the calling greenlet if the program is patched."""
    return sys.modules["greenlet"].getcurrent() if _library() else threading.current_thread()
