"""The operating system's threads, locks and polling, also where gevent or eventlet has patched them."""

import asyncio
import importlib
import math
import selectors
import sys
from collections.abc import Callable, Mapping
from typing import Any

from . import _clock
from ._clock import TICK


def patcher(module: str) -> str:
    """Returns which library has replaced a module of the standard library: "gevent", "eventlet" or ""."""
    gevent, eventlet = sys.modules.get("gevent.monkey"), sys.modules.get("eventlet.patcher")
    if gevent and gevent.is_module_patched(module):
        return "gevent"
    if eventlet and eventlet.is_monkey_patched(module.lstrip("_")):
        return "eventlet"
    return ""


def _original(module: str, name: str) -> Any:
    match patcher(module):
        case "gevent":
            return sys.modules["gevent.monkey"].get_original(module, name)
        case "eventlet":
            return getattr(sys.modules["eventlet.patcher"].original(module), name)
    return getattr(importlib.import_module(module), name)


start_thread: Callable[[Callable[..., object], tuple[Any, ...]], int] = _original(
    "_thread", "start_new_thread"
)
allocate_lock: Callable[[], Any] = _original("_thread", "allocate_lock")
thread_local: Callable[[], Any] = _original("_thread", "_local")


if sys.platform == "win32":

    class Selector(selectors.SelectSelector):
        loop_has_work = False

        def __init__(self, before_poll: Callable[[], None]) -> None:
            super().__init__()
            self._before_poll = before_poll

        def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
            self.loop_has_work = False
            self._before_poll()
            return super().select(0 if self.loop_has_work else timeout and min(timeout, TICK))

else:
    _new_poll = _original("select", "poll")
    _POLLIN, _POLLOUT = 1, 4

    class Selector(selectors.BaseSelector):
        """Uses poll, because a forked child would share an epoll set, and change it.

        Every system call gives up the GIL, and busy threads then keep it for milliseconds each. So the
        selector makes none while the loop has callbacks to run, up to a few times in a row.

        It runs the handler of a readable socket itself, and returns only once the loop has something to
        do. A request that is answered in time then costs no turn of the loop.
        """

        _MOST_SKIPS = 8
        loop_has_work = False  # whether it has got a callback or a timer during `select`

        def __init__(self, before_poll: Callable[[], None]) -> None:
            self._poll, self._skips, self._before_poll = _new_poll(), 0, before_poll
            self._keys: dict[Any, selectors.SelectorKey] = {}

        def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
            reads, writes = events & selectors.EVENT_READ, events & selectors.EVENT_WRITE
            self._poll.register(fileobj, (reads and _POLLIN) | (writes and _POLLOUT))
            key = self._keys[fileobj] = selectors.SelectorKey(fileobj, fileobj, events, data)
            return key

        def unregister(self, fileobj: Any) -> selectors.SelectorKey:
            self._poll.unregister(fileobj)
            return self._keys.pop(fileobj)

        def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
            if timeout == 0 and self._skips < self._MOST_SKIPS:
                self._skips += 1
                return []
            self._skips, self.loop_has_work = 0, False
            end = math.inf if timeout is None else _clock.now() + min(timeout, TICK)
            ready: list[tuple[selectors.SelectorKey, int]] = []
            while True:
                self._before_poll()
                left = 0 if self.loop_has_work else max(0, end - _clock.now())
                for fd, happened in self._poll.poll(None if left == math.inf else 1000 * left):
                    key = self._keys.get(fd)
                    if key is None:  # an earlier handler has closed it
                        continue
                    if happened == _POLLIN and key.events == selectors.EVENT_READ:
                        key.data[0]._run()  # the loop's handle for the reader
                        continue
                    # An error counts as both, so that the transport sees it.
                    reads = selectors.EVENT_READ if happened & ~_POLLOUT else 0
                    writes = selectors.EVENT_WRITE if happened & ~_POLLIN else 0
                    ready.append((key, (reads | writes) & key.events))
                if ready or self.loop_has_work or not left:
                    return ready

        def get_map(self) -> Mapping[Any, selectors.SelectorKey]:
            return self._keys


class Loop(asyncio.SelectorEventLoop):
    """Tells its selector of new work, which handlers can add while the loop thinks that it sleeps."""

    def __init__(self, selector: Selector) -> None:
        self._own_selector = selector
        super().__init__(selector)

    def call_soon(self, *args: Any, **kwargs: Any) -> asyncio.Handle:  # type: ignore[override]
        self._own_selector.loop_has_work = True
        return super().call_soon(*args, **kwargs)

    def call_at(self, *args: Any, **kwargs: Any) -> asyncio.TimerHandle:  # type: ignore[override]
        self._own_selector.loop_has_work = True
        return super().call_at(*args, **kwargs)
