"""Hands a result from the background thread to a thread, a greenlet or a task."""

import asyncio
import functools
import math
import sys
from collections.abc import Callable, Coroutine
from typing import Any, cast

from . import _background, _clock, _green, _native
from ._errors import Error, Unavailable

# On Windows, Ctrl-C cannot end a wait. A hub without a timer would report a deadlock.
_LONGEST_SLEEP = 1.0 if sys.platform == "win32" else 3600.0


class Promise[T]:
    """Unlike a future, it has no mutex, so a waiter that is interrupted anywhere does no harm."""

    __slots__ = ("_error", "_value", "_wakes", "done")

    def __init__(self) -> None:
        self.done = False
        self._value: T | None = None
        self._error: BaseException | None = None
        self._wakes: list[Callable[[], object]] = []

    def settle(self, value: T | None = None, error: BaseException | None = None) -> None:
        """Only the background thread calls it, and only the first call counts."""
        if self.done:
            return
        self._value, self._error, self.done = value, error, True
        for wake in self._wakes:
            wake()
        self._wakes.clear()

    def then(self, action: Callable[[], object]) -> None:
        """Has the background thread act once the promise is settled. Only that thread calls it."""
        if self.done:
            action()
        else:
            self._wakes.append(action)

    def error(self) -> BaseException | None:
        return self._error

    def result(self) -> T:
        if self._error:
            raise self._error
        return cast(T, self._value)

    def wait(self, timeout: float = math.inf) -> Promise[T]:
        """Blocks the calling thread or greenlet until the promise is settled or the time has passed."""
        if self.done:
            return self
        if sys.is_finalizing():  # the interpreter has stopped the background thread
            if timeout == math.inf:
                raise Error("the interpreter is shutting down", "closed")
            return self
        sleep: Callable[[float], object]
        background = _background.current()
        if asyncio._get_running_loop() is background.loop:  # the garbage collector runs a finalizer there
            if timeout == math.inf:
                raise Unavailable(
                    "a finalizer cannot wait for the result; the call may take effect", "unavailable"
                )
            return self
        if hub := _green.hub():
            event = hub.new_event()
            background.warnings.hub = background.warnings.hub or hub
            wake, sleep = functools.partial(background.wake, hub, event.set), event.wait
        else:
            lock = _native.allocate_lock()
            lock.acquire()
            wake = functools.partial(background.wake, None, lock.release)
            sleep = functools.partial(lock.acquire, True)
        self._wakes.append(wake)
        end = _clock.now() + timeout
        while not self.done and (left := end - _clock.now()) > 0:
            sleep(min(left, _LONGEST_SLEEP))
        return self

    async def wait_async(
        self, timeout: float = math.inf, woken: asyncio.Future[None] | None = None
    ) -> Promise[T]:
        """Like `wait`, for a task. A cancellation ends only the wait, and shows at once in `woken`."""
        if sys.is_finalizing():
            return self.wait(timeout)
        loop = asyncio.get_running_loop()
        woken = woken or loop.create_future()
        wake = functools.partial(resolve, woken)
        self._wakes.append(functools.partial(_background.current().wake, loop, wake))
        if self.done:
            return self
        timer = loop.call_later(timeout, wake) if timeout < math.inf else None
        try:
            await woken
        finally:
            if timer:
                timer.cancel()
        return self


def fulfil[T](
    result: Promise[T], work: Coroutine[Any, Any, T], interrupted: Callable[[], Exception]
) -> asyncio.Task[Any]:
    """Settles a promise with the outcome of a new task, which can be cancelled."""

    def settle(task: asyncio.Task[T]) -> None:
        error = interrupted() if task.cancelled() else task.exception()
        result.settle(None if error else task.result(), error)

    task = _background.current().spawn(work)
    task.add_done_callback(settle)
    return task


def resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)
