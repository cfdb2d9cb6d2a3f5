"""Cancels an `async with` block that outlasts its lock, as `asyncio.timeout` does at its deadline."""

import asyncio
import functools
import weakref
from typing import Any

from ._background import Background

# A block that waits for `lost` must wake up first, or it would not stop the tasks that it has started.
# That takes a turn of the event loop for each task between the two.
_HEAD_START = 10


class CancelScope:
    """One block of the current task. It does not keep a dropped task alive."""

    __slots__ = ("_cancelled", "_closed", "_earlier", "_task")

    def __init__(self, task: asyncio.Task[Any]) -> None:
        self._task = weakref.ref(task)
        self._earlier = task.cancelling()  # requests that the block does not have to pass on
        self._cancelled = self._closed = False

    def is_current(self) -> bool:
        return self._task() is current_task()

    def cancel_soon(self, background: Background) -> None:
        """Only the background thread calls it."""
        if task := self._task():
            background.wake(task.get_loop(), functools.partial(self._cancel_after, _HEAD_START))

    def _cancel_after(self, turns: int) -> None:
        task = self._task()
        if task is None or self._closed or self._cancelled:
            return
        if turns:
            task.get_loop().call_soon(self._cancel_after, turns - 1)
        else:
            self._cancelled = task.cancel("the lock of an `async with` block was lost")

    def dismiss(self) -> None:
        """Prevents a cancellation from now on. Any thread may call it."""
        self._closed = True

    def close(self) -> bool:
        """Ends the block, and reports whether the scope has cancelled the current task, and nobody else."""
        self._closed, cancelled, self._cancelled = True, self._cancelled, False
        task = current_task() if cancelled else None
        return task is not None and task is self._task() and task.uncancel() <= self._earlier


def current_task() -> asyncio.Task[Any] | None:
    """Unlike asyncio's, it works without an event loop, as when the garbage collector closes a coroutine."""
    loop = asyncio._get_running_loop()
    return asyncio.current_task(loop) if loop else None
