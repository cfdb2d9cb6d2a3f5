"""The decisions of a fleet's workers, in virtual time, with drawn delays and faults."""

import heapq
import itertools
import math
import os
import random
import unittest
from collections.abc import Callable
from dataclasses import dataclass
from unittest import mock

from dlm._share import MOST_WAITING, PAUSE, Lookups, Share, share_of

SEEDS = int(os.environ.get("FLEET_SEEDS", "40"))
SETTLING = 60.0  # longer than a lease, the slowest work and a hanging watch together


@dataclass(eq=False)
class Claim:
    worker: Worker
    partition: int = -1
    token: int = 0
    expired: bool = False
    returned: float = -math.inf  # when work under it last did


class Fleet:
    """A model of the two semaphores, and the judge of the work."""

    def __init__(self, seed: int) -> None:
        self.random, self.now = random.Random(seed), 0.0
        self.partitions = self.random.choice([1, 2, 3, 7, 16, 150])
        self.latency = self.random.choice([0.001, 0.075, 0.4])
        self.joined: list[Worker] = []  # the members, and then those that wait
        self.holders: dict[int, Claim] = {}
        self.waiters: list[Claim] = []
        self.working: set[Claim] = set()
        self.started: dict[int, int] = {}  # by partition: the highest token
        self.moves = self.waits_for_own = 0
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

    def members(self) -> list[Worker]:
        return self.joined[: self.partitions]

    def set_joined(self, joined: list[Worker]) -> None:
        self.joined = joined
        for worker in self.members():
            worker.token = worker.token or next(self._numbers)
            worker.receive(worker.on_event)

    def acquire(self, claim: Claim) -> None:
        self.waiters.append(claim)
        self._serve()

    def release(self, claim: Claim) -> None:
        if claim in self.waiters:
            self.waiters.remove(claim)
        elif self.holders.get(claim.partition) is claim:
            del self.holders[claim.partition]
        self._serve()

    def _serve(self) -> None:
        while self.waiters and len(self.holders) < self.partitions:
            claim = self.waiters.pop(0)
            claim.partition = next(slot for slot in itertools.count() if slot not in self.holders)
            claim.token, self.holders[claim.partition] = next(self._numbers), claim
            claim.worker.receive(lambda c=claim: c.worker.on_grant(c))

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

    def count(self, worker: Worker) -> int:
        return sum(claim.worker is worker for claim in self.working)

    def settle(self) -> None:
        self.run_for(SETTLING)
        counts = [self.count(worker) for worker in self.members()]
        assert sorted(claim.partition for claim in self.working) == list(range(self.partitions)), "idle"
        assert sum(counts) == self.partitions and max(counts) - min(counts) <= 1, f"unbalanced: {counts}"
        assert not self.waiters, "an acquire waits in a balanced fleet"


class Worker:
    def __init__(self, fleet: Fleet) -> None:
        self.fleet, self.share, self.lookups = fleet, Share[Claim](self), Lookups()
        self.token, self.member, self.left, self.dead = 0, False, False, False
        self.hangs = fleet.random.random() < 0.2  # its watch
        self.stopping = fleet.random.choice([0, 0.1, 8])
        self.looked_up: list[float] = []
        self.runs: dict[int, Claim] = {}
        self._asked: set[Claim] = set()
        self._sent = self._received = self._timer = 0.0
        self.send(lambda: fleet.set_joined([*fleet.joined, self]))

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
        now, moment = self.fleet.now, math.inf
        if self.member and not self.left:
            if now >= self.lookups.next(watched=True):
                self._look_up()
            moment = self.lookups.next(watched=True)
        moment = min(moment, self.share.advance(now))
        if moment not in (math.inf, self._timer):
            self._timer = moment
            self.fleet.at(moment, self.step)

    def _look_up(self) -> None:
        def read() -> None:
            tokens = [worker.token for worker in self.fleet.members()]
            self.receive(lambda: end(tokens))

        def end(tokens: list[int]) -> None:
            self.lookups.on_end(self.fleet.now, failed=False)
            if not self.left:
                self.share.due = share_of(self.fleet.partitions, tokens, self.token)

        assert not self.looked_up or self.fleet.now >= self.looked_up[-1] + 0.25, "lookups are too close"
        self.looked_up.append(self.fleet.now)
        self.lookups.on_begin(self.fleet.now)
        self.send(read)

    def on_event(self) -> None:
        self.member = True
        if not self.hangs:
            self.lookups.on_change()

    def on_grant(self, claim: Claim) -> None:
        self.fleet.waits_for_own += claim.partition in self.runs
        self._asked.discard(claim)
        self.share.on_grant(claim, claim.partition)

    def _resign(self) -> None:
        self.fleet.set_joined([worker for worker in self.fleet.joined if worker is not self])

    def leave(self) -> None:
        self.left, self.share.due = True, 0
        self.send(self._resign)
        self.step()

    def crash(self) -> None:
        def expire() -> None:
            self._resign()
            for claim in [*self.fleet.waiters, *self.fleet.holders.values()]:
                if claim.worker is self:
                    self.fleet.release(claim)

        self.dead = True
        self.fleet.working -= set(self.runs.values())
        self.fleet.at(self.fleet.now + 15, expire)

    def return_from(self, claim: Claim) -> None:
        if self.runs.get(claim.partition) is claim:
            del self.runs[claim.partition]
            self.fleet.working.remove(claim)
            claim.returned = self.fleet.now
            self.share.on_return(claim.partition, self.fleet.now)

    def ask(self) -> Claim:
        self._asked.add(claim := Claim(self))
        assert len(self._asked) <= MOST_WAITING, "too many acquires wait"
        self.send(lambda: self.fleet.acquire(claim))
        return claim

    def release(self, claim: Claim) -> None:
        assert claim not in self.fleet.working, "a partition is released under its work"
        self._asked.discard(claim)
        self.send(lambda: self.fleet.release(claim))

    def start_work(self, partition: int, claim: Claim) -> None:
        assert not self.left, "work starts after the leave"
        self.fleet.on_start(claim)
        self.runs[partition] = claim

    def report_delay(self, partition: int) -> None:
        assert partition in self.runs

    def stop_work(self, partition: int) -> None:
        claim = self.runs[partition]
        done = self.fleet.now + self.fleet.random.uniform(0, self.stopping)
        self.fleet.at(done, lambda: self.step(lambda: self.return_from(claim)))


def disturb(fleet: Fleet, workers: list[Worker]) -> None:
    """Causes one change or fault, and keeps at least one worker."""
    kind = fleet.random.choice(["join", "join", "leave", "crash", "revoke", "expire", "return"])
    if kind == "join":
        workers.append(Worker(fleet))
    elif kind in ("leave", "crash"):
        if len(workers) > 1:
            getattr(workers.pop(fleet.random.randrange(len(workers))), kind)()
    elif fleet.holders:
        claim = fleet.random.choice(list(fleet.holders.values()))
        worker = claim.worker
        if kind == "return":
            worker.step(lambda: worker.return_from(claim))
            return
        worker.receive(lambda: worker.share.on_loss(claim, fleet.now))
        if kind == "expire":
            claim.expired = True
            fleet.release(claim)


def play(seed: int) -> Fleet:
    fleet = Fleet(seed)
    workers = [Worker(fleet)]
    for _ in range(2):
        for _ in range(20):
            disturb(fleet, workers)
            fleet.run_for(fleet.random.choice([0, 0.01, 0.3, 2]))
        fleet.settle()

        fleet.moves = 0
        workers.append(Worker(fleet))
        fleet.settle()
        assert fleet.moves == fleet.count(workers[-1]), "a join has caused needless moves"

        leaver = workers.pop(fleet.random.randrange(len(workers)))
        fleet.moves, needed = 0, fleet.count(leaver)
        fleet.random.choice([leaver.leave, leaver.crash])()
        fleet.settle()
        assert fleet.moves == needed, "a leave has caused needless moves"
    for worker in fleet.members():
        assert worker.looked_up[-1] - worker.looked_up[-2] >= 5 - 1e-9, "too many lookups at rest"
    return fleet


class Decisions(unittest.TestCase):
    def test_drawn_fleets(self) -> None:
        waits_for_own = 0
        for seed in range(SEEDS):
            with self.subTest(seed=seed):
                waits_for_own += play(seed).waits_for_own
        self.assertGreater(waits_for_own, 0, "no worker got a partition whose old work still ran")

    def test_surplus_goes_waiters_first_and_newest_first(self) -> None:
        effects = mock.Mock(**{"ask.side_effect": "abcde"})
        share = Share[str](effects)
        share.due = 5
        share.advance(0)
        for hold, partition in ("b", 7), ("a", 8), ("c", 6):
            share.on_grant(hold, partition)
        effects.reset_mock()
        share.due = 1
        share.advance(0)
        share.on_grant("d", 9)
        call = mock.call
        want = [call.release("e"), call.release("d"), call.stop_work(6), call.stop_work(8)]
        self.assertEqual(effects.mock_calls, want)

    def test_loss_pauses_and_second_grant_ends_the_first_hold(self) -> None:
        effects = mock.Mock(**{"ask.side_effect": "abcd"})
        share = Share[str](effects)
        share.due = 3
        share.advance(0)
        share.on_grant("a", 0)
        effects.reset_mock()
        share.on_loss("c", 10)
        share.on_grant("b", 0)
        self.assertEqual(share.advance(10), 10 + PAUSE)
        share.on_return(0, 10)
        call = mock.call
        want = [call.release("c"), call.stop_work(0), call.report_delay(0)]
        want += [call.release("a"), call.start_work(0, "b")]
        self.assertEqual(effects.mock_calls, want)

    def test_oldest_members_get_the_remainder(self) -> None:
        self.assertEqual([share_of(11, [30, 9, 20], own) for own in (9, 20, 30)], [4, 4, 3])

    def test_lookup_without_the_worker_decides_nothing(self) -> None:
        self.assertIsNone(share_of(4, [1, 2], 3))

    def test_lookups(self) -> None:
        lookups = Lookups()
        lookups.on_begin(0)
        lookups.on_change()
        lookups.on_change()
        self.assertEqual(lookups.next(watched=True), math.inf)
        lookups.on_end(0.1, failed=False)
        self.assertEqual(lookups.next(watched=True), 0.25)
        lookups.on_begin(1)
        lookups.on_end(9, failed=False)
        self.assertEqual((lookups.next(watched=True), lookups.next(watched=False)), (14, 10))
        lookups.on_begin(14)
        lookups.on_change()
        lookups.on_end(14, failed=True)
        self.assertEqual(lookups.next(watched=True), 14 + PAUSE)
