"""The decisions of a fleet's workers, in virtual time, with drawn delays and faults."""

import math
import os
import unittest
from collections.abc import Callable
from unittest import mock

from fleet import GRACE, SETTLING, TTL, Fleet, Worker

from dlm._contact import Contact
from dlm._member import Member
from dlm._rollcall import Lookups, Peer, RollCall, member_value, peer_of, share_of
from dlm._share import PAUSE, Share

SEEDS = int(os.environ.get("FLEET_SEEDS", "40"))


def disturb(fleet: Fleet, workers: list[Worker], share_of_old: float) -> None:
    """Causes one change or fault, and keeps at least one worker."""
    kind = fleet.random.choice(["join", "join", "leave", "crash", "revoke", "expire", "return", "pool"])
    if kind == "join":
        workers.append(Worker(fleet, old=fleet.random.random() < share_of_old))
    elif kind in ("leave", "crash"):
        if len(workers) > 1:
            getattr(workers.pop(fleet.random.randrange(len(workers))), kind)()
    elif kind == "pool":
        if fleet.pool:
            fleet.set_pool(fleet.in_service ^ set(fleet.random.sample(range(20), 3)))
    elif fleet.holders:
        claim = fleet.random.choice(list(fleet.holders.values()))
        if kind == "return":
            claim.worker.return_from(claim, fleet.random.choice([None, OSError()]))
        else:
            fleet.revoke(claim, after=0 if kind == "expire" else TTL)


def changes(seed: int) -> Fleet:
    pool = seed % 3 == 0
    fleet = Fleet(seed, (1, 2, 7, 16), pool) if pool else Fleet(seed)
    share_of_old = 0.5 if seed % 3 == 1 else 0
    workers = [Worker(fleet)]
    for _ in range(2):
        for _ in range(20):
            disturb(fleet, workers, share_of_old)
            fleet.run_for(fleet.random.choice([0, 0.01, 0.3, 2]))
        fleet.settle()

        fleet.moves = 0
        workers.append(Worker(fleet, old=fleet.random.random() < share_of_old))
        fleet.settle()
        assert fleet.moves == fleet.count(workers[-1]), "a join has caused needless moves"

        leaver = workers.pop(fleet.random.randrange(len(workers)))
        fleet.moves, needed = 0, fleet.count(leaver)
        fleet.random.choice([leaver.leave, leaver.crash])()
        fleet.settle()
        assert fleet.moves == needed, "a leave has caused needless moves"
    for claim in fleet.members():
        *_, earlier, latest = claim.worker.looked_up
        assert latest - earlier >= 5 - 1e-9, "too many lookups at rest"
    return fleet


def settled(seed: int, count: int, sizes: tuple[int, ...] = (12, 64, 150)) -> tuple[Fleet, list[Worker]]:
    fleet = Fleet(seed, sizes, pool=seed % 3 == 0 and max(sizes) > count)
    workers = [Worker(fleet) for _ in range(count)]
    fleet.settle()
    fleet.moves = 0
    return fleet, workers


def quick_join(seed: int) -> None:
    fleet = Fleet(seed, (12, 64))
    fleet.latency = 0.001
    workers = []
    for _ in range(4):
        workers.append(Worker(fleet))
        workers[-1].deaf, workers[-1].stopping = False, 0.1
        fleet.run_for(1)
        fleet.require_balance(workers)


def crash_loop(seed: int) -> None:
    fleet, (*healthy, sick) = settled(seed, 4)
    lives, down = fleet.random.choice([0.05, 0.5, 2]), fleet.random.choice([0.1, 1, 5])
    running = []
    for _ in range(int(6 * TTL / (lives + down))):
        sick.crash()
        fleet.run_for(down)
        running.append(len(fleet.running()))
        sick = Worker(fleet)
        fleet.run_for(lives)
    mean = sum(running) / len(running) / len(fleet.in_service)
    assert mean >= 2 / 3, f"{mean:.2f} of the partitions run, if a copy lives {lives} s and is down {down} s"
    fleet.run_for(SETTLING)
    fleet.require_balance([*healthy, sick])


def hung_work(seed: int) -> None:
    """With a single partition, the other workers stand by."""
    fleet, workers = settled(seed, 3, (1,) if seed % 4 == 1 else (4, 12))
    claim = fleet.holders[0]
    claim.hangs = True
    fleet.revoke(claim, after=fleet.random.choice([0, TTL]))
    fleet.run_for(3 * TTL)
    fleet.require_balance([worker for worker in workers if worker is not claim.worker])
    claim.worker.member.contact.on_answer()  # the model does not tell a worker that it is queued
    assert claim.worker.state() == "unwell" and "is unwell" in claim.worker.warnings[0]
    claim.hangs = False
    claim.worker.return_from(claim)
    fleet.settle()


def hung_move(seed: int) -> None:
    """Its partition stays taken, until an operator revokes it."""
    fleet, [worker] = settled(seed, 1, (2,))
    claim = fleet.holders[1]
    claim.hangs = True
    other = Worker(fleet)
    fleet.run_for(GRACE + GRACE - 0.5)
    assert claim.value == ""
    fleet.run_for(SETTLING)
    assert (claim.value, worker.state(), fleet.moves) == ("hung", "joined", 0)
    fleet.revoke(claim, after=0)
    fleet.run_for(3 * TTL)
    fleet.require_balance([other])


def hung_alone(seed: int) -> None:
    fleet, _ = settled(seed, 1, (12,))
    fleet.holders[0].hangs = True
    fleet.revoke(fleet.holders[0], after=0)
    fleet.run_for(SETTLING)
    assert (len(fleet.running()), fleet.moves) == (11, 0), "nobody else could take its partitions"


def broken_worker(seed: int) -> None:
    fleet, workers = settled(seed, 3)
    broken = workers.pop(fleet.random.randrange(3))
    broken.break_down()
    fleet.run_for(TTL)
    assert fleet.moves == 0, "a short failure has moved partitions"
    fleet.run_for(3 * TTL)
    fleet.require_balance(workers)
    assert broken.state() == "unwell"
    broken.fails = False
    fleet.settle()
    assert broken.state() == "joined"


def broken_beside_old(seed: int) -> None:
    fleet = Fleet(seed, (12,))
    broken, *_ = Worker(fleet), Worker(fleet), Worker(fleet, old=True)
    fleet.settle()
    fleet.moves = 0
    broken.break_down()
    fleet.run_for(SETTLING)
    assert (fleet.moves, len(fleet.holders)) == (0, 12), "a worker of 0.12 takes no further share"


def common_failure(seed: int) -> None:
    fleet, workers = settled(seed, 3)
    for worker in workers:
        worker.break_down()
        fleet.run_for(fleet.random.uniform(0, 2))
    fleet.run_for(SETTLING)
    assert {claim.value for claim in fleet.holders.values()} == {"failing"}
    assert {worker.state() for worker in workers} == {"unwell"}
    for worker in workers:
        worker.fails = False
        fleet.run_for(fleet.random.uniform(0, 2))
    fleet.settle()
    assert fleet.moves == 0, "everybody's failure has moved partitions"
    assert {claim.value for claim in fleet.holders.values()} == {""}
    assert {worker.state() for worker in workers} == {"joined"}


def poison(seed: int) -> None:
    fleet, workers = settled(seed, 3, (3, 4, 12))
    claim = fleet.holders[fleet.random.choice(sorted(fleet.in_service))]
    fleet.poisoned.add(claim.partition)
    claim.worker.return_from(claim, OSError())
    fleet.run_for(2 * SETTLING)
    assert fleet.moves == 0, "a poison partition has moved partitions"
    assert [other for other in fleet.holders.values() if other.value] == [claim]
    is_only_one = len(claim.worker.member.share.held) == 1
    assert sum("failing" in member.value for member in fleet.members()) == is_only_one
    assert {worker.state() for worker in workers} == {"joined"}


def upgrade(seed: int) -> None:
    fleet = Fleet(seed, (7, 16))
    fleet.leader_is_old = True
    workers = [Worker(fleet) for _ in range(3)]
    fleet.settle()
    fleet.run_for(fleet.random.uniform(0, 60))
    assert fleet.refusals <= len(workers) * (1 + fleet.now // 60), "refused values are repeated too often"
    fleet.leader_is_old, fleet.moves, members = False, 0, fleet.members()
    fleet.run_for(70)
    assert [claim.value for claim in members] == [f"seen={members[-1].token}"] * 3
    assert (fleet.members(), fleet.moves) == (members, 0)
    assert all(len(worker.warnings) == 1 and "too old" in worker.warnings[0] for worker in workers)


def rollback(seed: int) -> None:
    fleet = Fleet(seed, (7, 16))
    workers = [Worker(fleet) for _ in range(3)]
    fleet.settle()
    fleet.leader_is_old = True
    workers.append(Worker(fleet))
    fleet.settle()
    members = fleet.members()
    assert [claim.value for claim in members] == [""] * 4
    fleet.settle()
    fleet.leader_is_old = False
    fleet.run_for(70)
    assert fleet.members() == members and all(claim.value for claim in members)
    assert all(len(worker.warnings) == 1 for worker in workers)


class Drawn(unittest.TestCase):
    def play[T](self, story: Callable[[int], T]) -> list[T]:
        results = []
        for seed in range(SEEDS):
            with self.subTest(story.__name__, seed=seed):
                results.append(story(seed))
        return results

    def test_changes_and_faults(self) -> None:
        waits_for_own = sum(fleet.waits_for_own for fleet in self.play(changes))
        self.assertGreater(waits_for_own, 0, "no worker got a partition whose old work still ran")

    def test_join_is_balanced_within_a_second(self) -> None:
        self.play(quick_join)

    def test_crash_loop_harms_only_its_own_share(self) -> None:
        self.play(crash_loop)

    def test_leader_of_release_0_12(self) -> None:
        self.play(upgrade)
        self.play(rollback)

    def test_hung_work(self) -> None:
        self.play(hung_work)
        self.play(hung_move)
        self.play(hung_alone)

    def test_broken_worker(self) -> None:
        self.play(broken_worker)
        self.play(broken_beside_old)

    def test_failures_that_move_nothing(self) -> None:
        self.play(common_failure)
        self.play(poison)


def share_with(due: int) -> tuple[Share[str], mock.Mock]:
    effects = mock.Mock(**{"ask.side_effect": "abcdef"})
    share = Share[str](effects, GRACE)
    share.due = due
    share.advance(0)
    return share, effects


class Decisions(unittest.TestCase):
    def test_surplus_goes_waiters_first_and_newest_first(self) -> None:
        share, effects = share_with(5)
        for hold, partition in ("b", 7), ("a", 8), ("c", 6):
            share.on_grant(hold, partition, TTL, 0)
        effects.reset_mock()
        share.due = 1
        share.advance(0)
        share.on_grant("d", 9, TTL, 0)
        call = mock.call
        want = [call.release("e"), call.release("d"), call.stop_work(6), call.stop_work(8)]
        self.assertEqual(effects.mock_calls, want)

    def test_loss_pauses_and_second_grant_ends_the_first_hold(self) -> None:
        share, effects = share_with(3)
        share.on_grant("a", 0, TTL, 0)
        effects.reset_mock()
        share.on_loss("c", 10)
        share.on_grant("b", 0, TTL, 10)
        self.assertEqual(share.advance(10), 10 + PAUSE)
        share.on_return(0, None, 10)
        call = mock.call
        want = [call.release("c"), call.stop_work(0), call.abort_work(0), call.report_delay(0)]
        want += [call.release("a"), call.start_work(0, "b")]
        self.assertEqual(effects.mock_calls, want)

    def test_abort_comes_once_after_the_grace_or_with_a_loss(self) -> None:
        share, effects = share_with(2)
        share.on_grant("a", 0, TTL, 0)
        share.on_grant("b", 1, TTL, 0)
        share.due = 0
        self.assertEqual(share.advance(10), 10 + GRACE)
        share.on_loss("b", 11)
        self.assertEqual(effects.abort_work.mock_calls, [mock.call(1)])
        share.advance(10 + GRACE)
        self.assertEqual(effects.abort_work.mock_calls, [mock.call(1), mock.call(0)])

    def test_pause_doubles_until_the_series_ends(self) -> None:
        share, _ = share_with(1)
        share.on_grant("a", 0, 20, 0)
        now, pauses, error = 0.0, [], OSError()
        slow = [(0, error), (20, error), (39, error), (78, error), (149, error), (150, error)]
        for lasts, result in [(0, error)] * 5 + [(20, error), (0, error), (0, None), *slow]:
            share.on_return(0, result, now := now + lasts)
            pauses.append(share.advance(now) - now)
            share.advance(now := now + pauses[-1])
        self.assertEqual(pauses, [1, 2, 4, 5, 5, 1, 2, 1, 1, 1, 2, 1, 2, 1])

    def test_lookup_says_nothing_about_a_later_grant(self) -> None:
        share, effects = share_with(2)
        share.on_grant("a", 0, TTL, 0)
        share.on_grant("b", 1, TTL, 0)
        share.keep_only((), 1, 0)
        self.assertEqual(effects.stop_work.mock_calls, [mock.call(0)])

    def test_oldest_members_get_the_remainder(self) -> None:
        self.assertEqual([share_of(11, [30, 9, 20], own) for own in (9, 20, 30)], [4, 4, 3])

    def test_newcomers_count_until_a_member_is_silent(self) -> None:
        roll = RollCall(1)
        self.assertEqual(roll.share(12, [Peer(1, 3), Peer(2, 3), Peer(3, 3)], 0, now=0), 4)
        replaced = [Peer(1, 4), Peer(2, 4), Peer(4, 0)]
        self.assertEqual((roll.share(12, replaced, 4, now=10), roll.awaits_answers), (4, True))
        looping = [Peer(1, 5), Peer(2, 5), Peer(4, 0), Peer(5, 0)]
        self.assertEqual(roll.share(12, looping, 4, now=15.9), 4)
        self.assertEqual(roll.share(12, looping, 4, now=16), 6)

    def test_lookup_without_the_worker_keeps_its_share(self) -> None:
        member = Member[str](mock.Mock(), "f", GRACE, 0)
        member.membership = "m"
        member.on_membership(3, TTL)
        for tokens in (1, 3), (1, 2), ():
            holders = [mock.Mock(token=token, value="seen=3", revoked=False) for token in tokens]
            member.on_lookup(mock.Mock(holders=holders, waiters=[]), range(4), 0)
            self.assertEqual(member.share.due, 2)

    def test_values(self) -> None:
        self.assertEqual(member_value(7, ""), "seen=7")
        self.assertEqual(peer_of(1, "zone=a unwell=hung seen=7 unwell=later"), Peer(1, 7, "unwell=hung"))
        for value in "", "host/42", "unwell=hung", "seen=", "seen=-1", "seen=99999999999999999999":
            self.assertEqual(peer_of(1, value), Peer(1))

    def test_lookups(self) -> None:
        lookups = Lookups()
        lookups.on_begin(0)
        lookups.on_change()
        lookups.on_change()
        self.assertEqual(lookups.next(watched=True), math.inf)
        lookups.on_end(0.1, 3)
        self.assertEqual(lookups.next(watched=True), 0.25)
        lookups.on_begin(1)
        lookups.on_end(9, 3)
        self.assertEqual((lookups.next(watched=True), lookups.next(watched=False)), (14, 10))
        lookups.on_end(9, 1000)
        self.assertEqual(lookups.next(watched=True), 29)
        lookups.on_end(9, 1000, awaits_answers=True)
        self.assertEqual(lookups.next(watched=True), 13)
        lookups.on_begin(14)
        lookups.on_change()
        lookups.on_end(14, None)
        self.assertEqual(lookups.next(watched=True), 14 + PAUSE)

    def test_outage_is_logged_once_a_minute_and_at_its_end(self) -> None:
        warnings: list[str] = []
        contact = Contact("f", warnings.append, 0)
        contact.on_answer()
        contact.on_request(100)
        self.assertEqual((contact.cut_off_at, contact.advance(109), warnings), (105, 110, []))
        contact.on_failure(OSError("refused"), 109)
        self.assertEqual([contact.advance(now) for now in (110, 169, 170)], [170, 170, 230])
        contact.on_answer()
        contact.on_answer()
        ends = [
            "been cut off for 5 s: refused",
            "been cut off for 65 s: refused",
            "reached the cluster again",
        ]
        self.assertEqual(warnings, [f"a worker of 'f' has {end}" for end in ends])
