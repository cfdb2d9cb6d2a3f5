"""`divide` with real threads and tasks, on the fake and on a server. test_share.py draws the decisions."""

import asyncio
import contextlib
import logging
import queue
import re
import signal
import subprocess
import sys
import textwrap
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import Any
from unittest import mock

from harness import README, Server, dead_address, eventually
from oidc import Site

import dlm
from dlm import _background, _batch, _clock, _health, _member, _share, _worker

logging.getLogger("dlm").setLevel(logging.ERROR)

POOL = object()  # in place of a number of partitions


def setUpModule() -> None:
    global server
    server = Server()
    unittest.addModuleCleanup(server.close)


class Ledger:
    """Records the work of a fleet, and judges its overlaps and tokens."""

    def __init__(self) -> None:
        self.running: dict[tuple[str, int], Any] = {}  # the holds, by worker and partition
        self.starts: list[tuple[str, int, int]] = []
        self.faults: list[str] = []
        self.stuck: set[str] = set()  # the workers whose work does not stop yet
        self._tokens: dict[int, int] = {}
        self._owners: dict[int, set[str]] = {}
        self._mutex = threading.Lock()

    @contextlib.contextmanager
    def work(self, worker: str, partition: int, hold: Any) -> Iterator[None]:
        with self._mutex:
            owners = self._owners.setdefault(partition, set())
            for other in owners:
                if other == worker or not self.running[other, partition]._hold.lost_by("lease_expired"):
                    self.faults.append(f"{worker} starts {partition} while {other} works on it")
            if hold.token <= self._tokens.get(partition, 0):
                self.faults.append(f"{worker} has {partition} with the old token {hold.token}")
            self.running[worker, partition], self._tokens[partition] = hold, hold.token
            self.starts.append((worker, partition, hold.token))
            owners.add(worker)
        try:
            yield
        finally:
            with self._mutex:
                del self.running[worker, partition]
                owners.discard(worker)

    def counts(self) -> dict[str, int]:
        workers = [worker for worker, _ in self.running.copy()]
        return {worker: workers.count(worker) for worker in set(workers)}


def in_thread(function: Callable[[], object]) -> Future[object]:
    def run() -> None:
        try:
            result.set_result(function())
        except BaseException as e:
            result.set_exception(e)

    result: Future[object] = Future()
    threading.Thread(target=run, daemon=True).start()
    return result


class Threads(unittest.TestCase):
    def setUp(self) -> None:
        self.fake, self.ledger, self.name = dlm.testing.Fake(), Ledger(), self.id()
        self.on_server = False
        self.clients: dict[str, Any] = {}
        self.slots: dict[int, dlm.Slot] = {}
        self.members, self.partitions = f"{self.name}/members", f"{self.name}/partitions"
        self.addCleanup(lambda: self.assertEqual(self.ledger.faults, []))

    def call(self, label: str, partitions: Any, work: Any = None, **options: Any) -> tuple[Any, Any, Any]:
        """Returns the future of a call, and the functions that stop it and close its client."""

        def steady(partition: int, hold: dlm.Hold) -> None:
            with self.ledger.work(label, partition, hold):
                hold.lost.wait()
                eventually(lambda: label not in self.ledger.stuck)
                hold.check()  # its error is not logged

        client = dlm.Client(server.address, label=label) if self.on_server else self.fake.client(label)
        stop = threading.Event()
        call = in_thread(lambda: self.divide(client, label, partitions, work or steady, stop=stop, **options))
        return call, stop.set, client.close

    def divide(self, client: Any, label: str, partitions: Any, work: Any, **options: Any) -> Any:
        def on_slot(slot: dlm.Slot, hold: Any) -> Any:
            self.slots[slot.number] = slot
            return work(slot.number, hold)

        self.clients[label] = client
        if partitions is POOL:
            return client.divide_pool(self.name, on_slot, **options)
        return client.divide(self.name, partitions, work, **options)

    def status(self, label: str, state: str, *partitions: str) -> dlm.WorkerStatus:
        """Waits for the states of a worker and its partitions."""

        def matching() -> dlm.WorkerStatus | None:
            found = self.clients[label].worker_status(self.name)
            states = found.state, *(partition.state for partition in found.partitions)
            return found if states == (state, *partitions) else None

        eventually(lambda: label in self.clients)
        return eventually(matching)

    def join(self, label: str, partitions: Any, work: Any = None, **options: Any) -> Any:
        call, stop, close = self.call(label, partitions, work, **options)
        self.addCleanup(call.exception, 60)
        self.addCleanup(stop)
        self.addCleanup(self.ledger.stuck.clear)
        return mock.Mock(call=call, stop=stop, close=close)

    def expect(self, moves: int | None = None, **counts: int) -> None:
        eventually(lambda: self.ledger.counts() == counts and len(self.ledger.starts) >= (moves or 0))
        if moves is not None:
            self.assertEqual(len(self.ledger.starts), moves)
        self.ledger.starts.clear()

    def test_one_client_hands_over_1000_partitions(self) -> None:
        for self.on_server in False, True:
            self.ledger = Ledger()
            a = self.join("a", 1000)
            self.expect(1000, a=1000)
            b = self.join("b", 1000)
            self.expect(500, a=500, b=500)
            a.stop()
            self.assertIsNone(a.call.result(60))
            self.expect(500, b=1000)
            b.stop()
            b.call.result(60)
            self.assertEqual((self.ledger.running, self.ledger.faults), ({}, []))
        self.assertEqual(server.lock(self.partitions)["holders"], [])

    def test_leave_ends_the_membership_first_and_waits_for_the_work(self) -> None:
        a = self.join("a", 3)
        self.expect(a=3)
        self.join("b", 3)
        self.expect(a=2, b=1)
        self.ledger.stuck.add("a")
        a.stop()
        eventually(lambda: self.fake.waiters(self.partitions) == ["b", "b"])
        self.assertEqual((self.fake.holders(self.members), a.call.done()), (["b"], False))
        self.ledger.stuck.clear()
        with self.assertNoLogs("dlm", "ERROR"):
            self.expect(2, b=3)

    def test_loss_of_one_partition_waits_for_its_old_work(self) -> None:
        self.join("a", 3, grace=600)
        self.expect(a=3)
        self.ledger.stuck.add("a")
        with mock.patch.object(_background, "warn") as warn:
            self.fake.lose(self.partitions, slot=1)
            self.assertEqual([self.ledger.running["a", p].held() for p in range(3)], [True, False, True])
            eventually(lambda: len(self.fake.holders(self.partitions)) == 3)
            eventually(lambda: f"partition 1 of {self.name!r} waits for work" in str(warn.mock_calls))
        self.assertEqual(self.ledger.starts, [])
        self.status("a", "joined", "running", "waiting", "running")
        self.ledger.stuck.clear()
        self.expect(1, a=3)
        self.assertRaisesRegex(dlm.InvalidArgument, "slot 3", self.fake.lose, self.partitions, slot=3)

    def test_lost_worker_is_replaced_by_a_spare_one(self) -> None:
        self.join("a", 1)
        self.expect(a=1)
        self.join("b", 1)
        eventually(lambda: self.fake.waiters(self.members) == ["b"])
        self.fake.lose_client("a")
        self.expect(1, b=1)
        eventually(lambda: self.fake.waiters(self.members) == ["a"])
        self.assertRaises(dlm.InvalidArgument, self.fake.lose_client, "a")

    def test_outlasts_revocations_and_an_outage(self) -> None:
        a = self.join("a", 2)
        self.expect(a=2)
        for name in self.partitions, self.members:
            self.fake.revoke(name)
            self.expect(2, a=2)
        self.fake.begin_outage()
        with mock.patch.object(dlm.testing, "_outage", wraps=dlm.testing._outage) as refusal:
            self.fake.lose_client("a")
            eventually(lambda: refusal.called)
        self.expect(0)
        self.fake.end_outage()
        self.expect(2, a=2)
        self.assertFalse(a.call.done())

    def test_close_keeps_a_partition_until_its_work_returns(self) -> None:
        self.on_server = True
        a = self.join("a", 2)
        self.expect(a=2)
        self.ledger.stuck.add("a")
        closing = in_thread(a.close)
        eventually(lambda: server.lock(self.members)["holders"] == [])
        self.assertEqual(len(server.lock(self.partitions)["holders"]), 2)
        self.ledger.stuck.clear()
        self.assertEqual(a.call.exception(60).reason, "client_closed")
        closing.result(60)
        eventually(lambda: server.lock(self.partitions)["holders"] == [])

    def test_other_number_ends_the_call(self) -> None:
        self.join("a", 2)
        self.expect(a=2)
        self.assertEqual(self.join("b", 3).call.exception(60).reason, "other_permits")
        self.expect(0, a=2)

    def test_planned_move_keeps_the_hold_until_a_loss(self) -> None:
        self.join("a", 2, grace=600)
        self.expect(a=2)
        self.ledger.stuck.add("a")
        self.join("b", 2)
        hold = self.ledger.running["a", 1]
        self.status("a", "joined", "running", "stopping")
        self.assertEqual((eventually(hold.lost.is_set), hold.held(), hold.check()), (True, True, None))
        self.fake.lose(self.partitions, slot=1)
        self.assertRaisesRegex(dlm.LockLost, "expire", hold.check)

    def test_work_that_hangs_in_a_move_is_shown_and_can_be_revoked(self) -> None:
        self.on_server = True
        self.join("a", 2, grace=0, ttl=12)
        self.expect(a=2)
        self.ledger.stuck.add("a")
        self.join("b", 2, self.as_work(lambda _: None))
        hold = self.ledger.running["a", 1]
        self.status("a", "joined", "running", "hung")
        with self.assertRaises(dlm.LockLost) as raised:
            hold.check()
        self.assertEqual((hold.held(), raised.exception.reason), (False, "handed_over"))
        eventually(lambda: server.lock(self.partitions)["holders"][1].get("value") == "hung")
        server.dlm("revoke", self.partitions, "--token", str(hold.token))
        self.assertEqual(self.status("a", "unwell", "hung", "hung").error.reason, "hung")
        eventually(lambda: "unwell=hung" in server.lock(self.members)["holders"][0]["value"])
        self.ledger.stuck.clear()
        self.status("a", "joined", "running")
        self.status("b", "joined", "running")

    def test_broken_worker_leaves_its_share_to_a_healthy_one(self) -> None:
        def fail(_: Any) -> None:
            raise OSError("password secret refused")

        self.join("a", 4, ttl=1)
        self.expect(a=4)
        with self.assertLogs("dlm", "WARNING") as logs:
            self.join("b", 4, self.as_work(fail), ttl=1)
            status = self.status("b", "unwell")
            eventually(lambda: "is unwell" in str(logs.output))
        self.assertEqual((status.ready, type(status.error.__cause__)), (False, OSError))
        self.assertNotIn("secret", str(self.fake.client().lookup(self.members)))
        self.expect(a=4)

    def test_logs_name_the_partitions_of_a_pool(self) -> None:
        def fail(_: Any) -> None:
            raise OSError("no database")

        self.fake.apply_inventory(self.partitions, {"acme": {}, "bolt": {}})
        with self.assertLogs("dlm", "ERROR") as logs:
            self.join("a", POOL, self.as_work(fail), ttl=1)
            status = self.status("a", "unwell", "failing", "failing")
        self.assertIn(f"the work on partition bolt of {self.name!r} failed", "\n".join(logs.output))
        self.assertRegex(str(status.error), "as on (acme|bolt): ")

    def test_status_in_an_outage_and_of_a_spare_worker(self) -> None:
        self.assertEqual(self.fake.client().worker_status(self.name), dlm.WorkerStatus("stopped"))
        a = self.join("a", 1)
        [partition] = self.status("a", "joined", "running").partitions
        self.assertTrue(self.fake.client().check(self.partitions, partition.token))
        self.join("b", 1)
        self.assertTrue(self.status("b", "standing_by").ready)
        self.fake.begin_outage()
        self.assertIsInstance(self.status("a", "cut_off", "running").error, dlm.Unavailable)
        self.assertFalse(self.status("b", "cut_off").ready)
        self.fake.end_outage()
        self.status("a", "joined", "running")
        self.status("b", "standing_by")
        a.close()
        self.status("a", "stopped")

    def test_pool_changes_while_the_fleet_runs(self) -> None:
        self.assertRegex(str(self.join("x", POOL).call.exception(60)), "partitions.*dlm pools")
        self.fake.apply_inventory(self.partitions, {"acme": {"tier": "gold"}})
        self.join("a", POOL)
        self.expect(1, a=1)
        self.assertEqual((self.slots[0].name, self.slots[0].attributes), ("acme", {"tier": "gold"}))
        self.join("b", POOL)
        self.status("b", "standing_by")
        self.fake.apply_inventory(self.partitions, {"acme": {"tier": "gold"}, "zeta": {}})
        self.expect(1, a=1, b=1)
        self.assertEqual(self.status("b", "joined", "running").partitions[0].name, "zeta")
        self.fake.disable_slot(self.partitions, 0)
        self.expect(1, a=1)
        self.assertEqual(list(self.ledger.running), [("a", 1)])

    def test_pool_without_names_on_a_server(self) -> None:
        self.on_server = True
        self.assertIsInstance(self.join("x", POOL).call.exception(60), dlm.NotFound)
        server.dlm("pools", "set", self.partitions, "--size", "3")
        self.join("a", POOL)
        self.expect(3, a=3)
        self.assertEqual(self.slots[2].name, "")
        server.dlm("pools", "disable", self.partitions, "0", "--why", "paused")
        self.expect(0, a=2)
        self.assertEqual(sorted(self.ledger.running), [("a", 1), ("a", 2)])

    def as_work(self, step: Callable[[Any], None]) -> Any:
        return lambda _, hold: step(hold)

    def test_work_starts_again_under_the_same_hold(self) -> None:
        tokens: queue.Queue[int] = queue.Queue()
        errors = [None, asyncio.CancelledError(), ValueError("bad row")]

        def step(hold: Any) -> None:
            tokens.put(hold.token)
            if errors and (error := errors.pop()):
                raise error

        with self.assertLogs("dlm", "ERROR") as logs:
            self.join("a", 1, self.as_work(step))
            self.assertEqual(len({tokens.get(timeout=60) for _ in range(4)}), 1)
        self.assertEqual(len(logs.output), 2)
        self.assertRegex(logs.output[0], r"(?s)partition 0 of .* failed.*Traceback.*bad row")

    def test_lost_is_set_before_the_release_of_work_that_has_returned(self) -> None:
        def record(hold: Any) -> None:
            if hold.request.name == self.partitions:
                were_lost.append(kept.lost.is_set())
            finish(hold)

        holds, were_lost, finish = queue.Queue[Any](), list[bool](), _worker.Hold.finish
        with mock.patch.object(_share, "PAUSE", 600), mock.patch.object(_worker.Hold, "finish", record):
            a = self.join("a", 1, self.as_work(holds.put))
            kept = holds.get(timeout=60)
            eventually(lambda: not any(worker._runs for worker in kept._hold.owner.workers))
            self.assertFalse(kept.lost.is_set())
            a.stop()
            a.call.result(60)
        self.assertEqual(were_lost, [True])

    def test_bad_input(self) -> None:
        for partitions in 0, -1, 2**31, 1.5, "2", True, None:
            self.assertIsInstance(self.call("a", partitions)[0].exception(60), dlm.InvalidArgument)
        for grace in -1, None, "5", float("inf"):
            self.assertIsInstance(self.call("a", 1, grace=grace)[0].exception(60), dlm.InvalidArgument)
        self.assertIsInstance(self.call("a", 1, "work")[0].exception(60), TypeError)
        for self.name in "", "a/..", 7:
            self.assertIsInstance(self.call("a", 1)[0].exception(60), dlm.InvalidArgument)


class Tasks(Threads):
    def call(self, label: str, partitions: Any, work: Any = None, **options: Any) -> tuple[Any, Any, Any]:
        async def steady(partition: int, hold: dlm.aio.Hold) -> None:
            with self.ledger.work(label, partition, hold):
                with contextlib.suppress(asyncio.CancelledError):
                    await hold.lost.wait()
                assert hold.lost.is_set()
                while label in self.ledger.stuck:
                    with contextlib.suppress(asyncio.CancelledError):
                        await asyncio.sleep(0.01)

        async def divide() -> None:
            task = asyncio.ensure_future(self.divide(client, label, partitions, work or steady, **options))
            started.set_result(task)
            with contextlib.suppress(asyncio.CancelledError):
                await task
                raise AssertionError("the call has returned by itself")

        def stop() -> None:
            task = started.result(60)
            with contextlib.suppress(RuntimeError):  # its loop has ended
                task.get_loop().call_soon_threadsafe(task.cancel)

        real = self.on_server
        client = dlm.aio.Client(server.address, label=label) if real else self.fake.aio_client(label)
        started: Future[asyncio.Task[None]] = Future()
        return in_thread(lambda: asyncio.run(divide())), stop, lambda: asyncio.run(client.close())

    def as_work(self, step: Callable[[Any], None]) -> Any:
        async def work(_: int, hold: dlm.aio.Hold) -> None:
            step(hold)

        return work

    def test_abort_cancels_the_work(self) -> None:
        async def work(_: int, hold: dlm.aio.Hold) -> None:
            with self.ledger.work("a", 0, hold):
                await asyncio.Event().wait()

        a = self.join("a", 1, work, grace=600)
        self.expect(a=1)
        a.stop()
        self.status("a", "stopped", "stopping")
        self.assertEqual(self.ledger.counts(), {"a": 1})
        self.fake.lose(self.partitions)
        a.call.result(60)
        a = self.join("a", 1, work, grace=0.1)
        self.expect(a=1)
        a.stop()
        a.call.result(60)

    def test_second_cancellation_still_waits_for_the_work(self) -> None:
        a = self.join("a", 1)
        self.expect(a=1)
        self.ledger.stuck.add("a")
        a.stop()
        eventually(lambda: self.fake.holders(self.members) == [])
        a.stop()
        self.join("b", 1)
        eventually(lambda: self.fake.waiters(self.partitions) == ["b"])
        self.assertEqual((self.ledger.counts(), a.call.done()), ({"a": 1}, False))

    def test_end_of_the_loop_cancels_the_work_once(self) -> None:
        events = []

        async def work(*_: object) -> None:
            try:
                events.append("started")
                await asyncio.Event().wait()
            finally:
                while self.fake.holders(self.members):  # noqa: ASYNC110
                    await asyncio.sleep(0.01)
                await asyncio.sleep(0.05)
                events.append("cleaned up")

        async def main() -> None:
            call = asyncio.ensure_future(self.fake.aio_client().divide(self.name, 1, work))
            while not events and not call.done():  # noqa: ASYNC110
                await asyncio.sleep(0.01)

        with self.assertNoLogs("dlm", "ERROR"):
            asyncio.run(main())
        self.assertEqual((events, self.fake.holders(self.partitions)), (["started", "cleaned up"], []))


@contextlib.contextmanager
def one_partition(client: dlm.Client, name: str, ttl: float | None = None) -> Iterator[queue.Queue[dlm.Hold]]:
    """Yields the holds under which the work starts."""

    def work(_: int, hold: dlm.Hold) -> None:
        holds.put(hold)
        hold.lost.wait()

    holds, stop = queue.Queue[dlm.Hold](), threading.Event()
    call = in_thread(lambda: client.divide(name, 1, work, ttl=ttl, stop=stop))
    try:
        yield holds
    finally:
        stop.set()
        call.result(60)


@contextlib.contextmanager
def own_clock() -> Iterator[mock.Mock]:
    """Replaces only this thread's clock. Another would go on sleeping until a time that it has seen."""
    real, own, thread = _clock.now, mock.Mock(return_value=_clock.now()), threading.get_ident()
    with mock.patch.object(_clock, "now", lambda: own() if threading.get_ident() == thread else real()):
        yield own


class TwoFleets(unittest.TestCase):
    """One client serves both, so they share a session and partition numbers."""

    def setUp(self) -> None:
        self.fake = dlm.testing.Fake()
        self.ledgers = {"orders": Ledger(), "mail": Ledger()}

    def has_started(self, **starts: int) -> bool:
        """Returns whether the fleets have started so many works, and none has ended."""
        return all(
            len(self.ledgers[name].running) == len(self.ledgers[name].starts) == n
            for name, n in starts.items()
        )

    def test_threads(self) -> None:
        def join(name: str, partitions: int) -> Callable[[], None]:
            def work(partition: int, hold: dlm.Hold) -> None:
                with self.ledgers[name].work("a", partition, hold):
                    hold.lost.wait()

            def leave() -> None:
                stop.set()
                call.result(60)

            stop = threading.Event()
            call = in_thread(lambda: client.divide(name, partitions, work, stop=stop))
            self.addCleanup(leave)
            return leave

        client = self.fake.client("a")
        leave_orders = join("orders", 4)
        join("mail", 3)
        eventually(lambda: self.has_started(orders=4, mail=3))
        leave_orders()
        self.assertTrue(self.has_started(mail=3))

    def test_tasks(self) -> None:
        async def divide(client: dlm.aio.Client, name: str, partitions: int) -> None:
            async def work(partition: int, hold: dlm.aio.Hold) -> None:
                with self.ledgers[name].work("a", partition, hold):
                    await hold.lost.wait()

            await client.divide(name, partitions, work)

        async def main() -> None:
            client = self.fake.aio_client("a")
            orders = asyncio.create_task(divide(client, "orders", 4))
            mail = asyncio.create_task(divide(client, "mail", 3))
            await asyncio.to_thread(eventually, lambda: self.has_started(orders=4, mail=3))
            orders.cancel()
            await asyncio.wait([orders])
            self.assertTrue(self.has_started(mail=3))
            mail.cancel()
            await asyncio.wait([mail])

        asyncio.run(main())


class Holds(unittest.TestCase):
    def test_work_cannot_release(self) -> None:
        with one_partition(dlm.testing.Fake().client(), "kept") as holds:
            hold = holds.get(timeout=60)
            self.assertRaisesRegex(RuntimeError, "divide releases", hold.release)
            self.assertTrue(hold.held())

    def test_stop_margin(self) -> None:
        with dlm.Client(server.address) as client, one_partition(client, "margin", ttl=600) as holds:
            hold, plain = holds.get(timeout=60), client.lock("margin", ttl=600).take()
            with server.paused(), own_clock() as now:
                while hold.held():
                    now.return_value += 1
                now.return_value += 8
                self.assertTrue(plain.held())

    def test_membership_has_no_stop_margin(self) -> None:
        def record(*args: Any) -> Any:
            acquires.append(new_hold(*args))
            return acquires[-1]

        acquires: list[Any] = []
        new_hold = _worker.Hold
        with (
            mock.patch.object(_worker, "Hold", record),
            dlm.Client(server.address) as client,
            one_partition(client, "member", ttl=600) as holds,
        ):
            hold, membership = holds.get(timeout=60), acquires[0]
            with server.paused(), own_clock() as now:
                while hold.held():
                    now.return_value += 1
                self.assertTrue(membership.held())

    def test_revoked_work_delays_only_its_own_partition(self) -> None:
        def work(partition: int, hold: dlm.Hold) -> None:
            starts.put((partition, hold.token))
            hold.lost.wait()
            if partition == 0:
                stop.wait()

        starts, stop = queue.Queue[tuple[int, int]](), threading.Event()
        with dlm.Client(server.address) as client:
            call = in_thread(lambda: client.divide("slow", 2, work, ttl=12, stop=stop))
            try:
                for _, token in sorted(starts.get(timeout=60) for _ in range(2)):
                    server.dlm("revoke", "slow/partitions", "--token", str(token))
                self.assertEqual(starts.get(timeout=60)[0], 1)
            finally:
                stop.set()
                call.result(60)

    def test_wrong_port_is_logged_with_its_address(self) -> None:
        with contextlib.ExitStack() as stack, mock.patch.object(_background, "warn") as warn:
            client = dlm.Client(address := dead_address(stack))
            with one_partition(client, "nowhere"):
                eventually(lambda: re.search(f"cut off for .*{address}", str(warn.mock_calls)))
                self.assertEqual(client.worker_status("nowhere").state, "cut_off")

    def test_frozen_server_cuts_a_member_and_a_spare_worker_off(self) -> None:
        def are(*states: str) -> bool:
            return tuple(client.worker_status("frozen").state for client in (first, spare)) == states

        first, spare = dlm.Client(server.address), dlm.Client(server.address)
        with first, spare, one_partition(first, "frozen") as holds:
            holds.get(timeout=60)
            with one_partition(spare, "frozen"):
                eventually(lambda: are("joined", "standing_by"))
                with server.paused():
                    eventually(lambda: are("cut_off", "cut_off"))
                    self.assertIn(server.address, str(first.worker_status("frozen").error))
                eventually(lambda: not any(c.worker_status("frozen").error for c in (first, spare)))

    def test_has_no_value_until_the_servers_are_upgraded(self) -> None:
        def open_without_values(window: _batch.Window, *args: Any) -> None:
            open_window(window, *args)
            window.sets_values = False

        def ask_old_leader(lane: _batch.Lane, window: _batch.Window, fields: str, patience: float) -> Any:
            return ask(lane, window, fields.replace("set_value", "unknown"), patience)

        def value() -> str:
            return client.lookup("older/members").holders[0].value

        open_window, ask = _batch.Window.__init__, _batch.Lane.ask
        with (
            mock.patch.object(_batch.Window, "__init__", open_without_values),
            mock.patch.object(_batch.Lane, "ask", ask_old_leader),
            mock.patch.object(_health, "REFUSAL_PAUSE", 0.1),
            mock.patch.object(_member, "REFUSAL_PAUSE", 0.1),
            mock.patch.object(_background, "warn") as warn,
            dlm.Client(server.address) as client,
            one_partition(client, "older") as holds,
        ):
            hold = holds.get(timeout=60)
            eventually(lambda: "too old for 'older'" in str(warn.mock_calls))
            self.assertEqual(value(), "")
            with mock.patch.object(_batch.Lane, "ask", ask):
                self.assertRegex(eventually(value), r"^seen=[1-9]")
            self.assertFalse(hold.lost.is_set())

    def test_expired_token_without_a_session_is_outlasted(self) -> None:
        with Site() as site, dlm.Client(site.address, token_file=site.token_file) as client:
            site.write(site.issuer.token(-3600))
            with mock.patch.object(_background, "warn") as warn, one_partition(client, "job/fleet") as holds:
                eventually(lambda: "no open session uses it" in str(warn.mock_calls))
                site.write(site.issuer.token())
                self.assertTrue(holds.get(timeout=60).held())

    def test_expired_access_token_without_a_session_is_outlasted(self) -> None:
        with Site() as site:
            file = site.directory / "access"
            site.dlm("rights", "token", "admin", "--file", file, "--expires", "2s")
            eventually(lambda: not site.may_read(file.read_text().strip()))
            with (
                dlm.Client(site.address, token_file=file) as client,
                mock.patch.object(_background, "warn") as warn,
                one_partition(client, "job/fleet"),
            ):
                eventually(lambda: "expired at" in str(warn.mock_calls))

    def test_expired_token_is_outlasted_and_missing_permission_is_not(self) -> None:
        with Site() as site, dlm.Client(site.address, token_file=site.token_file) as client:
            self.assertRaises(dlm.AccessDenied, client.divide, "other/fleet", 1, print)
            with one_partition(client, "job/fleet", ttl=12) as holds:
                first = holds.get(timeout=60)
                site.expire("job/fleet/members")
                self.assertTrue(first.held())
                with mock.patch.object(_background, "warn") as warn:
                    site.dlm("revoke", "job/fleet/partitions")
                    eventually(lambda: "try again: the token" in str(warn.mock_calls))
                site.write(site.issuer.token())
                self.assertGreater(holds.get(timeout=60).token, first.token)


PROGRAM = """
import os, signal, sys, dlm
client = dlm.Client(sys.argv[1])
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, lambda *_: client.close())

def work(partition, hold):
    if not (child := os.fork()):
        print("child", hold.held(), flush=True)
        os._exit(0)
    os.waitpid(child, 0)
    print("started", hold.held(), flush=True)
    hold.lost.wait()
    print("stopping", flush=True)
    os.read(0, 1)
    print("stopped", flush=True)

try:
    client.divide(sys.argv[2], 1, work)
except (KeyboardInterrupt, dlm.LockLost) as e:
    print(type(e).__name__)
"""


class Processes(unittest.TestCase):
    def interrupted(self, name: str, number: int) -> subprocess.Popen[str]:
        args = [sys.executable, "-W", "ignore", "-c", PROGRAM, server.address, name]
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        pipe = subprocess.PIPE
        process = stack.enter_context(subprocess.Popen(args, stdin=pipe, stdout=pipe, text=True))
        stack.callback(process.kill)
        self.assertEqual([process.stdout.readline() for _ in "12"], ["child False\n", "started True\n"])
        process.send_signal(number)
        self.assertEqual(process.stdout.readline(), "stopping\n")
        return process

    def test_signal_waits_for_the_work_and_releases(self) -> None:
        for number, error in (signal.SIGINT, "KeyboardInterrupt"), (signal.SIGTERM, "LockLost"):
            process = self.interrupted(error, number)
            self.assertEqual(len(server.lock(f"{error}/partitions")["holders"]), 1)
            self.assertEqual(process.communicate("x", 60)[0], f"stopped\n{error}\n")
            for lock in "members", "partitions":
                self.assertEqual(server.lock(f"{error}/{lock}")["holders"], [])

    def test_readme_worker_keeps_its_grace_on_sigterm(self) -> None:
        examples = re.findall(r"```python\n(.*?)```", README.read_text(), re.DOTALL)
        example = next(example for example in examples if "client.divide(" in example)
        consume = """
            def consume(partition, hold):
                if partition == 0:
                    print("started", flush=True)
                    print(hold.lost.wait(), hold.held(), flush=True)
        """
        client = f"import dlm\nclient = dlm.Client({server.address!r})"
        program = f"{client}\n{example}\n{textwrap.dedent(consume)}\nwork()"
        with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as worker:
            self.assertEqual(worker.stdout.readline(), b"started\n")
            worker.terminate()
            self.assertEqual(worker.stdout.read(), b"True True\n")
        self.assertEqual((worker.returncode, server.lock("orders/partitions")["holders"]), (0, []))

    def test_second_ctrl_c_leaves_the_partition_to_its_lease(self) -> None:
        process = self.interrupted("twice", signal.SIGINT)
        process.send_signal(signal.SIGINT)
        self.assertEqual((process.wait(60), process.stdout.read()), (0, "KeyboardInterrupt\n"))
        self.assertEqual(len(server.lock("twice/partitions")["holders"]), 1)
