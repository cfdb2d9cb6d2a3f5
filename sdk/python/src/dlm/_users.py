"""The holds of one shared Lock object, and the rule that says which of them a call means.

1. A release ends the caller's own hold, the latest if it has several.
2. A caller that has none ends a hold that another took with `acquire`, unless its last acquire failed.
3. If that could be several holds, and a slot of them is known, each stays taken until it must be meant.

No mutex guards this state; see `_background`. So each step is one atomic operation, or can be repeated.
"""

import asyncio
import contextlib
import weakref
from typing import Any

from . import _clock
from ._caller import Caller
from ._hold import Hold, Turns
from ._promise import Promise


class Signal:
    """The state of a `lost` event."""

    def __init__(self, sleepers: set[Promise[None]]) -> None:
        self.sleepers = sleepers
        self.woken = False  # whether the program has set the event itself


class Attempt:
    """A caller's last acquire, unless that has succeeded."""

    def __init__(self, beside_others: bool) -> None:
        self.beside_others = beside_others  # whether the object had other users
        self.moment, self.cause = _clock.now(), "it never started"
        # Set while another task may be running the acquire. A cancellation can keep it from ever starting.
        self.coroutine: weakref.ref[Any] | None = None
        self.sleep: asyncio.Future[None] | None = None

    def describe(self) -> str:
        cause = "CancelledError" if self.sleep and self.sleep.cancelled() else self.cause
        return (
            f"the caller's last acquire failed ({cause}, {_clock.now() - self.moment:.1f} s ago), "
            "so this thread or task may not release what another has acquired"
        )

    def has_failed(self) -> bool:
        coroutine = self.coroutine() if self.coroutine else None
        if coroutine is None or coroutine.cr_frame is None:
            return True
        return self.sleep is not None and self.sleep.cancelled()


class Users(Signal):
    def __init__(self) -> None:
        super().__init__(set())
        self.holds: dict[Hold, bool] = {}  # in the order of asking
        self.grants: set[Hold] = set()  # so that no call visits the waiters; the background thread writes it
        self.latest: Hold | None = None
        self.turns: Turns = {}
        self.latest_write: weakref.ref[Any] | None = None  # the coroutine of an append or a delete
        self._attempts: dict[weakref.ref[Caller], Attempt] = {}  # a WeakKeyDictionary is slow to create
        self._unclear: list[set[Hold]] = []  # for each postponed release, the holds that it may mean

    def forget_parent(self) -> None:
        """A forked child inherits no holds."""
        self.holds, self.latest, self.turns, self._unclear = {}, None, {}, []
        self.grants = set()

    def end(self, hold: Hold) -> None:
        hold.end()
        self.holds.pop(hold, None)
        if guard := hold.guard:
            guard.dismiss()
            hold.guard = None
        if self.latest is None or self.latest.owner is hold.owner:  # else it is the parent process's
            self.latest = hold

    def granted(self) -> list[Hold]:
        """Returns the holds in the order of asking."""
        live = [hold for hold in self.grants.copy() if hold.token and not hold.ended and hold in self.holds]
        return sorted(live, key=lambda hold: hold.number)

    def attempt(self, caller: Caller) -> Attempt:
        """Counts the caller's last acquire as failed, until `succeed` is called."""
        attempts, attempt = self._attempts, Attempt(bool(self.holds))
        attempts[weakref.ref(caller, lambda key: attempts.pop(key, None))] = attempt
        return attempt

    def succeed(self, hold: Hold) -> None:
        hold.delivered = True
        if self._attempts and not hold.explicit:
            self._attempts.pop(weakref.ref(hold.caller), None)
            self._attempts.pop(weakref.ref(hold.asker), None)

    def failure_of(self, caller: Caller | None) -> Attempt | None:
        attempt = self._attempts.get(weakref.ref(caller)) if self._attempts and caller else None
        return attempt if attempt and attempt.has_failed() else None

    def own(self, caller: Caller | None) -> list[Hold]:
        return [hold for hold in self.granted() if hold.delivered and _belongs(hold, caller)]

    def meant(self, caller: Caller | None, refused: bool) -> list[Hold]:
        """Returns the holds that a question is about: the caller's own, or else those of all users."""
        if own := self.own(caller):
            return own[-1:]
        if refused:  # so that it does not take another's hold for its own
            return []
        if caller and caller.origin and (outer := self.own(caller.origin)):
            return outer[-1:]
        return self.granted() or ([self.latest] if self.latest else [])

    def pick(self, caller: Caller, leaves_block: bool, by_proxy: bool) -> list[Hold] | None:
        """Returns the holds that a release ends: none if it is postponed, and None if it is refused.

        `by_proxy` says that the caller has left the release to another task, so that its order is unknown.
        """
        own = self.own(caller)[::-1]
        if not leaves_block:
            own.sort(key=lambda hold: hold.scoped)
        loose = [hold for hold in own if not hold.scoped]
        if by_proxy and len(loose) > 1:
            return self._pick_any(loose)
        if picked := self.pick_first(own):
            return picked
        if self.failure_of(caller):
            return None
        outer = self.own(caller.origin) if caller.origin else []
        if outer and all(hold.scoped for hold in outer):
            return self.pick_first(outer[::-1])
        return self._pick_any([hold for hold in self.granted() if _is_open(hold, leaves_block)])

    def pick_first(self, holds: list[Hold]) -> list[Hold] | None:
        for hold in holds:
            if self.holds.pop(hold, False):  # else another thread was faster
                return [hold]
        return None

    def _pick_any(self, holds: list[Hold]) -> list[Hold] | None:
        if len(holds) > 1 and (self._unclear or any(hold.slots_read for hold in holds)):
            self._unclear.append(set(holds))
            return []
        # Any of them will do. A caller that still runs may want to release its own.
        return self.pick_first(sorted(holds, key=lambda hold: not hold.asker.task_has_ended()))

    def clarified(self) -> list[Hold]:
        """Returns holds that postponed releases must have meant, because there are as many of those.

        Call it again after ending them, until it returns none.
        """
        if not self._unclear:
            return []
        releases, live = self._unclear.copy(), set(self.granted())
        candidates: set[Hold] = set()
        count = 0
        for release in sorted(releases, key=lambda release: len(release & live)):
            if release.isdisjoint(live):
                self._forget(release)
                continue
            candidates |= release & live
            count += 1
            if len(candidates) <= count:
                return list(candidates)
        return []

    def _forget(self, release: set[Hold]) -> None:
        with contextlib.suppress(ValueError):  # another thread was faster
            self._unclear.remove(release)


def _belongs(hold: Hold, caller: Caller | None) -> bool:
    if hold.explicit or caller is None:
        return False
    if caller is hold.caller or caller is hold.asker:
        return True
    return caller is hold.heir and hold.asker.task_has_ended()


def _is_open(hold: Hold, leaves_block: bool) -> bool:
    """As in `threading`, a user may release what another has acquired, but not under its block."""
    if hold.explicit or not hold.delivered:
        return False
    return not (hold.in_statement if leaves_block else hold.scoped)
