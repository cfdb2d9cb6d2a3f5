"""Tells the end of a `with` block which hold its beginning took, whichever threads run the two.

Python passes nothing from `__enter__` to `__exit__`. But a `with` statement or an ExitStack looks up
`__exit__` just before it calls `__enter__`, and keeps the result until the block ends. So each lookup
returns a function with a new Block, and the following `__enter__` puts its hold there.

A program that looks up `lock.__exit__` itself gets a plain method.
"""

import functools
import opcode
import sys
import weakref
from collections.abc import Callable
from types import FrameType, MethodType

from . import _native
from ._hold import Hold
from ._statement import Statement

_LOAD_SPECIAL = opcode.opmap.get("LOAD_SPECIAL")  # how a `with` statement looks up its two methods
_LOAD_SUPER_ATTR = opcode.opmap.get("LOAD_SUPER_ATTR")

_latest = _native.thread_local()


class Block:
    lock: object = None  # unknown after a lookup in the class itself
    hold: Hold | None = None
    task: int = 0  # the ID of the task that has looked up an asynchronous exit
    statement: weakref.ref[Statement] | None = None  # dies when a `with` statement is over, however it ends
    marker: object = None  # keeps `statement` alive for the coroutine that an asynchronous exit returns


class ExitMethod[R]:
    def __init__(self, function_for: Callable[[Block], Callable[..., R]]) -> None:
        self._function_for, self._plain = function_for, function_for(Block())

    def __get__(self, lock: object, _: object = None) -> Callable[..., R]:
        caller = sys._getframe().f_back
        instruction = caller and caller.f_code.co_code[caller.f_lasti]
        begins_block = instruction in (_LOAD_SPECIAL, _LOAD_SUPER_ATTR) or _is_stack(caller)
        if lock is not None and not begins_block:
            return MethodType(self._plain, lock)
        block = Block()
        method, _latest.block = self._function_for(block), weakref.ref(block)
        if lock is None:
            return method
        block.lock = lock
        # Not a real bound method: the interpreter may take that apart, and free it, before it calls it.
        method = functools.partial(method, lock)
        # An ExitStack makes the same lookup, but a program may drop it and keep the lock, as with `pop_all`.
        if instruction == _LOAD_SPECIAL:
            vars(method)["marker"] = marker = Statement()
            block.statement = weakref.ref(marker)
        return method


def _is_stack(caller: FrameType | None) -> bool:
    """An ExitStack has `inspect` look up the special methods."""
    return caller is not None and caller.f_globals.get("__name__") in ("contextlib", "inspect")


def take_block(lock: object) -> Block:
    """Returns the block that is being entered. If the program calls `__enter__` itself, no exit knows it."""
    latest, _latest.block = getattr(_latest, "block", None), None
    block: Block | None = latest and latest()
    if block is None or (block.lock is not None and block.lock is not lock):  # as after `ExitStack.push`
        return Block()
    return block
