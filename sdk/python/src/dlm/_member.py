"""All decisions of one worker: its membership, its share and its health. It has no clock, thread or I/O."""

import math
from collections.abc import Collection
from typing import Protocol

from . import _share
from ._contact import Contact
from ._errors import Error
from ._health import REFUSAL_PAUSE, UNWELL, UNWELL_HUNG, Health, Values
from ._records import LockInfo
from ._rollcall import Lookups, Peer, RollCall, member_value, peer_of
from ._share import PAUSE, Partition, Share
from ._status import PartitionState, PartitionStatus, WorkerState, WorkerStatus


class Effects[H](_share.Effects[H], Protocol):
    def join(self, value: str) -> H:
        """Begins the acquire of the membership. `on_membership` or `resign` follows."""

    def resign(self, membership: H) -> None:
        """Cancels that acquire, or releases its hold. A lookup in flight gets no result."""

    def is_watched(self) -> bool:
        """Reports whether `lookups.on_change` follows each change."""

    def look_up(self) -> None:
        """`on_lookup` or `on_failed_lookup` follows."""

    def set_value(self, hold: H, value: str) -> None:
        """`on_value` or `on_refusal` follows."""

    def warn(self, message: str) -> None: ...

    def describe(self, hold: H) -> tuple[str, int]:
        """Returns the name of a partition's slot, and its token. Any thread may call it."""


class Member[H]:
    """Call `advance` after each change, and at the moment that it returns.

    Call `values.forget` for each partition that is released.
    """

    def __init__(self, effects: Effects[H], name: str, grace: float, now: float) -> None:
        self.share = Share(effects, grace)
        self.values = Values(effects.set_value)
        self.contact = Contact(name, effects.warn, now)
        self.lookups = Lookups()
        self.membership: H | None = None
        self.left = False
        self._effects, self._name = effects, name
        self._health = Health(self.share, self.values)
        self._own_value = Values(effects.set_value)  # it must not wait behind those of the partitions
        self._roll: RollCall | None = None  # once the membership is granted
        self._ttl, self._seen = math.inf, 0
        self._grants_before_lookup = 0
        self._joins_at = self._makes_room_from = -math.inf
        self._sickness: Error | None = None  # why it is unwell
        self._refused_until = -math.inf  # until then, its value stands refused, and no other is on its way
        self._joins_without_value = self._was_refused = False

    def on_membership(self, token: int, ttl: float) -> None:
        self._roll, self._ttl, self._seen, self.lookups = RollCall(token), ttl, 0, Lookups()
        self._refused_until, self._joins_without_value = -math.inf, False
        self.contact.on_answer()

    def resign(self, now: float) -> None:
        """The membership goes first, or the slowest work would keep all other partitions idle."""
        if self.membership:
            self._own_value = Values(self._effects.set_value)  # the next one does not inherit a pause
            self._effects.resign(self.membership)
        self.membership, self._roll, self._joins_at = None, None, now + PAUSE
        self.share.due = 0
        self.share.advance(now)

    def leave(self, now: float) -> None:
        self.left = True
        self.resign(now)

    def on_value(self, hold: H, failed: bool, now: float) -> None:
        (self._own_value if hold is self.membership else self.values).on_result(hold, failed, now)

    def on_refusal(self, hold: H, now: float) -> None:
        """A leader of 0.12 cannot change a value. The next lookup shows whether the membership has one."""
        if not self._was_refused:
            purpose = f"for {self._name!r} to move partitions away from unwell workers"
            self._effects.warn(f"the servers are too old {purpose}; upgrade them to 0.13")
        self._was_refused = True
        if hold is self.membership:
            self._own_value.on_refusal(hold, now)
            self._refused_until = now + REFUSAL_PAUSE
            self.lookups.on_change()
        else:
            self.values.on_refusal(hold, now)

    def on_failed_lookup(self, now: float) -> None:
        self.lookups.on_end(now, None)

    def on_lookup(self, found: LockInfo, in_service: Collection[int], now: float) -> None:
        """`in_service` has the numbers of all partitions."""
        members = [peer_of(one.token, one.value) for one in found.holders if not one.revoked]
        self.contact.on_answer()
        self.share.keep_only(in_service, self._grants_before_lookup, now)
        roll, membership = self._roll, self.membership
        if not roll or not membership or roll.token not in (member.token for member in members):
            self.lookups.on_end(now, len(members))
            return
        if now < self._refused_until and any(one.token == roll.token and one.answers for one in members):
            self._joins_without_value = True  # one that cannot change would stall every roll call
            self.resign(now)
            return
        self._seen = max(self._seen, *(member.token for member in members))
        self._own_value.want(membership, member_value(self._seen, self._health.word))
        # On a server that cannot change values, it has none, and the others take it for a worker of 0.12.
        own = Peer(roll.token, self._seen, self._health.word)
        members = [own if one.token == own.token and one.answers else one for one in members]
        self.share.due = roll.share(len(in_service), members, self.share.due, now)
        self.lookups.on_end(now, len(members), roll.awaits_answers)
        if found.waiters and now >= self._makes_room_from and all(one.health in UNWELL for one in members):
            self._makes_room_from = now + self._ttl
            self.resign(now)

    def advance(self, now: float) -> float:
        """Does what is due, and returns when more will be."""
        moments = [self.share.advance(now), self._check_health(now), self.values.advance(now)]
        if not self.left:
            moments += self._follow(now), self._own_value.advance(now), self.contact.advance(now)
        return min(moments)

    def _follow(self, now: float) -> float:
        if not self._roll:
            return self._join(now)
        if now >= self.lookups.next(self._effects.is_watched()):
            self._grants_before_lookup = self.share.grants
            self.lookups.on_begin(now)
            self.contact.on_request(now)
            self._effects.look_up()
        return self.lookups.next(self._effects.is_watched())

    def _join(self, now: float) -> float:
        if now < self._joins_at:
            return self._joins_at
        if not self.membership:
            self.contact.on_request(now)
            value = "" if self._joins_without_value else member_value(0, self._health.word)
            self.membership = self._effects.join(value)
        return math.inf

    def _check_health(self, now: float) -> float:
        health, word = self._health, self._health.word
        moment = health.advance(now, self._roll.witness if self._roll else 0)
        if health.word != word:
            self.lookups.on_change()
        if health.word not in UNWELL and not health.all_failing:
            self._sickness = None
        elif health.cause and (health.word != word or not self._sickness):
            self._fall_sick(_sickness_of(self._describe(health.cause), health.word == UNWELL_HUNG))
        return moment

    def _fall_sick(self, sickness: Error) -> None:
        if not self._sickness or self._sickness.reason != sickness.reason:
            self._effects.warn(f"a worker of {self._name!r} is unwell: {sickness}")
        self._sickness = sickness

    # Any thread may call these. They only read, and copy each table in one atomic step.

    def status(self, now: float, leaving: bool) -> WorkerStatus:
        partitions = self.share.working.copy() | self.share.held.copy()
        described = tuple(self._describe(partitions[number]) for number in sorted(partitions))
        return WorkerStatus(*self._state(now, leaving), described)

    def _state(self, now: float, leaving: bool) -> tuple[WorkerState, BaseException | None]:
        if leaving:
            return "stopped", None
        if now >= self.contact.cut_off_at:
            return "cut_off", self.contact.cause
        if sickness := self._sickness:
            return "unwell", sickness
        return "joined" if self.share.due else "standing_by", None

    def _describe(self, partition: Partition[H]) -> PartitionStatus:
        name, token = self._effects.describe(partition.hold)
        return PartitionStatus(partition.number, name, token, self._state_of(partition), partition.last_error)

    def _state_of(self, partition: Partition[H]) -> PartitionState:
        if partition.stopping:
            return "hung" if partition.overdue else "stopping"
        if self.share.working.get(partition.number, partition) is not partition:
            return "waiting"
        return "failing" if partition.failures else "running"


def _sickness_of(partition: PartitionStatus, hung: bool) -> Error:
    title = partition.name or partition.number
    if hung:
        return Error(f"the work on the lost partition {title} has not returned", "hung")
    cause = f"as on {title}: {partition.last_error!r}"
    sickness = Error(f"the work keeps failing on all its partitions, {cause}", "failing")
    sickness.__cause__ = partition.last_error
    return sickness
