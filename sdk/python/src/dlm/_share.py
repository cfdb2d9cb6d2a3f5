"""The decisions of one worker of a fleet. It has no clock, thread or I/O, so a test can draw its inputs.

Workers in all languages follow one convention, which docs/protocol.md describes.
"""

import math
from collections.abc import Collection
from typing import Protocol

PAUSE = 1.0  # before anything that has ended or failed is repeated
MOST_WAITING = 64  # acquires, so that the session's window has room for the application's own

_LOOKUP_GAP = 0.25
_WATCHED_INTERVAL = 5.0  # a watch can hang
_UNWATCHED_INTERVAL = 1.0


def share_of(partitions: int, members: Collection[int], own: int) -> int | None:
    """Returns how many partitions a member is due, or None if its token is not among the members.

    The oldest members get the remainder. So a join raises nobody's share, and a leave lowers nobody's.
    """
    if own not in members:
        return None
    rank = sum(token < own for token in members)
    return (partitions + len(members) - 1 - rank) // len(members)


class Effects[H](Protocol):
    """None of these may call the Share before it has returned.

    An `H` is an acquire of one partition, and later its hold.
    """

    def ask(self) -> H:
        """Begins an acquire of any partition. `on_grant` or `on_loss` follows, unless it is released."""

    def release(self, hold: H) -> None:
        """Cancels an acquire, or releases its hold."""

    def start_work(self, partition: int, hold: H) -> None:
        """`on_return` follows."""

    def report_delay(self, partition: int) -> None:
        """The partition's work starts only when that under an earlier hold has returned."""

    def stop_work(self, partition: int) -> None: ...


class Share[H]:
    """The partitions of one worker. Call `advance` after each change, and at the moment that it returns."""

    def __init__(self, effects: Effects[H]) -> None:
        self.due = 0
        self._effects = effects
        self._waiting: dict[H, None] = {}  # oldest first
        self._held: dict[int, H] = {}  # by partition, oldest first; without those whose work has to stop
        self._partitions: dict[H, int] = {}  # of those
        self._working: dict[int, H] = {}  # by partition: the hold under which work runs, even a lost one
        self._restarts: dict[int, float] = {}  # by partition, earliest first
        self._asks_from = -math.inf

    def is_working(self) -> bool:
        return bool(self._working)

    def on_grant(self, hold: H, partition: int) -> None:
        if hold not in self._waiting:  # the grant has raced with the cancellation
            return
        del self._waiting[hold]
        if partition in self._held:  # the earlier hold has ended unnoticed
            self._give_up(partition)
        self._held[partition], self._partitions[hold] = hold, partition
        self._start(partition)

    def on_loss(self, hold: H, now: float) -> None:
        """An acquire has failed, or a hold is lost."""
        if hold in self._waiting:
            del self._waiting[hold]
            self._effects.release(hold)
        elif hold in self._partitions:
            self._give_up(self._partitions[hold])
        else:
            return
        self._asks_from = now + PAUSE

    def on_return(self, partition: int, now: float) -> None:
        hold = self._working.pop(partition)
        if hold in self._partitions:
            self._restarts[partition] = now + PAUSE
            return
        self._effects.release(hold)
        if partition in self._held:  # it was granted again while this work outlived its lease
            self._start(partition)

    def advance(self, now: float) -> float:
        """Does what is due, and returns when more will be."""
        while self._missing() < 0 and self._waiting:
            self._effects.release(self._waiting.popitem()[0])
        while self._missing() < 0:
            self._give_up(next(reversed(self._held)))
        return min(self._ask(now), self._restart(now))

    def _missing(self) -> int:
        return self.due - len(self._held) - len(self._waiting)

    def _ask(self, now: float) -> float:
        if now < self._asks_from:
            return self._asks_from
        for _ in range(min(self._missing(), MOST_WAITING - len(self._waiting))):
            self._waiting[self._effects.ask()] = None
        return math.inf

    def _restart(self, now: float) -> float:
        while self._restarts:
            partition, moment = next(iter(self._restarts.items()))
            if now < moment:
                return moment
            del self._restarts[partition]
            self._start(partition)
        return math.inf

    def _start(self, partition: int) -> None:
        if partition in self._working:
            self._effects.report_delay(partition)
        else:
            hold = self._working[partition] = self._held[partition]
            self._effects.start_work(partition, hold)

    def _give_up(self, partition: int) -> None:
        hold = self._held.pop(partition)
        del self._partitions[hold]
        self._restarts.pop(partition, None)
        if self._working.get(partition) is hold:
            self._effects.stop_work(partition)
        else:
            self._effects.release(hold)


class Lookups:
    """When a member looks the members up. One lookup runs at a time, so none overrides a newer one."""

    def __init__(self) -> None:
        self._began = self._ended = -math.inf
        self._running = self._changed = self._failed = False

    def on_change(self) -> None:
        self._changed = True

    def on_begin(self, now: float) -> None:
        self._began, self._running, self._changed = now, True, False

    def on_end(self, now: float, failed: bool) -> None:
        self._ended, self._running, self._failed = now, False, failed

    def next(self, watched: bool) -> float:
        """The intervals count from the end of a lookup, so that a slow cluster gets fewer."""
        if self._running:
            return math.inf
        if self._failed:
            return self._ended + PAUSE
        if self._changed:
            return self._began + _LOOKUP_GAP
        return self._ended + (_WATCHED_INTERVAL if watched else _UNWATCHED_INTERVAL)
