"""The one thread per process in which all requests run.

Both the blocking and the asyncio API hand their work to its private event loop. So renewals go on
while the application's own loop is blocked, and the application cannot cancel a cleanup.
"""

import asyncio
import atexit
import concurrent.futures
import os
import selectors
import sys
import threading
from collections.abc import Coroutine
from typing import Any, TypeVar

T = TypeVar("T")

# How long a caller, or the exit of the process, waits for a release to reach the cluster.
RELEASE_WAIT = 5.0


class Background:
    def __init__(self) -> None:
        self._pid = os.getpid()
        self._cleanups: set[concurrent.futures.Future[None]] = set()
        if sys.platform == "win32":
            self.loop = asyncio.ProactorEventLoop()
        else:
            # A forked child would share an epoll set, and change it when it drops its copy of a socket.
            self.loop = asyncio.SelectorEventLoop(selectors.PollSelector())
        self.loop.set_debug(False)  # the debug mode is meant for the application's loop
        threading.Thread(target=self.loop.run_forever, name="dlm", daemon=True).start()

    def inherited(self) -> bool:
        """Reports whether this is a forked child's copy, which has no thread."""
        return self._pid != os.getpid()

    def submit(self, work: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Starts work from any thread. Keep the future: the loop has only a weak reference to the task."""
        return asyncio.run_coroutine_threadsafe(work, self.loop)

    def clean_up(self, work: Coroutine[Any, Any, None]) -> concurrent.futures.Future[None]:
        """Starts work that the process should finish before it exits."""
        future = self.submit(work)
        self._cleanups.add(future)
        future.add_done_callback(self._cleanups.discard)
        return future

    def cleanups(self) -> set[concurrent.futures.Future[None]]:
        return self._cleanups.copy()


_mutex = threading.Lock()
_all: list[Background] = []  # inherited ones stay, so that their suspended coroutines are not finalized


def current() -> Background:
    """Returns this process's thread, and starts it on first use."""
    with _mutex:
        if not _all or _all[-1].inherited():
            _all.append(Background())
        return _all[-1]


def _after_fork() -> None:
    global _mutex
    _mutex = threading.Lock()  # another thread may have held it
    for background in _all:
        background._pid = 0  # a later descendant could get the same process ID
        background.loop.set_exception_handler(lambda *_: None)  # its pending tasks are the parent's


@atexit.register
def _finish() -> None:
    if _all and not _all[-1].inherited():
        concurrent.futures.wait(_all[-1].cleanups(), RELEASE_WAIT)


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_after_fork)
