"""Which partitions one worker has, and when their work starts and stops.

Like `_rollcall`, `_health` and `_member`, it has no clock, thread or I/O, so a test can draw its inputs.
Workers in all languages follow one convention, which docs/protocol.md describes.
"""

import heapq
import itertools
import math
from collections.abc import Container
from dataclasses import dataclass
from typing import Protocol

PAUSE = 1.0  # before anything that has ended or failed is repeated
MOST_WAITING = 64  # acquires, so that the session's window has room for the application's own

_SLOWEST_FAILURE = 150.0  # covers the two minutes after which Linux gives up connecting
_MOST_DOUBLINGS = 32  # of a pause; any TTL caps it earlier


@dataclass(eq=False)
class Partition[H]:
    """One grant of a partition, until its release."""

    hold: H
    number: int
    order: int  # among the worker's grants
    ttl: float
    started: float = math.inf  # when its running work did
    failures: int = 0  # in the present series
    first_failure: float = math.inf
    last_failure: float = -math.inf
    lasted: float = 0.0  # the latest run that has failed
    last_error: BaseException | None = None
    stopping: bool = False
    lost: bool = False
    aborted_at: float = math.inf
    overdue: bool = False  # as of the last check of the health

    def end_series_if_recovered(self, now: float) -> None:
        """Work can be slow to fail: a connection pool may need 30 s to report that its database is down."""
        if now >= self.started + max(self.ttl, min(2 * self.lasted, _SLOWEST_FAILURE)):
            self.failures = 0

    def count_result(self, error: BaseException | None, now: float) -> float:
        """Returns the pause before its work is repeated."""
        self.end_series_if_recovered(now)
        lasted, self.started = now - self.started, math.inf
        if error is None:
            self.failures = 0
            return PAUSE
        if not self.failures:
            self.first_failure = now
        pause = PAUSE * 2.0 ** min(self.failures, _MOST_DOUBLINGS)
        self.failures += 1
        self.last_failure, self.lasted, self.last_error = now, lasted, error
        return min(pause, self.ttl / 4)


class Effects[H](Protocol):
    """None of these may call the Share before it has returned.

    An `H` is an acquire, and later its hold.
    """

    def ask(self) -> H:
        """Begins an acquire of any partition. `on_grant` or `on_loss` follows, unless it is released."""

    def release(self, hold: H) -> None:
        """Cancels an acquire, or releases its hold."""

    def start_work(self, partition: int, hold: H) -> None:
        """`on_return` follows."""

    def report_delay(self, partition: int) -> None:
        """The partition's work starts only when that under an earlier hold has returned."""

    def stop_work(self, partition: int) -> None:
        """Tells the work to return. Its hold stays valid."""

    def abort_work(self, partition: int) -> None:
        """Follows `stop_work` after the grace or a loss, unless the work has returned."""


class Share[H]:
    """The partitions of one worker. Call `advance` after each change, and at the moment that it returns."""

    def __init__(self, effects: Effects[H], grace: float) -> None:
        self.due = 0
        self.grace = grace
        self.grants = 0  # so far
        self.troubled = False  # set at each failure and abort; the check of the health clears it
        # By number. Those that count towards the share, oldest first, and those whose work runs.
        self.held: dict[int, Partition[H]] = {}
        self.working: dict[int, Partition[H]] = {}
        self._effects = effects
        self._waiting: dict[H, None] = {}  # oldest first
        self._by_hold: dict[H, Partition[H]] = {}  # all that are held or working
        self._restarts = _Timers[Partition[H]]()
        self._aborts = _Timers[Partition[H]]()
        self._asks_from = -math.inf

    def on_grant(self, hold: H, number: int, ttl: float, now: float) -> None:
        if hold not in self._waiting:  # the grant has raced with the cancellation
            return
        del self._waiting[hold]
        for earlier in self.held.get(number), self.working.get(number):
            if earlier:  # its hold has ended, perhaps unnoticed
                self._lose(earlier, now)
        self.grants += 1
        partition = self.held[number] = self._by_hold[hold] = Partition(hold, number, self.grants, ttl)
        self._start(partition, now)

    def on_loss(self, hold: H, now: float) -> None:
        """An acquire has failed, or a hold is lost."""
        if hold in self._waiting:
            del self._waiting[hold]
            self._effects.release(hold)
        elif hold in self._by_hold:
            self._lose(self._by_hold[hold], now)
        else:
            return
        self._asks_from = now + PAUSE

    def on_return(self, number: int, error: BaseException | None, now: float) -> None:
        partition = self.working.pop(number)
        if not partition.stopping:
            self._restarts.add(now + partition.count_result(error, now), partition)
            self.troubled |= error is not None
            return
        self._release(partition)
        if number in self.held:  # it was granted again while this work outlived its lease
            self._start(self.held[number], now)

    def keep_only(self, in_service: Container[int], grants: int, now: float) -> None:
        """Gives up the slots out of service. The grants after the first `grants` are newer than that news."""
        for partition in list(self.held.values()):
            if partition.number not in in_service and partition.order <= grants:
                self._give_up(partition, now)

    def advance(self, now: float) -> float:
        """Does what is due, and returns when more will be."""
        while self._missing() < 0 and self._waiting:
            self._effects.release(self._waiting.popitem()[0])
        while self._missing() < 0:
            self._stop(self.held.popitem()[1], now)
        while partition := self._restarts.take(now):
            if not partition.stopping:
                self._start(partition, now)
        while partition := self._aborts.take(now):
            self._abort(partition, now)
        return min(self._ask(now), self._restarts.next(), self._aborts.next())

    def _missing(self) -> int:
        return self.due - len(self.held) - len(self._waiting)

    def _ask(self, now: float) -> float:
        if now < self._asks_from:
            return self._asks_from
        for _ in range(min(self._missing(), MOST_WAITING - len(self._waiting))):
            self._waiting[self._effects.ask()] = None
        return math.inf

    def _is_working(self, partition: Partition[H]) -> bool:
        return self.working.get(partition.number) is partition

    def _start(self, partition: Partition[H], now: float) -> None:
        if partition.number in self.working:
            self._effects.report_delay(partition.number)
        else:
            self.working[partition.number], partition.started = partition, now
            self._effects.start_work(partition.number, partition.hold)

    def _give_up(self, partition: Partition[H], now: float) -> None:
        self._stop(self.held.pop(partition.number), now)

    def _stop(self, partition: Partition[H], now: float) -> None:
        partition.stopping = True
        if self._is_working(partition):
            self._effects.stop_work(partition.number)
            self._aborts.add(now + self.grace, partition)
        else:
            self._release(partition)

    def _lose(self, partition: Partition[H], now: float) -> None:
        partition.lost = True
        if not partition.stopping:
            self._give_up(partition, now)
        self._abort(partition, now)

    def _abort(self, partition: Partition[H], now: float) -> None:
        if self._is_working(partition) and partition.aborted_at == math.inf:
            partition.aborted_at, self.troubled = now, True
            self._effects.abort_work(partition.number)

    def _release(self, partition: Partition[H]) -> None:
        del self._by_hold[partition.hold]
        self._effects.release(partition.hold)


class _Timers[T]:
    def __init__(self) -> None:
        self._heap: list[tuple[float, int, T]] = []
        self._numbers = itertools.count()

    def add(self, moment: float, item: T) -> None:
        heapq.heappush(self._heap, (moment, next(self._numbers), item))

    def next(self) -> float:
        return self._heap[0][0] if self._heap else math.inf

    def take(self, now: float) -> T | None:
        return heapq.heappop(self._heap)[2] if now >= self.next() else None
