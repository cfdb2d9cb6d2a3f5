"""Which members of a fleet count, and when to look them up. It has no clock, thread or I/O.

A copy that has crashed stays a member for its TTL. It never answers, so nobody gives up a partition for it.
"""

import math
import re
from collections.abc import Collection
from dataclasses import dataclass

from ._health import UNWELL, WORK_FAILING
from ._share import PAUSE

_GAPS_IN_INTERVAL = 20  # so many more lookups, at most, after changes
_WATCHED_INTERVAL = 5.0  # a watch can hang
_INTERVAL_PER_MEMBER = 0.02  # each lookup lists them all
_UNWATCHED_INTERVAL = 1.0
_HURRY = 5  # so many more lookups while answers are awaited
_SEEN = re.compile(r"seen=([0-9]{1,20})")


@dataclass(frozen=True)
class Peer:
    """A member, as its value describes it."""

    token: int
    seen: float = math.inf  # a worker of 0.12 has no value, and counts as having seen every token
    health: str = ""

    @property
    def answers(self) -> bool:
        return self.seen < math.inf


def peer_of(token: int, value: str) -> Peer:
    seen, health = math.inf, ""
    for word in value.split(" "):
        if word in (WORK_FAILING, *UNWELL):
            health = word
        elif (found := _SEEN.fullmatch(word)) and int(found[1]) < 2**64:
            seen = int(found[1])
    return Peer(token, seen, health) if seen < math.inf else Peer(token)


def member_value(seen: int, health: str) -> str:
    return f"seen={seen} {health}" if health else f"seen={seen}"


def share_of(partitions: int, members: Collection[int], own: int) -> int:
    """Returns how many partitions a member is due.

    The oldest members get the remainder. So a join raises nobody's share, and a leave lowers nobody's.
    """
    rank = sum(token < own for token in members)
    return (partitions + len(members) - 1 - rank) // len(members)


def _interval(members: int) -> float:
    return max(_WATCHED_INTERVAL, _INTERVAL_PER_MEMBER * members)


class RollCall:
    """What one membership has learned from its lookups."""

    def __init__(self, token: int) -> None:
        self.token = token
        self.witness = 0  # the oldest other member that counts and whose work does not fail
        self.awaits_answers = False  # whether some are missing, and their time has not run out
        self._due = 0  # a token that all living members have had the time to see
        self._next, self._next_due_at = 0, math.inf

    def share(self, partitions: int, members: list[Peer], former: int, now: float) -> int:
        """The worker has to be among the members, with its answer to this lookup."""
        newest = max(member.token for member in members)
        complete = all(member.seen >= newest for member in members)
        self._move_due(newest, complete, now, _interval(len(members)) + PAUSE)
        self.awaits_answers = self._due < newest
        counted = self._counted(members)
        healthy = (one.token for one in counted if one.answers and not one.health)
        self.witness = min((token for token in healthy if token != self.token), default=0)
        well = [member for member in counted if member.health not in UNWELL]
        if not well or not all(member.answers for member in counted):
            well = counted
        tokens = [member.token for member in well]
        if self.token not in tokens:
            return 0
        share = share_of(partitions, tokens, self.token)
        return share if complete else max(share, min(former, partitions))

    def _move_due(self, newest: int, complete: bool, now: float, patience: float) -> None:
        if complete:
            self._due, self._next_due_at = newest, math.inf
        elif self._next_due_at == math.inf:
            self._next, self._next_due_at = newest, now + patience
        elif now >= self._next_due_at:
            self._due, self._next, self._next_due_at = self._next, newest, now + patience
        self._due = min(self._due, newest)  # the others need not have seen a member that has left

    def _counted(self, members: list[Peer]) -> list[Peer]:
        """Beside a silent member, those that are too new to tell may be further copies in a crash loop."""
        if not any(member.seen < self._due and member.token <= self._due for member in members):
            return members
        return [one for one in members if one.token <= self._due <= one.seen or one.token == self.token]


class Lookups:
    """When a member looks the members up. One lookup runs at a time, so none overrides a newer one."""

    def __init__(self) -> None:
        self._began = self._ended = -math.inf
        self._running = self._changed = self._awaits_answers = False
        self._members: int | None = 0

    def on_change(self) -> None:
        self._changed = True

    def on_begin(self, now: float) -> None:
        self._began, self._running, self._changed = now, True, False

    def on_end(self, now: float, members: int | None, awaits_answers: bool = False) -> None:
        """`members` is None after a failure."""
        self._ended, self._running, self._members = now, False, members
        self._awaits_answers = awaits_answers

    def next(self, watched: bool) -> float:
        """The intervals count from the end of a lookup, so that a slow cluster gets fewer."""
        if self._running:
            return math.inf
        if self._members is None:
            return self._ended + PAUSE
        if self._changed:
            return self._began + _interval(self._members) / _GAPS_IN_INTERVAL
        if not watched:
            return self._ended + _UNWATCHED_INTERVAL
        return self._ended + _interval(self._members) / (_HURRY if self._awaits_answers else 1)
