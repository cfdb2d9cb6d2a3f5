"""The API for asyncio. It has the same methods and errors as the blocking API."""

import asyncio
import concurrent.futures
import contextlib
from collections.abc import AsyncGenerator, Iterable
from typing import Literal

from ._background import RELEASE_WAIT
from ._base import BaseClient, BaseLock
from ._errors import NotAcquired
from ._hold import Request
from ._observer import Leader

__all__ = ["Client", "Lock"]


async def _wait_for_cleanup(futures: Iterable[concurrent.futures.Future[None]]) -> None:
    for future in futures:  # unlike a plain await, asyncio.wait does not pass on a cancellation
        await asyncio.wait([asyncio.wrap_future(future)], timeout=RELEASE_WAIT)


class _Lost(asyncio.Event):
    """Reads the clock, because the loop that sets the event may be late."""

    def __init__(self, lock: BaseLock) -> None:
        super().__init__()
        self._owner = lock

    def is_set(self) -> bool:
        return self._owner._loss() is not None

    async def wait(self) -> Literal[True]:
        while not self.is_set():
            self.clear()  # an earlier hold may have set it
            await super().wait()
        return True


class Lock(BaseLock):
    """A lock for one task at a time. Get it from Client.lock, Client.semaphore or Client.lead.

    Attributes:
        lost: An event that is set when the lock is lost. A release does not set it.
    """

    def __init__(self, client: "Client", request: Request, wait: float) -> None:
        super().__init__(client, request, wait)
        self.lost: asyncio.Event = _Lost(self)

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
        await self._release(raises=True)

    async def append(self, file: str, data: bytes | str) -> int:
        """Appends to a file on the server, exactly once, and returns the offset of the data.

        The server refuses if the lock is lost. After LockLost, Unavailable or a cancellation, the data
        may be there.
        """
        return await asyncio.wrap_future(self._append(file, data))

    async def __aenter__(self) -> "Lock":
        await self._acquire(self._wait)
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._release(raises=kind is None)

    async def _acquire(self, wait: float) -> None:
        loop = asyncio.get_running_loop()

        def on_loss() -> None:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(self.lost.set)

        hold = self._begin(on_loss)
        try:
            await asyncio.wrap_future(hold.cluster.background.submit(hold.acquire(wait)))
        except BaseException:
            self._end()
            raise

    async def _release(self, raises: bool) -> None:
        release, loss = self._end()
        await _wait_for_cleanup([release] if release else [])
        if loss and raises:
            raise loss


class Client(BaseClient[Lock]):
    """A client for a dlm cluster. It is not bound to one event loop, and it survives a fork."""

    async def observe(self, name: str, *, within: float | None = 15) -> AsyncGenerator[Leader | None, None]:
        """Yields the leader of an election, or None if there is none, and then each change.

        A slow reader may skip states. Raises Unavailable if the state could not be confirmed for
        `within` seconds.
        """
        observer = self._new_observer(name, within)
        try:
            while True:
                yield await asyncio.wrap_future(observer.advance())
        finally:
            observer.close()

    async def close(self) -> None:
        """Ends all waits, and reports each lock as lost. It stays taken until its user releases it."""
        await _wait_for_cleanup(self._close())

    async def __aenter__(self) -> "Client":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _new_lock(self, request: Request, wait: float) -> Lock:
        return Lock(self, request, wait)
