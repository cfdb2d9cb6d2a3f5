"""Tells the users of a shared Lock object apart."""

import asyncio
import contextvars
import functools
import sys
import threading
import types
import weakref
from collections.abc import Callable
from typing import Any, cast

from . import _green


class Caller:
    """A thread, greenlet or task, in one context. A framework's worker thread is another for each job."""

    __slots__ = ("__weakref__", "origin", "runner", "task")

    def __init__(self, runner: Any, task: Any, origin: Caller | None) -> None:
        self.runner = weakref.ref(runner)  # what a wait suspends
        self.task = weakref.ref(task)  # the runner, unless a task uses the blocking API
        self.origin = origin  # the code that runs such a task's event loop, or has started the task

    def is_task(self) -> bool:
        return asyncio.isfuture(self.task())

    def is_running(self, runner: Any) -> bool:
        return self.runner() is runner and self.task() is _task_in(runner)

    def has_ended(self) -> bool:
        return _has_ended(self.runner())

    def task_has_ended(self) -> bool:
        return _has_ended(self.task())


def _has_ended(runner: Any) -> bool:
    if hasattr(runner, "is_alive"):
        return not runner.is_alive()
    return bool(runner.done() if hasattr(runner, "done") else getattr(runner, "dead", runner is None))


_current: contextvars.ContextVar[Caller | None] = contextvars.ContextVar("dlm", default=None)
_probe: contextvars.ContextVar[object] = contextvars.ContextVar("dlm probe")


def _inherited_except_by_thread() -> Caller | None:
    """Ignores a caller that is only there because this thread began with a copy of its starter's context.

    Such a thread works on its own, unlike a call of `to_thread`, which has a context for that one call.
    """
    known = _current.get()
    if known is None or known.runner() is _green.current_thread():
        return known
    first: contextvars.Context | None = getattr(threading.current_thread(), "_context", None)
    if first is None or first.get(_current) is not known:
        return known
    is_call_of_task = known.is_task() and not asyncio._get_running_loop() and not _is_current(first)
    return known if is_call_of_task and not _serves_other_loop(known.task()) else None


def _serves_other_loop(task: Any) -> bool:
    """Reports whether this thread is known to run `to_thread` for another event loop than the task's."""
    thread, loop = threading.current_thread(), task.get_loop()
    if not thread.name.startswith("asyncio_") or not hasattr(loop, "_default_executor"):
        return False
    # The executor lists a thread only after its start, but the thread's first argument refers to it.
    executor = next(iter(getattr(thread, "_args", ())), None)
    return isinstance(executor, weakref.ref) and executor() is not loop._default_executor


def _is_current(context: contextvars.Context) -> bool:
    with _probe.set(mark := object()):
        return context.get(_probe) is mark


# A task that another has started counts as that one, until it acquires or releases.
inherited: Callable[[], Caller | None] = (
    _inherited_except_by_thread if sys.flags.thread_inherit_context else _current.get
)


def _task_in(runner: Any) -> Any:
    loop = asyncio._get_running_loop()
    return (loop and asyncio.current_task(loop)) or runner


def identify(runner: Any) -> Caller:
    known, task = _current.get(), _task_in(runner)
    same_runner = known is not None and known.runner() is runner
    if known and same_runner and known.task() is task:
        return known
    caller = Caller(runner, task, (known.origin or known) if known and same_runner else None)
    _current.set(caller)
    return caller


class _EagerMethod(functools.partial[Any]):
    """`inspect` looks through a partial, and `mock` asks for the class, so both see a coroutine function."""

    eager: Callable[..., Any]

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        coroutine = self.eager(*args, **kwargs)
        coroutine.__qualname__ = self.func.__qualname__  # for "was never awaited"
        return coroutine


class _Eager:
    def __init__(self, function: Callable[..., Any], eager: Callable[..., Any]) -> None:
        self._function, self._method = function, _EagerMethod(function)
        self._method.eager = eager
        functools.update_wrapper(self._method, function)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __get__(self, instance: object, _: object = None) -> Callable[..., Any]:
        return self._function if instance is None else types.MethodType(self._method, instance)

    @property  # type: ignore[misc]
    def __class__(self) -> type:  # otherwise an autospec takes `self` for an argument
        return types.FunctionType


def begins_with[F: Callable[..., Any]](eager: Callable[..., Any]) -> Callable[[F], F]:
    """Makes a call of an `async def` method run `eager` instead, which returns the coroutine.

    `wait_for`, `shield` and `gather` run a coroutine in a new task. Only the call shows who is asking.
    """

    def decorate(function: F) -> F:
        return cast(F, _Eager(function, eager))

    return decorate
