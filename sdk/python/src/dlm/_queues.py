"""Waiting holds by lock. As on the server, a group is in the queue of each of its locks.

All queues agree on the order of two holds, so some hold is always the first in all of its own.
Each selector and weight counts as a lock here, so that nobody waits behind a caller for other slots.
"""

from collections.abc import Collection, Iterator

from ._hold import Hold


class Queues:
    def __init__(self) -> None:
        self.by_lock: dict[str, dict[Hold, None]] = {}  # none is empty

    def of(self, name: str) -> Collection[Hold]:
        return self.by_lock.get(name, ())

    def holds(self) -> list[Hold]:
        queues = self.by_lock.items()
        return [hold for name, queue in queues for hold in queue if hold.queues[0] == name]

    def first(self, name: str) -> Hold | None:
        return next(iter(self.by_lock.get(name, ())), None)

    def is_next(self, hold: Hold) -> bool:
        """Reports whether no other hold is ahead of one, which may also be new."""
        return all(self.first(name) in (hold, None) for name in hold.queues)

    def append(self, hold: Hold) -> None:
        for name in hold.queues:
            self.by_lock.setdefault(name, {})[hold] = None

    def prepend(self, front: Queues) -> None:
        for name, queue in front.by_lock.items():
            self.by_lock[name] = queue | self.by_lock.get(name, {})

    def remove(self, hold: Hold) -> None:
        for name in hold.queues:
            del self.by_lock[name][hold]
            if not self.by_lock[name]:
                del self.by_lock[name]

    def awaited_locks(self, hold: Hold) -> Iterator[str]:
        """Yields a hold's locks, and those that the holds at the front of their queues wait for."""
        holds, seen = [hold], {hold}
        while holds:
            for name in holds.pop().queues:
                yield name
                if (first := self.first(name)) and first not in seen:
                    seen.add(first)
                    holds.append(first)
