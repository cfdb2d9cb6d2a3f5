"""The API for threads."""

import concurrent.futures
import threading
from collections.abc import Generator
from typing import TypeVar

from ._background import RELEASE_WAIT
from ._base import BaseClient, BaseLock
from ._errors import NotAcquired
from ._hold import Request
from ._observer import Leader

T = TypeVar("T")


def _result(future: concurrent.futures.Future[T]) -> T:
    try:
        while not concurrent.futures.wait([future], 1).done:  # on Windows, Ctrl-C cannot end a wait
            pass
        return future.result()
    finally:
        future.cancel()


class _Lost(threading.Event):
    """Reads the clock, because the thread that sets the event may be late."""

    def __init__(self, lock: BaseLock) -> None:
        super().__init__()
        self._owner = lock

    def is_set(self) -> bool:
        return self._owner._loss() is not None

    def wait(self, timeout: float | None = None) -> bool:
        return self.is_set() or super().wait(timeout) or self.is_set()


class Lock(BaseLock):
    """A lock for one thread at a time. Get it from Client.lock, Client.semaphore or Client.lead.

    Attributes:
        lost: An event that is set when the lock is lost. A release does not set it.
    """

    def __init__(self, client: "Client", request: Request, wait: float) -> None:
        super().__init__(client, request, wait)
        self.lost: threading.Event = _Lost(self)

    def acquire(self, blocking: bool = True, timeout: float | None = -1) -> bool:
        """Acquires the lock, and returns False if others had it for all of the timeout.

        Without a timeout, the lock's `wait` applies.
        """
        try:
            self._acquire(self._wait_of(blocking, timeout))
        except NotAcquired:
            return False
        return True

    def release(self) -> None:
        """Releases the lock. Raises LockLost if it had been lost before."""
        self._release(raises=True)

    def append(self, file: str, data: bytes | str) -> int:
        """Appends to a file on the server, exactly once, and returns the offset of the data.

        The server refuses if the lock is lost. After LockLost or Unavailable, the data may be there.
        """
        return _result(self._append(file, data))

    def __enter__(self) -> "Lock":
        self._acquire(self._wait)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._release(raises=kind is None)

    def _acquire(self, wait: float) -> None:
        def on_loss() -> None:
            if self._loss():  # otherwise it concerns an earlier hold
                self.lost.set()

        hold = self._begin(on_loss)
        try:
            self.lost.clear()
            _result(hold.cluster.background.submit(hold.acquire(wait)))
        except BaseException:
            self._end()
            raise

    def _release(self, raises: bool) -> None:
        release, loss = self._end()
        if release:
            concurrent.futures.wait([release], RELEASE_WAIT)
        if loss and raises:
            raise loss


class Client(BaseClient[Lock]):
    """A client for a dlm cluster. Any number of threads can share it, and it survives a fork."""

    def observe(self, name: str, *, within: float | None = 15) -> Generator[Leader | None, None, None]:
        """Yields the leader of an election, or None if there is none, and then each change.

        A slow reader may skip states. Raises Unavailable if the state could not be confirmed for
        `within` seconds.
        """
        observer = self._new_observer(name, within)
        try:
            while True:
                yield _result(observer.advance())
        finally:
            observer.close()

    def close(self) -> None:
        """Ends all waits, and reports each lock as lost. It stays taken until its user releases it."""
        concurrent.futures.wait(self._close(), RELEASE_WAIT)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _new_lock(self, request: Request, wait: float) -> Lock:
        return Lock(self, request, wait)
