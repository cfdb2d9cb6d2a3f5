"""The API for threads, and for the greenlets of gevent and eventlet."""

import contextlib
import functools
import inspect
import math
import threading
import weakref
from collections.abc import Callable, Generator
from typing import Any, TypeVar, cast

from . import _background, _clock, _green
from ._base import BaseClient
from ._block import Block, ExitMethod, take_block
from ._errors import NotAcquired
from ._hold import RELEASE_WAIT, Hold
from ._lock import BaseLock, raise_loss
from ._observer import Leader
from ._promise import Promise
from ._request import Request

F = TypeVar("F", bound=Callable[..., Any])


class _Lost(threading.Event):
    """Reads the clock, and sleeps no longer than the lease, so that it depends on no other thread."""

    def __init__(self, lock: BaseLock) -> None:  # it uses nothing of the base class, whose mutex is dear
        self._owner = lock

    def is_set(self) -> bool:
        return self._owner._users.woken or self._owner._until_loss() == -math.inf

    def set(self) -> None:
        self._owner._users.woken = True
        for sleeper in self._owner._users.sleepers.copy():
            _background.current().post(sleeper.settle)

    def clear(self) -> None:
        self._owner._users.woken = False

    def wait(self, timeout: float | None = None) -> bool:
        end = math.inf if timeout is None else _clock.now() + timeout
        while True:
            sleeper: Promise[None] = Promise()
            try:
                self._owner._users.sleepers.add(sleeper)
                if self.is_set() or _clock.now() >= end:
                    return self.is_set()
                sleeper.wait(min(end, self._owner._until_loss()) - _clock.now())
            finally:
                self._owner._users.sleepers.discard(sleeper)


def _exit_for(block: Block) -> Callable[..., None]:
    def __exit__(self: "Lock", kind: "type[BaseException] | None", *_: object) -> None:
        self._release(block, raises=kind is None)

    return __exit__


_plain_exit = _exit_for(Block())


class Lock(BaseLock):
    """A lock, as a context manager or a decorator. Get it from Client.lock, Client.semaphore or Client.lead.

    Threads can share one, as they share the locks and semaphores of `threading`.
    """

    def __init__(self, client: "Client", request: Request, wait: float) -> None:
        super().__init__(client, request, wait)
        self.__exit__ = _plain_exit.__get__(self)

    @functools.cached_property
    def lost(self) -> threading.Event:
        """An event that is set when the lock is lost. A release does not set it."""
        return _Lost(self)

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
        self._release(None, raises=True)

    def append(self, file: str, data: bytes | str) -> int:
        """Appends to a file on the server, exactly once, and returns the offset of the data.

        The server refuses if the lock is lost. After LockLost or Unavailable, the data may be there.
        """
        return self._append(file, data).wait().result()

    def __enter__(self) -> "Lock":
        return self._copy_for(self._acquire(self._wait, take_block()))

    __exit__ = ExitMethod(_exit_for)

    def __call__(self, function: F) -> F:
        """Decorates a function, so that each call holds the lock. A generator holds it until it ends."""
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{function.__name__} is asynchronous: use a lock of dlm.aio.Client")

        def call(*args: Any, **kwargs: Any) -> Any:
            with self:
                result = function(*args, **kwargs)
                if inspect.iscoroutine(result):  # it would run after the release
                    result.close()
                    raise TypeError(f"{function!r} returned a coroutine: use a lock of dlm.aio.Client")
                return result

        def generate(*args: Any, **kwargs: Any) -> Any:
            with self:
                return (yield from function(*args, **kwargs))

        return cast(F, functools.wraps(function)(generate if inspect.isgeneratorfunction(function) else call))

    def _acquire(self, wait: float, block: Block | None = None) -> Hold:
        hold = self._new_hold(wait, block)
        if block and block.statement:
            # An exception from a signal handler can strike before the first instruction of `__exit__`.
            hold.guard = weakref.ref(block.statement(), lambda _: self._end(hold))
        try:
            self._begin(hold)
            hold.granted.wait().result()
        except BaseException:
            self._give_up(hold)
            raise
        return hold

    def _release(self, block: Block | None, raises: bool) -> None:
        hold = self._end_one(block)
        if not hold.request.release_in_background:
            hold.released.wait(RELEASE_WAIT)
        if raises:
            raise_loss(hold)


class Client(BaseClient[Lock]):
    """A client for a dlm cluster. Any number of threads can share it, and it survives a fork."""

    _new_lock, _runner = Lock, staticmethod(_green.current_thread)

    def observe(self, name: str, *, within: float | None = 15) -> Generator[Leader | None, None, None]:
        """Yields the leader of an election, or None if there is none, and then each change.

        A slow reader may skip states. Raises Unavailable if the state could not be confirmed for
        `within` seconds.
        """
        with contextlib.closing(self._leaders(name, within)) as leaders:
            for leader in leaders:
                yield leader.wait().result()

    def close(self) -> None:
        """Ends all waits, and reports each lock as lost. It stays taken until its user releases it.

        Waits up to 5 s for the `with` blocks of other threads to end. A signal handler may call it.
        """
        self._close().wait(0 if _green.in_hub() else RELEASE_WAIT)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
