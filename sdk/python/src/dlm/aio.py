"""The API for asyncio. It has the same methods and errors as the blocking API."""

import asyncio
import contextlib
import functools
import inspect
import math
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Any, Literal, TypeVar, cast

from . import _clock, _green
from ._base import BaseClient
from ._block import Block, ExitMethod, take_block
from ._errors import NotAcquired
from ._hold import RELEASE_WAIT, Hold
from ._lock import BaseLock, raise_loss
from ._observer import Leader
from ._promise import Promise
from ._request import Request

__all__ = ["Client", "Lock"]

F = TypeVar("F", bound=Callable[..., Coroutine[Any, Any, Any]])


def _current_task() -> Any:
    try:
        return asyncio.current_task() or _green.current_thread()
    except RuntimeError:  # a thread without a loop, as in asyncio.to_thread
        return _green.current_thread()


class _Lost(asyncio.Event):
    """Reads the clock, and sleeps no longer than the lease, so that it depends on no other thread."""

    def __init__(self, lock: BaseLock) -> None:
        super().__init__()
        self._owner = lock

    def is_set(self) -> bool:
        return self._owner._until_loss() == -math.inf

    async def wait(self) -> Literal[True]:
        while True:
            sleeper: Promise[None] = Promise()
            try:
                self._owner._users.sleepers.add(sleeper)
                until = self._owner._until_loss()
                if until == -math.inf:
                    return True
                await sleeper.wait_async(until - _clock.now())
            finally:
                self._owner._users.sleepers.discard(sleeper)


def _exit_for(block: Block) -> Callable[..., Coroutine[Any, Any, None]]:
    async def __aexit__(self: "Lock", kind: "type[BaseException] | None", *_: object) -> None:
        await self._release(block, raises=kind is None)

    return __aexit__


_plain_exit = _exit_for(Block())


class Lock(BaseLock):
    """A lock, as a context manager or a decorator. Get it from Client.lock, Client.semaphore or Client.lead.

    Tasks can share one, as they share the locks and semaphores of `asyncio`.
    """

    def __init__(self, client: "Client", request: Request, wait: float) -> None:
        super().__init__(client, request, wait)
        self.__aexit__ = _plain_exit.__get__(self)

    @functools.cached_property
    def lost(self) -> asyncio.Event:
        """An event that is set when the lock is lost. A release does not set it."""
        return _Lost(self)

    async def acquire(self, blocking: bool = True, timeout: float | None = -1) -> bool:
        """Acquires the lock, and returns False if others had it for all of the timeout.

        Without a timeout, the lock's `wait` applies. A cancelled acquire leaves no lock behind.
        """
        try:
            await self._acquire(self._wait_of(blocking, timeout))
        except NotAcquired:
            return False
        return True

    async def release(self) -> None:
        """Releases the lock, even if the task is cancelled. Raises LockLost if it had been lost before."""
        await self._release(None, raises=True)

    async def append(self, file: str, data: bytes | str) -> int:
        """Appends to a file on the server, exactly once, and returns the offset of the data.

        The server refuses if the lock is lost. After LockLost, Unavailable or a cancellation, the data
        may be there.
        """
        return (await self._append(file, data).wait_async()).result()

    async def __aenter__(self) -> "Lock":
        return self._copy_for(await self._acquire(self._wait, take_block()))

    __aexit__ = ExitMethod(_exit_for)

    def __call__(self, function: F) -> F:
        """Decorates an `async def` function, so that each call holds the lock."""
        if not inspect.iscoroutinefunction(function):
            raise TypeError(f"{function!r} is not a coroutine function: use `async with` inside it")

        @functools.wraps(function)
        async def call(*args: Any, **kwargs: Any) -> Any:
            async with self:
                return await function(*args, **kwargs)

        return cast(F, call)

    async def _acquire(self, wait: float, block: Block | None = None) -> Hold:
        hold = self._new_hold(wait, block)
        try:
            self._begin(hold)
            (await hold.granted.wait_async()).result()
        except BaseException:
            self._give_up(hold)
            raise
        return hold

    async def _release(self, block: Block | None, raises: bool) -> None:
        hold = self._end_one(block)
        if not hold.request.release_in_background:
            await hold.released.wait_async(RELEASE_WAIT)
        if raises:
            raise_loss(hold)


class Client(BaseClient[Lock]):
    """A client for a dlm cluster. It is not bound to one event loop, and it survives a fork."""

    _new_lock, _runner = Lock, staticmethod(_current_task)

    async def observe(self, name: str, *, within: float | None = 15) -> AsyncGenerator[Leader | None, None]:
        """Yields the leader of an election, or None if there is none, and then each change.

        A slow reader may skip states. Raises Unavailable if the state could not be confirmed for
        `within` seconds.
        """
        with contextlib.closing(self._leaders(name, within)) as leaders:
            for leader in leaders:
                yield (await leader.wait_async()).result()

    async def close(self) -> None:
        """Ends all waits, and reports each lock as lost. It stays taken until its user releases it.

        Waits up to 5 s for the `async with` blocks of other tasks to end.
        """
        await self._close().wait_async(RELEASE_WAIT)

    async def __aenter__(self) -> "Client":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
