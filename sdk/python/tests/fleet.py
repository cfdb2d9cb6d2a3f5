"""A model of a fleet's two locks in virtual time, with its workers' real decisions. It judges the work."""

import heapq
import itertools
import math
import random
from collections.abc import Callable, Collection
from dataclasses import dataclass

from dlm import LockInfo, Party
from dlm._health import MOST_SETTING
from dlm._member import Member
from dlm._rollcall import share_of
from dlm._share import MOST_WAITING, PAUSE

TTL = 15.0
GRACE = 5.0
SETTLING = 6 * TTL  # longer than a lease, the slowest work, a hanging watch and a spell as unwell


@dataclass(eq=False)
class Claim:
    """An acquire of a partition or of a membership, and later its hold."""

    worker: Worker
    value: str = ""
    partition: int = -1
    token: int = 0
    lost: bool = False
    expired: bool = False
    hangs: bool = False  # its work
    returned: float = -math.inf  # when work under it last did
    stopped: float = math.inf  # when that was told to stop


class Fleet:
    def __init__(self, seed: int, sizes: Collection[int] = (1, 2, 3, 7, 16, 150), pool: bool = False) -> None:
        self.random, self.now, self.pool = random.Random(seed), 0.0, pool
        self.in_service = set(range(self.random.choice(list(sizes))))
        self.latency = self.random.choice([0.001, 0.075, 0.4])
        self.joined: list[Claim] = []  # the members, and then those that wait
        self.holders: dict[int, Claim] = {}
        self.waiters: list[Claim] = []
        self.working: set[Claim] = set()
        self.started: dict[int, int] = {}  # by partition: the highest token
        self.poisoned: set[int] = set()
        self.leader_is_old = False  # then it refuses to set values
        self.moves = self.waits_for_own = self.refusals = 0
        self._events: list[tuple[float, int, Callable[[], object]]] = []
        self._numbers = itertools.count(1)

    def at(self, moment: float, action: Callable[[], object]) -> None:
        heapq.heappush(self._events, (max(moment, self.now), next(self._numbers), action))

    def run_for(self, duration: float) -> None:
        end = self.now + duration
        while self._events and self._events[0][0] <= end:
            self.now, _, action = heapq.heappop(self._events)
            action()
        self.now = end

    def members(self) -> list[Claim]:
        return self.joined[: None if self.pool else len(self.in_service)]

    def set_joined(self, joined: list[Claim]) -> None:
        self.joined = joined
        for claim in self.members():
            if not claim.token:
                claim.token = next(self._numbers)
                claim.worker.receive(lambda c=claim: c.worker.on_membership(c))
        self.tell_watches()

    def tell_watches(self) -> None:
        for claim in self.members():
            claim.worker.receive(claim.worker.on_event)

    def lookup(self) -> LockInfo:
        parties = [Party("", claim.token, value=claim.value) for claim in self.joined]
        return LockInfo("", tuple(parties[: len(self.members())]), tuple(parties[len(self.members()) :]))

    def set_pool(self, in_service: set[int]) -> None:
        self.in_service = in_service
        self.tell_watches()
        self._serve()

    def acquire(self, claim: Claim) -> None:
        self.waiters.append(claim)
        self._serve()

    def release(self, claim: Claim) -> None:
        if claim in self.joined:
            self.set_joined([other for other in self.joined if other is not claim])
        elif claim in self.waiters:
            self.waiters.remove(claim)
        elif self.holders.get(claim.partition) is claim:
            del self.holders[claim.partition]
        self._serve()

    def _serve(self) -> None:
        while self.waiters and (free := self.in_service - self.holders.keys()):
            claim = self.waiters.pop(0)
            claim.partition, claim.token = min(free), next(self._numbers)
            self.holders[claim.partition] = claim
            claim.worker.receive(lambda c=claim: c.worker.on_grant(c))
            if self.pool:
                self.tell_watches()

    def revoke(self, claim: Claim, after: float) -> None:
        """The partition is free after that time, even if its work has not returned."""

        def expire() -> None:
            claim.expired = True
            self.release(claim)

        claim.worker.receive(lambda: claim.worker.on_loss(claim))
        claim.lost = True
        self.at(self.now + after, expire)

    def on_start(self, claim: Claim) -> None:
        for other in self.working:
            if other.partition == claim.partition:
                assert other.worker is not claim.worker, "a worker runs a partition twice"
                assert other.expired or claim.expired, "work overlaps within its lease"
        latest = self.started.get(claim.partition, 0)
        assert claim.token >= latest or claim.expired, "a token has gone back"
        assert self.now >= claim.returned + PAUSE, "work has started again without a pause"
        self.moves += claim.token > latest
        self.started[claim.partition] = max(latest, claim.token)
        self.working.add(claim)

    def running(self) -> list[Claim]:
        return [claim for claim in self.working if claim.stopped == math.inf]

    def count(self, worker: Worker) -> int:
        return sum(claim.worker is worker for claim in self.running())

    def require_balance(self, workers: Collection[Worker]) -> None:
        counts = [self.count(worker) for worker in workers]
        assert sorted(claim.partition for claim in self.running()) == sorted(self.in_service), "idle"
        assert sum(counts) == len(self.in_service) and max(counts) - min(counts) <= 1, f"unbalanced: {counts}"
        assert not self.waiters, "an acquire waits in a balanced fleet"

    def settle(self) -> None:
        self.run_for(SETTLING)
        self.require_balance([claim.worker for claim in self.members()])


class OldMember(Member[Claim]):
    """A worker of release 0.12 divides the partitions among all holders."""

    def on_lookup(self, found: LockInfo, in_service: Collection[int], now: float) -> None:
        tokens = [holder.token for holder in found.holders]
        self.lookups.on_end(now, len(tokens))
        self.contact.on_answer()
        self.share.due = share_of(len(in_service), tokens, self.membership.token)


class Worker:
    def __init__(self, fleet: Fleet, old: bool = False) -> None:
        self.fleet, self.old, self.dead = fleet, old, False
        self.member = (OldMember if old else Member[Claim])(self, "fleet", GRACE, fleet.now)
        self.deaf = fleet.random.random() < 0.2  # whether its watch hangs
        self.stopping = fleet.random.choice([0, 0.1, 8])  # the longest that its work needs for that
        self.fails = False
        self.opened_with_values = not fleet.leader_is_old  # its session
        self.looked_up: list[float] = []
        self.warnings: list[str] = []
        self.runs: dict[int, Claim] = {}
        self._asked: set[Claim] = set()
        self._setting: set[Claim] = set()
        self._sent = self._received = self._timer = 0.0
        self.step()

    def _arrival(self, previous: float) -> float:
        return max(previous, self.fleet.now + self.fleet.random.uniform(0, self.fleet.latency))

    def send(self, action: Callable[[], object]) -> None:
        self._sent = self._arrival(self._sent)
        self.fleet.at(self._sent, action)

    def receive(self, action: Callable[[], object]) -> None:
        self._received = self._arrival(self._received)
        self.fleet.at(self._received, lambda: self.step(action))

    def step(self, action: Callable[[], object] = lambda: None) -> None:
        if self.dead:
            return
        action()
        moment = self.member.advance(self.fleet.now)
        if moment not in (math.inf, self._timer):
            self._timer = moment
            self.fleet.at(moment, self.step)

    def state(self) -> str:
        return self.member.status(self.fleet.now, self.member.left).state

    def on_membership(self, claim: Claim) -> None:
        if claim is self.member.membership:
            self.looked_up.clear()
            self.member.on_membership(claim.token, TTL)

    def on_event(self) -> None:
        if not self.deaf:
            self.member.lookups.on_change()

    def on_grant(self, claim: Claim) -> None:
        self.fleet.waits_for_own += claim.partition in self.runs
        self._asked.discard(claim)
        self.member.share.on_grant(claim, claim.partition, TTL, self.fleet.now)

    def on_loss(self, claim: Claim) -> None:
        self.member.share.on_loss(claim, self.fleet.now)

    def leave(self) -> None:
        self.step(lambda: self.member.leave(self.fleet.now))

    def crash(self) -> None:
        def expire() -> None:
            for claim in [*self.fleet.joined, *self.fleet.waiters, *self.fleet.holders.values()]:
                if claim.worker is self:
                    self.fleet.release(claim)

        def cancel_waiters() -> None:
            self.fleet.waiters = [claim for claim in self.fleet.waiters if claim.worker is not self]

        self.dead = True
        self.fleet.working -= set(self.runs.values())
        if self.fleet.random.random() < 0.5:  # the server may notice that nobody polls
            self.fleet.at(self.fleet.now + 2, cancel_waiters)
        self.fleet.at(self.fleet.now + TTL, expire)

    def return_from(self, claim: Claim, error: Exception | None = None, after: float = 0) -> None:
        def end() -> None:
            if self.runs.get(claim.partition) is claim and not claim.hangs:
                del self.runs[claim.partition]
                self.fleet.working.remove(claim)
                claim.returned = self.fleet.now
                self.member.share.on_return(claim.partition, error, self.fleet.now)

        self.fleet.at(self.fleet.now + after, lambda: self.step(end))

    def break_down(self) -> None:
        self.fails = True
        for claim in self.runs.values():
            self.return_from(claim, OSError("no database"))

    # The effects of the Member.

    def join(self, value: str) -> Claim:
        claim = Claim(self, value if self.opened_with_values and not self.old else "")
        self.send(lambda: self.fleet.set_joined([*self.fleet.joined, claim]))
        return claim

    def resign(self, membership: Claim) -> None:
        self.send(lambda: self.fleet.release(membership))

    def is_watched(self) -> bool:
        return True

    def look_up(self) -> None:
        def read() -> None:
            found, in_service = self.fleet.lookup(), self.fleet.in_service
            self.receive(lambda: end(found, in_service))

        def end(found: LockInfo, in_service: set[int]) -> None:
            if membership is self.member.membership:
                self.member.on_lookup(found, in_service, self.fleet.now)

        assert not self.looked_up or self.fleet.now >= self.looked_up[-1] + 0.25, "lookups are too close"
        self.looked_up.append(self.fleet.now)
        membership = self.member.membership
        self.send(read)

    def set_value(self, claim: Claim, value: str) -> None:
        def write() -> None:
            if self.fleet.leader_is_old:
                self.fleet.refusals += 1
                self.receive(refuse)
                return
            if not self.old and not (failed and self.fleet.random.random() < 0.5):
                claim.value = value
            if claim.partition < 0:
                self.fleet.tell_watches()
            self.receive(end)

        def refuse() -> None:
            self._setting.discard(claim)
            self.member.on_refusal(claim, self.fleet.now)

        def end() -> None:
            self._setting.discard(claim)
            self.member.on_value(claim, failed, self.fleet.now)

        assert claim not in self._setting, "two values of one hold could overtake each other"
        self._setting.add(claim)
        assert len(self._setting) <= MOST_SETTING + 1, "too many values are set at a time"
        failed = claim.partition >= 0 and self.fleet.random.random() < 0.05
        self.send(write)

    def warn(self, message: str) -> None:
        self.warnings.append(message)

    def describe(self, claim: Claim) -> tuple[str, int]:
        return "", claim.token

    def ask(self) -> Claim:
        self._asked.add(claim := Claim(self))
        assert len(self._asked) <= MOST_WAITING, "too many acquires wait"
        self.send(lambda: self.fleet.acquire(claim))
        return claim

    def release(self, claim: Claim) -> None:
        assert claim not in self.fleet.working, "a partition is released under its work"
        self._asked.discard(claim)
        self._setting.discard(claim)
        self.member.values.forget(claim)
        self.send(lambda: self.fleet.release(claim))

    def start_work(self, partition: int, claim: Claim) -> None:
        assert not self.member.left, "work starts after the leave"
        assert claim.returned == -math.inf or self.fleet.now < claim.returned + TTL / 3, "too long a pause"
        self.fleet.on_start(claim)
        self.runs[partition] = claim
        if self.fails or partition in self.fleet.poisoned:
            self.return_from(claim, OSError("no database"), after=self.fleet.random.uniform(0, 0.5))

    def report_delay(self, partition: int) -> None:
        assert partition in self.runs

    def stop_work(self, partition: int) -> None:
        claim = self.runs[partition]
        claim.stopped = self.fleet.now
        self.return_from(claim, OSError("interrupted"), after=self.fleet.random.uniform(0, self.stopping))

    def abort_work(self, partition: int) -> None:
        claim = self.runs[partition]
        assert claim.lost or self.fleet.now >= claim.stopped + GRACE, "work is aborted within its grace"
