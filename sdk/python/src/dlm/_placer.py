"""Finds a session for each hold of one TTL, and keeps those sessions alive.

The holds share one session. Another is opened only for an acquire that does not fit: a session can be in
the queue of an exclusive lock only once, and its window limits its waiters. One request renews them all.
Beyond a few acquires of one lock, or if no session can be added, the others wait in the process, in order.
A group counts for each of its locks, and no later acquire of any of them passes it.
"""

import asyncio
import copy
import functools
import math
from collections.abc import Callable, Iterable

from . import _background, _clock
from ._claim import Claim, State
from ._errors import Error, LimitExceeded, NotAcquired, Unavailable
from ._hold import Hold
from ._opener import Opener
from ._queues import Queues
from ._request import lock_of_queue
from ._route import Route
from ._session import Session

_MOST_EXCLUSIVE_WAITERS = 8  # of one lock, in the server's queue
_MOST_SHARED_WAITERS = 256
_MOST_SESSIONS = 64
_FULL_PAUSE = 5.0  # after a limit or quota has refused a further session


class SessionPlacer:
    def __init__(self, opener: Opener, ttl: float | None, on_empty: Callable[[], None]) -> None:
        self._opener, self._ttl, self._on_empty = opener, ttl, on_empty
        self._retry_for, self._background = opener.cluster.retry_for, _background.current()
        self.closed = False  # whether its client is
        self._sessions: list[Session] = []
        self._backlog = Queues()  # the holds that have no claim
        self._crowded_out: dict[Hold, None] = {}  # those of them that found all windows full, in order
        self._asking = Queues()  # the holds that have a claim and no grant
        self._claims: dict[Hold, Claim] = {}  # of those
        self._opening: asyncio.Task[None] | None = None
        # Opening a session leaves a connection for its renewals.
        self._route = Route(
            opener.cluster, tokens=opener.cluster.tokens.for_opens, lasting=True, reserved=True
        )
        self._full: Error | None = None  # why no session can be added
        self._full_until = -math.inf
        self._timer: asyncio.TimerHandle | None = None

    def add(self, hold: Hold) -> None:
        hold.await_grant(self._withdraw)
        if hold.give_up < math.inf:
            hold.set_timer(hold.give_up, lambda: self._time_out(hold))
        if not self._send(hold):
            self._backlog.append(hold)

    def _withdraw(self, hold: Hold) -> None:
        if claim := self._take_claim(hold):
            claim.withdraw(moves=False)
        else:
            self._leave_backlog(hold)
            hold.released.settle()
        self._place(hold.queues)
        if self._opening and not self._backlog.by_lock and self._route.failures:
            self._opening.cancel()
            self._opening = None
            self.maintain_at(_clock.now())

    def _leave_backlog(self, hold: Hold) -> None:
        self._backlog.remove(hold)
        self._crowded_out.pop(hold, None)

    def _take_claim(self, hold: Hold) -> Claim | None:
        if claim := self._claims.pop(hold, None):
            self._asking.remove(hold)
        return claim

    def _place(self, names: Iterable[str]) -> None:
        """Sends as many of the locks' backlog to the server as may go."""
        pending, tried = list(names), None
        for name in pending:
            hold = self._backlog.first(name)
            if hold is None or hold is tried:  # a group is not tried again for each of its locks
                continue
            tried = hold
            if self._send(hold):
                self._leave_backlog(hold)
                pending += hold.queues

    def _send(self, hold: Hold) -> bool:
        """Gives a hold a claim, or reports that it has to wait in the backlog."""
        if (self._backlog.by_lock and not self._backlog.is_next(hold)) or not self._may_ask(hold):
            return False
        for session in self._sessions:
            if claim := session.claim(hold):
                self._asking.append(hold)
                self._claims[hold] = claim
                return True
        if not self._has_room():
            self._crowded_out[hold] = None
        if not self._opening and not (self._sessions and _clock.now() < self._full_until):
            self._opening = self._background.spawn(self._open())
        return False

    def _has_room(self) -> bool:
        return any(session.has_room() for session in self._sessions)

    def _may_ask(self, hold: Hold) -> bool:
        if hold.behind and hold.is_behind():
            return False
        for name in hold.queues:
            if name in self._asking.by_lock and self._is_crowded(name, hold.request.shared):
                return False
        return True

    def _is_crowded(self, name: str, shared: bool) -> bool:
        if shared:
            return len(self._asking.of(name)) >= _MOST_SHARED_WAITERS
        return len(self._impassable(name)) >= _MOST_EXCLUSIVE_WAITERS

    def _impassable(self, name: str) -> list[Hold]:
        """Leaves out the waiters for slots. In a pool, those may be disabled, and then others may pass."""
        return [hold for hold in self._asking.of(name) if not hold.request.takes_slots()]

    def update(self, claim: Claim) -> None:
        if claim.state is State.HELD:
            self._take_claim(claim.hold)
        while self._crowded_out and self._has_room():
            hold = next(iter(self._crowded_out))
            del self._crowded_out[hold]
            self._place(hold.queues)
        if self._backlog.by_lock:
            self._place(claim.hold.queues)

    def requeue(self, claims: list[Claim]) -> None:
        """Puts the users of claims back at the front of the backlog."""
        moved = Queues()
        for claim in claims:
            claim.withdraw(moves=True)
            moved.append(claim.hold)
        for claim in claims:
            self._take_claim(claim.hold)
        self._backlog.prepend(moved)
        self._place(moved.by_lock)
        for claim in claims:
            for release in claim.hold.behind:
                release.then(functools.partial(self._place, claim.hold.queues))

    async def _open(self) -> None:
        try:
            if sum(not session.retired for session in self._sessions) >= _MOST_SESSIONS:
                raise LimitExceeded(f"this client's {_MOST_SESSIONS} sessions are full of waiters", "limit")
            idle = next((one for one in self._sessions if one.window.idle and not one.retired), None)
            if not idle or not await idle.resume():
                opened = await self._opener.open(self._ttl, _clock.now() + self._retry_for, self._route)
                self._sessions.append(Session(self, self._opener, opened))
            self._full, self._opening = None, None
            self._place(self._backlog.by_lock)  # before the session could count as unused
        except Error as e:
            self._route.failures.clear()
            if isinstance(e, LimitExceeded) and self._sessions:
                self._full, self._full_until = e, _clock.now() + _FULL_PAUSE
            else:
                self._refuse_starved(e)
            self._opening = None
        self.maintain_at(_clock.now())

    def _refuse_starved(self, error: Error) -> None:
        # A hold that came later gets its own `retry_for`.
        latest = _clock.now() - self._retry_for if isinstance(error, Unavailable) else math.inf
        for hold in reversed(self._backlog.holds()):
            if self._may_ask(hold) and hold.started <= latest + _clock.TICK:
                hold.fail(copy.copy(error))  # one for each traceback

    def maintain_at(self, moment: float) -> None:
        moment = min(moment, _clock.now() + _clock.TICK)
        if self._timer is None or moment < self._timer.when():
            if self._timer:
                self._timer.cancel()
            self._timer = self._background.loop.call_at(moment, self._maintain)

    def _maintain(self) -> None:
        self._timer = None
        self._background.take_posts()
        now = _clock.now()
        self._opener.cluster.tokens.maintain(now)
        for session in self._sessions:
            self.maintain_at(max(session.maintain(now), now + 0.005))
        self._sessions = [session for session in self._sessions if not session.window.dropped]
        if any(session.is_due(now) for session in self._sessions):
            for session in self._sessions:  # together, so that they share a request
                session.renew()
        if not self._opening:
            self._place(self._backlog.by_lock)
        self._fail_stalled(now - self._retry_for)
        if not (self._sessions or self._backlog.by_lock or self._opening or self._timer):
            self._on_empty()

    def _time_out(self, hold: Hold) -> None:
        """The server ends the wait of a hold that has a claim, unless it does not answer."""
        if hold not in self._claims and self.is_blocked(hold):
            hold.fail(NotAcquired("timed out waiting for it", "wait_timeout"))
        elif not hold.allow_grace(lambda: self._time_out(hold)):
            hold.fail(self.why_undecided(hold))

    def is_blocked(self, hold: Hold) -> bool:
        """Reports whether a hold is known to wait for other users of its locks."""
        if claim := self._claims.get(hold):
            return claim.queued
        return any(map(self._is_busy, self._backlog.awaited_locks(hold)))

    def why_undecided(self, hold: Hold) -> Error:
        if self._full and hold not in self._claims:
            return LimitExceeded(str(self._full), self._full.reason)
        return self.stall(hold).error()

    def _is_busy(self, name: str) -> bool:
        """Reports whether a wait for a lock may time out without asking the server."""
        first = self._backlog.first(name)
        awaits_session = first and self._may_ask(first) and not self._full
        if awaits_session:
            return any(self._claims[hold].queued for hold in self._impassable(name))
        return self._is_taken(name)

    def _is_taken(self, name: str) -> bool:
        """Reports whether other users of a lock are what keeps its backlog from the server."""
        if any(self._claims[hold].queued for hold in self._asking.of(name)):
            return True
        first = self._backlog.first(name)
        if not self._full or not first:
            return False
        return any(session.excludes(lock_of_queue(name), first.request.shared) for session in self._sessions)

    def stall(self, hold: Hold) -> Route:
        claim = self._claims.get(hold)
        if claim is None and (self._opening or not self._sessions):
            return self._route  # the opening has its own deadline
        queued = claim.queued if claim else any(map(self._is_taken, hold.queues))
        return (claim or self._sessions[-1]).window.channel.stall(queued)

    def _fail_stalled(self, latest: float) -> None:
        if not any(session.window.channel.stall().owed_since <= latest for session in self._sessions):
            return
        for hold in [*self._backlog.holds(), *self._claims]:
            route = self.stall(hold)
            if max(route.owed_since, hold.started) <= latest:
                hold.fail(route.error())

    def retire(self, closed: bool) -> bool:
        """Retires the sessions without users, or all of a closed client. Reports whether none is closing."""
        self.closed = closed
        for session in self._sessions:
            if closed or not session.has_users():
                session.retire()
        return not any(session.window.closing and not session.window.dropped for session in self._sessions)
