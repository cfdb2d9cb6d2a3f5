"""What the Lock objects of both APIs have in common: everything that does not wait."""

import contextvars
import math
from typing import Any, TypeVar

from ._base import BaseClient
from ._block import Block
from ._errors import InvalidArgument, LimitExceeded, LockLost, NotAcquired, ServerTooOld
from ._hold import MOST_SLOTS, Caller, Hold
from ._promise import Promise
from ._request import Request, check_name, seconds

L = TypeVar("L", bound="BaseLock")

_caller: contextvars.ContextVar[Caller | None] = contextvars.ContextVar("dlm", default=None)


class _Users:
    """What a Lock shares with the objects that its blocks yield. No mutex guards it; see `_background`."""

    def __init__(self) -> None:
        self.holds: dict[Hold, bool] = {}  # in the order of asking
        self.latest: Hold | None = None
        self.sleepers: set[Promise[None]] = set()
        self.woken = False  # whether the program has set `lost` itself

    def granted(self) -> list[Hold]:
        return [hold for hold in self.holds.copy() if hold.token and not hold.ended]


class BaseLock:
    """A block yields a copy that stands for its one hold. The original stands for those of all its users."""

    def __init__(self, client: BaseClient[Any], request: Request, wait: float) -> None:
        self.name = request.name
        self._client, self._request, self._wait = client, request, wait
        self._users = _Users()
        self._hold: Hold | None = None

    def _copy_for(self: L, hold: Hold) -> L:
        copy = type(self)(self._client, self._request, self._wait)
        copy._users, copy._hold = self._users, hold
        return copy

    @property
    def token(self) -> int:
        """The fencing token of the latest grant. Pass it to the resources that the lock protects."""
        return self._granted().token

    @property
    def slots(self) -> tuple[int, ...]:
        """The numbers below `permits` that the latest grant of a semaphore has, one for each permit.

        No other holder has the same number. Raises ServerTooOld if the cluster assigns none, and
        LimitExceeded for a weight above 1,024. Other locks have no slots.
        """
        hold, weight = self._granted(), self._request.fields.get("weight", 0)
        if weight > MOST_SLOTS:
            raise LimitExceeded(f"slots are listed for a weight of up to {MOST_SLOTS}, not {weight}", "limit")
        if weight and not hold.slots:
            message = f"the cluster is too old to assign slots of {self.name!r}; upgrade all members"
            raise ServerTooOld(message, "server_too_old")
        return hold.slots

    def held(self) -> bool:
        """Reports whether the lock is certainly held right now. It makes no request."""
        hold = self._weakest()
        return hold is not None and hold.held()

    def locked(self) -> bool:
        """Reports whether any user of this object has acquired it and not released it, as in `threading`."""
        return bool(self._users.granted())

    def check(self) -> None:
        """Raises LockLost, with the cause, unless the lock is certainly held right now."""
        self._checked()

    def _meant(self) -> list[Hold]:
        """Returns the holds that a question can be about: the caller's own, or else all granted ones."""
        if self._hold:
            return [self._hold]
        granted, caller = self._users.granted(), _caller.get()
        if own := [hold for hold in granted if hold.caller is caller]:
            return own[-1:]
        if caller and caller.refused is self._request:
            return []
        return granted or list(filter(None, [self._users.latest]))

    def _identify(self) -> Caller:
        """A task that another has started counts as that one, until it acquires or releases."""
        caller, runner = _caller.get(), self._client._runner()
        if caller is None or caller.runner() is not runner:
            caller = Caller(runner)
            _caller.set(caller)
        return caller

    def _granted(self) -> Hold:
        holds = self._meant()
        if len(holds) > 1:
            raise RuntimeError(f"{self.name!r} has {len(holds)} holds: ask the object that `with` yields")
        if not holds or not holds[0].token:
            raise RuntimeError(f"the lock {self.name!r} is not acquired")
        return holds[0]

    def _weakest(self) -> Hold | None:
        return min(self._meant(), key=lambda hold: -math.inf if hold.loss() else hold.until(), default=None)

    def _checked(self) -> Hold:
        hold = self._weakest()
        if hold is None or not hold.held():
            raise_loss(hold)
            raise LockLost(f"the lock {self.name!r} is not acquired", "not_held")
        return hold

    def _until_loss(self) -> float:
        """Returns the moment of the loss if no renewal comes, or -inf if the lock has been lost."""
        hold = self._weakest()
        if hold and hold.loss():
            return -math.inf
        return hold.until() if hold and hold.token and not hold.ended else math.inf

    def _wait_of(self, blocking: bool, timeout: float | None) -> float:
        if timeout is None or timeout == -1:
            return self._wait if blocking else 0
        if not blocking:
            raise InvalidArgument("a non-blocking acquire cannot have a timeout")
        return seconds("timeout", timeout, zero=True)

    def _new_hold(self, wait: float, block: Block | None) -> Hold:
        """Starts nothing yet, so that the caller can enter its `try` first."""
        request, users = self._request, self._users
        request.check()
        backend, caller = self._client._backend(), self._identify()
        if users.latest and users.latest.owner is not backend:  # after a fork
            users.holds, users.latest = {}, None
        may_nest = not users.holds or "permits" in request.fields
        if not may_nest and any(hold.caller is caller for hold in users.granted()):
            if wait == 0 and not request.shared:
                raise NotAcquired(f"the caller already has {self.name!r}", "not_acquired")
            raise RuntimeError(f"the caller has already acquired this Lock of {self.name!r}")
        hold = Hold(backend, request, wait, caller, users.sleepers)
        if block:
            block.hold, hold.scoped, hold.in_statement = hold, True, block.statement is not None
        return hold

    def _begin(self, hold: Hold) -> None:
        users = self._users
        if hold.caller.refused is hold.request:
            hold.caller.refused = None
        self._hold, users.latest, users.woken = None, hold, False
        users.holds[hold] = True
        hold.owner.background.post(hold.owner.start, hold)

    def _end(self, hold: Hold) -> None:
        hold.end()
        self._users.holds.pop(hold, None)
        self._users.latest, hold.guard = hold, None

    def _give_up(self, hold: Hold) -> None:
        hold.unused = True
        self._end(hold)
        if self._users.holds and "permits" not in hold.request.fields:
            hold.caller.refused = hold.request  # so that its `finally` does not release another's lock

    def _end_one(self, block: Block | None) -> Hold:
        """Ends the hold of a block, or without one the hold that `release` means."""
        began = block and block.hold
        for hold in self._releasable(began or self._hold, leaves_block=block is not None):
            if self._users.holds.pop(hold, False):  # else another thread was faster
                self._end(hold)
                return hold
        raise RuntimeError(f"the lock {self.name!r} is not acquired, or belongs to another caller's block")

    def _releasable(self, exact: Hold | None, leaves_block: bool) -> list[Hold]:
        """As in `threading`, a user may release what another has acquired, but not under its block."""
        if exact and not exact.ended:
            return [exact]
        granted, caller = self._users.granted(), self._identify()
        own = [hold for hold in reversed(granted) if hold.caller is caller]
        if exact:  # the block has released its hold, and may have acquired another
            return [hold for hold in own if not hold.scoped]
        others = [] if caller.refused is self._request else granted
        if leaves_block:
            return own + [hold for hold in others if not hold.in_statement]
        return sorted(own, key=lambda hold: hold.scoped) + [hold for hold in others if not hold.scoped]

    def _append(self, file: str, data: bytes | str) -> Promise[int]:
        hold, content = self._checked(), data.encode() if isinstance(data, str) else bytes(memoryview(data))
        check_name(file)
        offset: Promise[int] = Promise()
        hold.owner.background.post(hold.append, file, content, offset)
        return offset


def raise_loss(hold: Hold | None) -> None:
    if hold and (loss := hold.loss()):
        raise LockLost(str(loss), loss.reason)  # a copy for each traceback
