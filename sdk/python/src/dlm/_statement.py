"""Notices that a `with` statement is over, even if its exit method has not run to the end.

A weak reference alone would tell too early. The garbage collector clears it before it closes a generator,
whose cleanup then still runs inside the block. An asynchronous generator is even closed later, in a task.
So the finalizer of the statement only gives it a new object, of which the running collection knows nothing.
That one dies when the statement is really freed.
"""

import functools
import operator
import weakref
from collections.abc import Callable

# A call of it runs no Python code, in which a KeyboardInterrupt would be lost.
_NOTHING: Callable[[], object] = type(None)


class Statement:
    """The statement's exit method owns it."""

    finalize: Callable[[], object] = _NOTHING
    __del__ = property(operator.attrgetter("finalize"))


class _Witness:
    pass


class Guard:
    """Calls a function once a statement has been freed, unless it is dismissed."""

    __slots__ = ("_action", "_statement", "_witness")

    def __init__(self, statement: Statement, action: Callable[[], object]) -> None:
        self._action: Callable[[], object] = action
        self._statement = weakref.ref(statement)
        statement.finalize = functools.partial(self._await_freeing, [])

    def _await_freeing(self, possessions: list[_Witness]) -> None:
        possessions.append(_Witness())
        self._witness = weakref.ref(possessions[0], lambda _: self._action())

    def dismiss(self) -> None:
        self._action = _NOTHING
        if statement := self._statement():
            statement.finalize = _NOTHING
