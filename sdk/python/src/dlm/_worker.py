"""One call of `divide`. The background thread keeps its membership and its partitions, as `_share` decides.

That thread runs no code of the application. So it hands each run of the work to the caller of `divide`,
which starts a thread or a task for it.
"""

import asyncio
import collections
import functools
import math
from collections.abc import Callable, Iterator

from . import _background, _clock
from ._backend import Backend
from ._caller import Caller
from ._errors import AccessDenied, ClusterMismatch, Error, InvalidArgument, LockLost, ServerTooOld, TLSError
from ._hold import RELEASE_WAIT, Hold
from ._promise import Promise
from ._records import LockInfo
from ._request import Request, check_name, check_range
from ._share import PAUSE, Lookups, Share, share_of

_MOST_PARTITIONS = 2**31 - 1  # every language can number them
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
        self.stopping = False
        self._ticket = {"unclaimed": True}  # a pop is atomic, and needs no mutex

    def claim(self) -> bool:
        """Only the first call succeeds, and its caller has to call `end`."""
        return self._ticket.pop("unclaimed", False)

    def is_wanted(self) -> bool:
        return self.hold.held() and not self._worker.leaving

    def report(self, error: BaseException) -> None:
        """Logs the work's error, unless that only says that it was told to stop."""
        if self.is_wanted() or not isinstance(error, LockLost | asyncio.CancelledError):
            message = "the work on partition %d of %r failed"
            _background.log.error(message, self.partition, self._worker.name, exc_info=error)

    def end(self) -> None:
        self._worker.post(self._worker.on_return, self.partition)


class _Members:
    """Follows the members of a fleet, while the worker is one of them."""

    def __init__(
        self,
        backend: Backend,
        name: str,
        wake: Callable[[], None],
        on_result: Callable[[LockInfo | BaseException], None],
    ) -> None:
        self._backend, self._name, self._wake, self._on_result = backend, name, wake, on_result
        self._lookups = Lookups()
        self._watch = backend.watch(name, self._on_change, wake)
        self._lookup: asyncio.Task[None] | None = None

    def _on_change(self) -> None:
        self._lookups.on_change()
        self._wake()

    def advance(self, now: float) -> float:
        if now >= self._lookups.next(self._watch.live):
            self._watch.start()
            self._lookups.on_begin(now)
            self._lookup = self._backend.background.spawn(self._look_up())
        return self._lookups.next(self._watch.live)

    async def _look_up(self) -> None:
        result: LockInfo | Exception
        try:
            result = await self._backend.reads.lookup(self._name)
        except Exception as e:
            result = e
        self._lookups.on_end(_clock.now(), failed=isinstance(result, Exception))
        self._on_result(result)

    def stop(self) -> None:
        self._watch.stop()
        if self._lookup:
            self._lookup.cancel()


class Worker:
    def __init__(
        self, backend: Backend, name: str, partitions: int, ttl: float | None, caller: Caller
    ) -> None:
        check_name(name)
        check_range("partitions", partitions, 1, _MOST_PARTITIONS)
        self.name, self._count, self._backend, self._caller = name, partitions, backend, caller
        self._for_membership, self._for_partition = (
            Request(lock, ttl, {"mode": "shared", "permits": partitions, "weight": 1}, leads=has_margin)
            for lock, has_margin in ((f"{name}/members", False), (f"{name}/partitions", True))
        )
        self.leaving = False
        self.done: Promise[None] = Promise()
        self._loop = backend.background.loop
        self._share = Share[Hold](self)
        self._membership: Hold | None = None
        self._members: _Members | None = None  # once the membership is granted
        self._joins_at = -math.inf
        self._runs: dict[int, Run] = {}  # by partition
        self._news: collections.deque[Run] = collections.deque()  # the runs to start or to stop
        self._listener: Promise[None] = Promise()
        self._releasing: set[Hold] = set()
        self._left = False
        self._error: BaseException | None = None
        self._returns_by = math.inf  # even if releases have no answer
        self._woken = False
        self._timer: asyncio.TimerHandle | None = None
        self._warning, self._warned = "", -math.inf

    # The caller of `divide` calls these.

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
        """Yields each run when it has to start, and again when it is `stopping`."""
        while self._news:
            yield self._news.popleft()

    def post(self, function: Callable[..., object], *args: object) -> None:
        if not self._backend.background.inherited():
            self._backend.background.post(function, *args)

    # Only the background thread calls the rest. Holds report through the loop, because they may do so
    # in the middle of a step of the Share.

    def _begin(self) -> None:
        self._backend.on_close.add(self._on_close)
        self._wake()

    def _on_close(self) -> None:
        self._leave(LockLost(f"left the fleet {self.name!r}: the client was closed", "client_closed"))

    def _leave(self, error: BaseException | None) -> None:
        if not self._left:
            self.leaving, self._left, self._error = True, True, error
            self._resign()

    def _resign(self) -> None:
        """The membership goes first, or the slowest work would keep all other partitions idle."""
        if self._members:
            self._members.stop()
        if self._membership:
            self.release(self._membership)
        self._membership, self._members, self._joins_at = None, None, _clock.now() + PAUSE
        self._share.due = 0
        self._share.advance(_clock.now())
        self._wake()

    def _wake(self) -> None:
        if not self._woken:
            self._woken = True
            self._loop.call_soon(self._advance)

    def _advance(self) -> None:
        self._woken, now = False, _clock.now()
        if self._timer:
            self._timer.cancel()
        moment = self._finish(now) if self._left else min(self._join(now), self._share.advance(now))
        if moment < math.inf:
            self._timer = self._loop.call_at(moment, self._wake)

    def _join(self, now: float) -> float:
        if self._members:
            return self._members.advance(now)
        if now < self._joins_at:
            return self._joins_at
        self._membership = self._membership or self._acquire(self._for_membership, self._on_membership)
        return math.inf

    def _finish(self, now: float) -> float:
        if self._share.is_working():
            return math.inf
        self._returns_by = min(self._returns_by, now + RELEASE_WAIT)
        if self._releasing and now < self._returns_by:
            return self._returns_by
        self._backend.on_close.discard(self._on_close)
        self.done.settle(error=self._error)
        self._listener.settle()
        return math.inf

    def _acquire(self, request: Request, on_change: Callable[[Hold], None]) -> Hold:
        """Calls back at the grant, and at a failure or a loss."""
        hold = Hold(self._backend, request, math.inf, self._caller, set(), {}, set())
        hold.scoped = hold.explicit = True
        hold.on_loss = functools.partial(self._loop.call_soon, on_change, hold)
        hold.granted.then(hold.on_loss)
        self._backend.start(hold)
        return hold

    def _on_membership(self, hold: Hold) -> None:
        if hold is not self._membership:
            return
        if error := hold.granted.error() or hold.loss():
            self._on_error(error)
            self._resign()
        else:
            self._members = _Members(self._backend, hold.request.name, self._wake, self._on_members)
            self._wake()

    def _on_members(self, result: LockInfo | BaseException) -> None:
        if isinstance(result, BaseException):
            self._on_error(result)
        elif self._membership:
            members = [holder.token for holder in result.holders if not holder.revoked]
            due = share_of(self._count, members, self._membership.token)
            self._share.due = self._share.due if due is None else due
        self._wake()

    def _on_partition(self, hold: Hold) -> None:
        if hold.lost_by("handed_over"):
            return
        if error := hold.granted.error() or hold.loss():
            self._share.on_loss(hold, _clock.now())
            self._on_error(error)
        elif not hold.ended:
            self._share.on_grant(hold, hold.slots[0])
        self._wake()

    def _on_error(self, error: BaseException) -> None:
        if _is_final(error):
            self._leave(error)
            return
        now, warning = _clock.now(), f"a worker of {self.name!r} will try again: {error}"
        is_new = warning != self._warning or now >= self._warned + _WARNING_GAP
        if is_new and self._backend.logs_losses and not self._left:
            self._warning, self._warned = warning, now
            _background.warn(warning)

    def on_return(self, partition: int) -> None:
        del self._runs[partition]
        self._share.on_return(partition, _clock.now())
        self._wake()

    # The effects of the Share.

    def ask(self) -> Hold:
        return self._acquire(self._for_partition, self._on_partition)

    def release(self, hold: Hold) -> None:
        def released() -> None:
            self._releasing.remove(hold)
            self._wake()

        if hold.active:
            self._releasing.add(hold)
            hold.released.then(released)
            hold.loss()
            self._backend.end(hold)

    def start_work(self, partition: int, hold: Hold) -> None:
        self._runs[partition] = Run(self, partition, hold)
        self._tell(self._runs[partition])

    def report_delay(self, partition: int) -> None:
        _background.warn(f"partition {partition} of {self.name!r} waits for work that has outlived its lease")

    def stop_work(self, partition: int) -> None:
        run = self._runs[partition]
        run.hold.lose(f"partition {partition} is being handed over", "handed_over")
        run.stopping = True
        if run.claim():  # it has not begun, and the caller may be too busy to see it
            run.end()
        else:
            self._tell(run)

    def _tell(self, run: Run) -> None:
        self._news.append(run)
        self._listener.settle()
