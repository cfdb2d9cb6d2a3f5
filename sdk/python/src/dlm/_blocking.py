"""The API for threads, and for the greenlets of gevent and eventlet."""

import functools
import inspect
import math
import sys
import threading
import types
import weakref
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any, TypeVar, cast

from . import _background, _clock, _green, _native
from ._base import BaseClient, BaseLock, Election, raise_loss
from ._errors import NotAcquired
from ._hold import RELEASE_WAIT, Request
from ._observer import Leader
from ._promise import Promise

F = TypeVar("F", bound=Callable[..., Any])


class _Lost(threading.Event):
    """Reads the clock, and sleeps no longer than the lease, so that it depends on no other thread."""

    def __init__(self, lock: BaseLock) -> None:  # it uses nothing of the base class, whose mutex is dear
        self._owner, self._flag = lock, False

    def is_set(self) -> bool:
        return self._flag or self._owner._until_loss() == -math.inf

    def set(self) -> None:
        self._flag = True
        for sleeper in self._owner._sleepers.copy():
            _background.current().post(sleeper.settle)

    def clear(self) -> None:
        self._flag = False

    def wait(self, timeout: float | None = None) -> bool:
        end = math.inf if timeout is None else _clock.now() + timeout
        while True:
            sleeper: Promise[None] = Promise()
            try:
                self._owner._sleepers.add(sleeper)
                if self.is_set() or _clock.now() >= end:
                    return self.is_set()
                sleeper.wait(min(end, self._owner._until_loss()) - _clock.now())
            finally:
                self._owner._sleepers.discard(sleeper)


_statement = _native.thread_local()


class _ExitMethod:
    """Lets `__enter__` find out when its `with` statement is over.

    An exception from a signal handler can strike before the first instruction of `__exit__`, and the lock
    would then be renewed for good. But the statement looks up `__exit__` just before it calls `__enter__`,
    and keeps the result for exactly as long as it runs.
    """

    def __init__(self, function: Callable[..., None]) -> None:
        self._function = function

    def __get__(self, lock: object, _: object = None) -> Callable[..., None]:
        if lock is None:
            return self._function
        # Not a real bound method: the interpreter may take that apart, and free it, before it calls it.
        method, frame = functools.partial(self._function, lock), sys._getframe(1)
        _statement.last = (id(frame), frame.f_lasti, weakref.ref(method))
        return method

    @staticmethod
    def of_statement(lock: object, frame: types.FrameType) -> object | None:
        """Returns that result if a `with` statement in the frame is entering the lock."""
        frame_id, instruction, reference = getattr(_statement, "last", (0, 0, None))
        if not reference or frame_id != id(frame) or not 0 <= frame.f_lasti - instruction <= _SETUP_BYTES:
            return None
        method = reference()
        return method if method and method.args[0] is lock else None


_SETUP_BYTES = 8 if sys.version_info >= (3, 14) else 0  # earlier versions need one instruction for both


class Lock(BaseLock):
    """A lock, as a context manager or a decorator. Get it from Client.lock, Client.semaphore or Client.lead.

    Threads can share one, as they share the locks and semaphores of `threading`.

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
            self._acquire(self._wait_of(blocking, timeout), scoped=False)
        except NotAcquired:
            return False
        return True

    def release(self) -> None:
        """Releases the lock. Raises LockLost if it had been lost before."""
        self._release(leaves_block=False, raises=True)

    def append(self, file: str, data: bytes | str) -> int:
        """Appends to a file on the server, exactly once, and returns the offset of the data.

        The server refuses if the lock is lost. After LockLost or Unavailable, the data may be there.
        """
        return self._append(file, data).wait().result()

    def __enter__(self) -> "Lock":
        self._acquire(self._wait, scoped=True, statement=_ExitMethod.of_statement(self, sys._getframe(1)))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._release(leaves_block=True, raises=kind is None)

    if not TYPE_CHECKING:
        __exit__ = _ExitMethod(__exit__)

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

    def _caller(self) -> Any:
        return _green.current_thread()

    def _acquire(self, wait: float, scoped: bool, statement: object = None) -> None:
        hold = self._new_hold(wait, scoped)
        if statement:
            hold.guard = weakref.ref(statement, lambda _: self._end(hold))
            del statement  # a traceback must not keep it alive
        try:
            self.lost.clear()
            self._begin(hold)
            hold.granted.wait().result()
        except BaseException:
            self._give_up(hold)
            raise

    def _release(self, leaves_block: bool, raises: bool) -> None:
        hold = self._releasable(leaves_block)
        self._end(hold)
        hold.released.wait(RELEASE_WAIT)
        if raises:
            raise_loss(hold)


class Client(BaseClient[Lock]):
    """A client for a dlm cluster. Any number of threads can share it, and it survives a fork."""

    def observe(self, name: str, *, within: float | None = 15) -> Generator[Leader | None, None, None]:
        """Yields the leader of an election, or None if there is none, and then each change.

        A slow reader may skip states. Raises Unavailable if the state could not be confirmed for
        `within` seconds.
        """
        election = Election(self, name, within)
        try:
            while True:
                yield election.advance().wait().result()
        finally:
            election.close()

    def close(self) -> None:
        """Ends all waits, and reports each lock as lost. It stays taken until its user releases it.

        Waits up to 5 s for the `with` blocks of other threads to end. A signal handler may call it.
        """
        self._close(_green.current_thread()).wait(0 if _green.in_hub() else RELEASE_WAIT)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _new_lock(self, request: Request, wait: float) -> Lock:
        return Lock(self, request, wait)
