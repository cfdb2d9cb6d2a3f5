"""One call of `divide`. The background thread keeps its membership and partitions, as `_member` decides.

That thread runs no code of the application. So it hands each run of the work to the caller of `divide`,
which starts a thread or a task for it.
"""

import asyncio
import collections
import functools
import math
from collections.abc import Callable, Collection, Iterator
from typing import Any

from . import _background, _clock
from ._backend import Backend
from ._caller import Caller
from ._contact import SILENCE
from ._errors import (
    AccessDenied,
    ClusterMismatch,
    Error,
    InvalidArgument,
    LockLost,
    NotFound,
    ServerTooOld,
    TLSError,
    Unavailable,
)
from ._hold import RELEASE_WAIT, Hold
from ._member import Member
from ._promise import Promise
from ._request import Request, check_name, seconds
from ._slots import Slot
from ._status import WorkerStatus
from ._watch import Watch

_WARNING_GAP = 10.0  # between equal warnings; a lost session takes all partitions with it


def _is_final(error: BaseException) -> bool:
    """Reports whether repeating cannot cure it."""
    if not isinstance(error, Error) or error.reason in ("closed", "client_closed"):
        return True
    if isinstance(error, AccessDenied):
        return not error._expired  # running work must outlast an outage of the issuer
    return isinstance(error, TLSError | ClusterMismatch | InvalidArgument | ServerTooOld)


class Run:
    """One call of the work. Any thread may call its methods."""

    def __init__(self, worker: Worker, partition: int, hold: Hold) -> None:
        self.partition, self.hold, self._worker = partition, hold, worker
        self._ticket = {"unclaimed": True}  # a pop is atomic, and needs no mutex
        self._error: BaseException | None = None

    def slot(self) -> Slot:
        named = self.hold.named_slots
        return named[0] if named else Slot(self.partition, "", {}, dirty=True)

    def title(self) -> str:
        """How messages call the partition."""
        return self.slot().name or str(self.partition)

    def claim(self) -> bool:
        """Only the first call succeeds, and its caller has to call `end`."""
        return self._ticket.pop("unclaimed", False)

    def is_wanted(self) -> bool:
        return self.hold.held() and not self.hold.told_to_stop and not self._worker.leaving

    def report(self, error: BaseException) -> None:
        """Logs the work's error, unless that only says that it was told to stop."""
        self._error = error
        if self.is_wanted() or not isinstance(error, LockLost | asyncio.CancelledError):
            message = "the work on partition %s of %r failed"
            _background.log.error(message, self.title(), self._worker.name, exc_info=error)

    def end(self) -> None:
        self._worker.post(self._worker.on_return, self.partition, self._error)


class Worker:
    def __init__(
        self,
        backend: Backend,
        name: str,
        partitions: int | None,
        ttl: float | None,
        grace: float,
        caller: Caller,
    ) -> None:
        """Without `partitions`, it divides a pool."""
        check_name(name)
        if seconds("grace", grace, zero=True) == math.inf:
            raise InvalidArgument(f"grace must be a finite number of seconds, not {grace!r}")
        self.name, self._count, self._backend, self._caller = name, partitions, backend, caller
        permits: dict[str, Any] = {"permits": partitions, "weight": 1} if partitions else {}
        slots = permits or {"pool": True, "weight": 1}
        self._for_membership = Request(f"{name}/members", ttl, {"mode": "shared", **permits})
        self._for_partition = Request(f"{name}/partitions", ttl, {"mode": "shared", **slots}, leads=True)
        self.leaving = False
        self.done: Promise[None] = Promise()
        self._loop = backend.background.loop
        self._member = Member[Hold](self, name, grace, _clock.now())
        self._watches: list[Watch] = []  # while it is a member
        self._lookup: asyncio.Task[None] | None = None
        self._was_queued = False  # for the present membership
        self._runs: dict[int, Run] = {}  # by partition
        self._news: collections.deque[Run] = collections.deque()  # the runs to start or to abort
        self._listener: Promise[None] = Promise()
        self._releasing: set[Hold] = set()
        self._error: BaseException | None = None
        self._returns_by = math.inf  # even if releases have no answer
        self._woken = False
        self._timer: asyncio.TimerHandle | None = None
        self._warning, self._warned = "", -math.inf

    # The application's threads call these.

    def start(self) -> None:
        self.post(self._begin)

    def leave(self) -> None:
        """It can be repeated."""
        self.leaving = True
        self.post(self._leave, None)

    def listen(self) -> Promise[None]:
        """Returns a promise of news, or of the end. Call it before looking for either."""
        if self._backend.background.inherited():
            raise Error("the call of divide belongs to the parent process", "forked")
        self._listener = Promise()
        return self._listener

    def news(self) -> Iterator[Run]:
        """Yields each run when it has to start, and again when it is aborted."""
        while self._news:
            yield self._news.popleft()

    def status(self) -> WorkerStatus:
        return self._member.status(_clock.now(), self.leaving)

    def describe(self, hold: Hold) -> tuple[str, int]:
        return hold.named_slots[0].name if hold.named_slots else "", hold.token

    def post(self, function: Callable[..., object], *args: object) -> None:
        if not self._backend.background.inherited():
            self._backend.background.post(function, *args)

    # Only the background thread calls the rest. Holds report through the loop, because they may do so
    # in the middle of a step of the Member.

    def _begin(self) -> None:
        self._backend.workers[self] = None
        self._wake()

    def on_close(self) -> None:
        self._leave(LockLost(f"left the fleet {self.name!r}: the client was closed", "client_closed"))

    def _leave(self, error: BaseException | None) -> None:
        if not self._member.left:
            self.leaving, self._error = True, error
            self._member.leave(_clock.now())
            self._wake()

    def _wake(self) -> None:
        if not self._woken:
            self._woken = True
            self._loop.call_soon(self._advance)

    def _advance(self) -> None:
        self._woken, now = False, _clock.now()
        if self._timer:
            self._timer.cancel()
        moment = self._member.advance(now)
        if self._member.left:
            moment = moment if self._runs else self._finish(now)
        elif self._is_unanswered(now):
            moment = min(moment, now + _clock.TICK)
        if moment < math.inf:
            self._timer = self._loop.call_at(moment, self._wake)

    def _is_unanswered(self, now: float) -> bool:
        """Tells the Member how its join or its lookup stands. Nothing reports that, so it has to be asked."""
        membership, contact = self._member.membership, self._member.contact
        if self._lookup and not self._lookup.done():
            contact.cause = self._backend.reads.why_unanswered() or contact.cause
            return True
        if not membership or membership.granted.done:
            return False
        if not (cause := self._backend.why_undecided(membership, now - SILENCE)):
            self._was_queued = True
            contact.on_answer()
        elif self._was_queued:
            contact.on_failure(cause, now)
        elif not contact.cause or isinstance(contact.cause, Unavailable | LockLost):  # a refusal says more
            contact.cause = cause
        return True

    def _finish(self, now: float) -> float:
        self._returns_by = min(self._returns_by, now + RELEASE_WAIT)
        if self._releasing and now < self._returns_by:
            return self._returns_by
        self._backend.workers.pop(self, None)
        self.done.settle(error=self._error)
        self._listener.settle()
        return math.inf

    def _acquire(self, request: Request, on_change: Callable[[Hold], None], value: str = "") -> Hold:
        """Calls back at the grant, and at a failure or a loss."""
        hold = Hold(self._backend, request, math.inf, self._caller, set(), {}, set())
        hold.scoped = hold.explicit = True
        hold.value = value
        hold.on_loss = functools.partial(self._loop.call_soon, on_change, hold)
        hold.granted.then(hold.on_loss)
        self._backend.start(hold)
        return hold

    def _on_membership(self, hold: Hold) -> None:
        if hold is not self._member.membership:
            return
        if error := hold.granted.error() or hold.loss():
            self._on_missed_answer(error)
            self._member.resign(_clock.now())
        else:
            names = [hold.request.name] if self._count else [hold.request.name, self._for_partition.name]
            self._watches = [self._backend.watch(name, self._on_change, self._wake) for name in names]
            self._member.on_membership(hold.token, hold.ttl())
        self._wake()

    def _on_change(self) -> None:
        self._member.lookups.on_change()
        self._wake()

    async def _look_up(self) -> None:
        try:
            members = await self._backend.reads.lookup(self._for_membership.name)
            in_service = await self._in_service()
        except Exception as e:
            self._member.on_failed_lookup(_clock.now())
            if not isinstance(e, Unavailable):
                self._member.contact.on_answer()
            self._on_missed_answer(e)
        else:
            self._member.on_lookup(members, in_service, _clock.now())
        self._wake()

    async def _in_service(self) -> Collection[int]:
        if self._count:
            return range(self._count)
        return await self._backend.reads.slots_in_service(self._for_partition.name)

    def _on_missed_answer(self, error: BaseException) -> None:
        """A join or a lookup has failed, or the membership is lost."""
        self._member.contact.cause = error
        if isinstance(error, Unavailable):
            self._member.contact.on_failure(error, _clock.now())
        self._on_error(error)

    def _on_partition(self, hold: Hold) -> None:
        if error := hold.granted.error() or hold.loss():
            self._member.share.on_loss(hold, _clock.now())
            has_pool_changed = not self._count and getattr(error, "reason", "") == "other_permits"
            if not has_pool_changed:
                self._on_error(error)
        elif not hold.ended:
            self._member.share.on_grant(hold, hold.slots[0], hold.ttl(), _clock.now())
        self._wake()

    def _on_value(self, hold: Hold, result: Promise[None]) -> None:
        error = result.error()
        if isinstance(error, InvalidArgument) and error.reason != "too_old":
            self._member.on_refusal(hold, _clock.now())
        else:
            self._member.on_value(hold, error is not None, _clock.now())
            if error and hold.held():
                self._warn_of_retry(error)
        self._wake()

    def _on_error(self, error: BaseException) -> None:
        if isinstance(error, NotFound) and not self._count:
            pool = self._for_partition.name
            self._leave(NotFound(f"there is no pool {pool!r}: define it with `dlm pools`", error.reason))
        elif _is_final(error):
            self._leave(error)
        else:
            self._warn_of_retry(error)

    def _warn_of_retry(self, error: BaseException) -> None:
        now, warning = _clock.now(), f"a worker of {self.name!r} will try again: {error}"
        if isinstance(error, Unavailable) and now >= self._member.contact.cut_off_at:
            return  # an outage has warnings of its own
        is_new = warning != self._warning or now >= self._warned + _WARNING_GAP
        if is_new and self._backend.logs_losses and not self._member.left:
            self._warning, self._warned = warning, now
            self.warn(warning)

    def on_return(self, partition: int, error: BaseException | None) -> None:
        del self._runs[partition]
        self._member.share.on_return(partition, error, _clock.now())
        self._wake()

    # The effects of the Member.

    def join(self, value: str) -> Hold:
        self._was_queued = False
        return self._acquire(self._for_membership, self._on_membership, value)

    def resign(self, membership: Hold) -> None:
        while self._watches:
            self._watches.pop().stop()
        if self._lookup:
            self._lookup.cancel()
        self._lookup = None
        self.release(membership)

    def is_watched(self) -> bool:
        return all(watch.live for watch in self._watches)

    def look_up(self) -> None:
        for watch in self._watches:
            watch.start()
        self._lookup = self._backend.background.spawn(self._look_up())

    def set_value(self, hold: Hold, value: str) -> None:
        result = Promise[None]()
        result.then(lambda: self._on_value(hold, result))
        hold.set_value(value, result)

    def warn(self, message: str) -> None:
        _background.warn(message)

    def ask(self) -> Hold:
        return self._acquire(self._for_partition, self._on_partition)

    def release(self, hold: Hold) -> None:
        def released() -> None:
            self._releasing.remove(hold)
            self._wake()

        self._member.values.forget(hold)
        hold.tell_to_stop()  # work that has returned may have left threads or tasks that wait for `lost`
        if hold.active:
            self._releasing.add(hold)
            hold.released.then(released)
            hold.loss()
            self._backend.end(hold)

    def start_work(self, partition: int, hold: Hold) -> None:
        self._runs[partition] = Run(self, partition, hold)
        self._tell(self._runs[partition])

    def report_delay(self, partition: int) -> None:
        title = self._runs[partition].title()
        self.warn(f"partition {title} of {self.name!r} waits for work that has outlived its lease")

    def stop_work(self, partition: int) -> None:
        run = self._runs[partition]
        run.hold.tell_to_stop()
        if run.claim():  # it has not begun, and the caller may be too busy to see it
            run.end()

    def abort_work(self, partition: int) -> None:
        run = self._runs[partition]
        run.hold.abort(f"partition {run.title()} is being handed over")
        self._tell(run)

    def _tell(self, run: Run) -> None:
        self._news.append(run)
        self._listener.settle()
