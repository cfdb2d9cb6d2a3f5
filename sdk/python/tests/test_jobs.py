"""How jobs begin, take turns and end. Most tests run on the fake and on a server. SEED draws other jobs."""

import asyncio
import contextlib
import os
import random
import subprocess
import sys
import threading
import unittest
from typing import Any
from unittest import mock

from harness import Relay, Server, eventually

import dlm

SEEDS = [int(os.environ["SEED"])] if "SEED" in os.environ else [1, 2]
MOST_PASSES = 8  # the acquires of one lock that are in flight may arrive in any order
TOO_LARGE = bytes((1 << 20) + 1)


def setUpModule() -> None:
    global server
    server = Server()
    unittest.addModuleCleanup(server.close)


def most_passes(order: list[int]) -> int:
    return max(sum(other > job for other in order[:place]) for place, job in enumerate(order))


class Base(unittest.TestCase):
    def setUp(self) -> None:
        self.stack, self.name = contextlib.ExitStack(), self._testMethodName
        self.addCleanup(self.stack.close)


class OnFake(Base):
    def setUp(self) -> None:
        super().setUp()
        self.fake = dlm.testing.Fake()
        self.client, self.aio = self.stack.enter_context(self.connect(aio=False)), self.connect(aio=True)
        self.addCleanup(lambda: asyncio.run(self.aio.close()))

    def connect(self, aio: bool) -> Any:
        return self.fake.aio_client() if aio else self.fake.client()

    def revoke(self, name: str) -> None:
        self.fake.revoke(name)

    async def play(self, seed: int) -> None:
        """Each job logs its number under each of its locks, and does not wait for that."""
        draw, shops = random.Random(seed), [f"{seed}/shop/{n}" for n in range(3)]
        orders: dict[str, list[int]] = {shop: [] for shop in shops}
        writes = []

        async def job(number: int, names: list[str], wait: float | None) -> None:
            with contextlib.suppress(dlm.NotAcquired):
                async with self.aio.lock_all(names, wait=wait) as hold:
                    for shop in orders.keys() & names:
                        orders[shop].append(number)
                        writes.append(asyncio.create_task(hold.append(shop, f"{number} ", lock=shop)))

        jobs = []
        for number in range(120):
            names = [f"{seed}/customer/{number}", *draw.sample(shops, draw.randint(1, 2))]
            jobs.append(job(number, names[draw.randrange(2) :], draw.choice([None] * 8 + [0, 0.02])))
        await asyncio.gather(*jobs)
        await asyncio.gather(*writes)
        for shop, order in orders.items():
            self.assertLessEqual(most_passes(order), MOST_PASSES)
            with self.client.read(shop) as log:
                self.assertEqual(list(map(int, log.read().split())), order)

    def test_drawn_groups_take_turns_and_keep_their_writes(self) -> None:
        for seed in SEEDS:
            with self.subTest(SEED=seed):
                asyncio.run(self.play(seed))

    def test_try_behind_a_waiting_group_is_refused(self) -> None:
        async def main() -> None:
            async with self.aio.lock(self.name):
                groups = [self.aio.lock_all([f"{self.name}/{n}", self.name]) for n in range(12)]
                waiting = [asyncio.create_task(group.take()) for group in groups]
                await asyncio.sleep(0)
                self.assertIsNone(await self.aio.lock(f"{self.name}/11").take(blocking=False))
                for task in waiting:
                    task.cancel()
                async with self.aio.lock(f"{self.name}/11", wait=60):
                    pass

        asyncio.run(main())

    def test_background_release_follows_writes_and_fails_no_try(self) -> None:
        async def main() -> list[Any]:
            writes = []
            for data in "a", TOO_LARGE, "b":
                async with self.aio.lock(self.name, wait=0, release_in_background=True) as lock:
                    writes.append(asyncio.create_task(lock.append(self.name, data)))
            with self.assertRaises(dlm.LockLost):
                await lock.append(self.name, "late")
            await self.aio.close()
            return await asyncio.gather(*writes, return_exceptions=True)

        self.assertEqual([getattr(got, "reason", got) for got in asyncio.run(main())], [0, "invalid", 1])

    def test_block_does_not_start_if_its_task_wakes_too_late(self) -> None:
        async def job() -> None:
            async with self.aio.lock(self.name, hold_limit=0.5):
                self.fail("the block has started")

        async def main() -> None:
            with self.client.lock(self.name):
                task = asyncio.create_task(job())
                await asyncio.sleep(0)
                eventually(lambda: self.client.lookup(self.name).waiters)
            with self.client.lock(self.name):  # blocks the loop until the job's hold is over
                await task

        self.assertRaises(dlm.LockLost, asyncio.run, main())

    def test_lookup_of_a_semaphore_with_the_options_of_a_lock(self) -> None:
        gpus = self.client.semaphore(self.name, 2, ttl=3, value="v", hold_limit=600, lock_delay=900)
        hold = gpus.take()
        hold.extend()
        first = self.client.lookup(self.name)
        self.assertEqual((first.holders[0].value, first.lock_delay), ("v", 0))
        eventually(lambda: first.holders[0].age < self.client.lookup(self.name).holders[0].age < 600)
        self.assertEqual(self.client.lookup(self.name), first)
        self.revoke(self.name)
        self.assertTrue(hold.lost.wait(60))
        self.assertRaises(dlm.LockLost, hold.__enter__)
        eventually(lambda: 600 < self.client.lookup(self.name).lock_delay <= 900)
        self.assertIsNone(gpus.take(blocking=False))


class OnServer(OnFake):
    def connect(self, aio: bool) -> Any:
        return (dlm.aio.Client if aio else dlm.Client)(server.address)

    def revoke(self, name: str) -> None:
        server.dlm("revoke", name)


class SlowWrites(Base):
    def setUp(self) -> None:
        super().setUp()
        self.relay, self.resume = self.stack.enter_context(Relay(server)), threading.Event()
        self.stack.callback(self.resume.set)
        self.relay.status_for = self.delay_appends
        self.stack.enter_context(mock.patch("dlm._blocking.RELEASE_WAIT", 0.05))

    def delay_appends(self, body: bytes) -> None:
        if b'"append"' in body:
            self.resume.wait()

    def release_while_writing(self, ttl: float, retry_for: float | None = None) -> list[Any]:
        self.client = self.stack.enter_context(dlm.Client(self.relay.address, retry_for=retry_for))
        with self.client.lock(self.name, ttl=ttl) as lock:
            writes = [lock._append(f"{self.name}/{n}", "x", None) for n in range(100)]
        self.assertFalse(lock.held())
        return writes

    def assert_fail(self, writes: list[Any], error: type[Exception]) -> None:
        with self.assertLogs("dlm") as logs:
            writes[-1].wait(60)
            for write in writes:
                self.assertRaises(error, write.result)
            eventually(lambda: "may be missing" in str(logs.output))

    def test_neither_the_release_nor_a_close_cuts_them_off(self) -> None:
        writes = self.release_while_writing(ttl=600)
        self.client.close()
        self.assertTrue(server.lock(self.name)["holders"])
        self.resume.set()
        self.assertEqual({write.wait(60).result() for write in writes}, {0})
        eventually(lambda: not server.lock(self.name)["holders"])

    def test_they_fail_with_the_lease(self) -> None:
        writes = self.release_while_writing(ttl=3)
        with server.paused():
            self.assert_fail(writes, dlm.LockLost)

    def test_first_timeout_fails_them_all(self) -> None:
        self.assert_fail(self.release_while_writing(ttl=600, retry_for=3), dlm.Unavailable)
        eventually(lambda: not server.lock(self.name)["holders"])

    def test_exit_warns(self) -> None:
        program = f"""
import dlm
dlm._backend.RELEASE_WAIT = 1
with dlm.Client({self.relay.address!r}).lock("exit", release_in_background=True) as lock:
    lock._append("exit", "x", None)
"""
        result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=120)
        self.assertIn("may be missing: the process is exiting", result.stderr)


class Others(Base):
    def test_callers_take_turns_in_a_full_window(self) -> None:
        small, order = self.stack.enter_context(Server()), []
        small.dlm("limits", "set", "window", "8")
        small.dlm("limits", "set", "sessions", "1")
        numbers = iter(range(200))

        async def worker(client: dlm.aio.Client) -> None:
            for number in numbers:
                async with client.lock_all([f"a/{number}", f"b/{number}"]):
                    order.append(number)

        async def main() -> None:
            async with dlm.aio.Client(small.address) as client:
                await asyncio.gather(*(worker(client) for _ in range(20)))

        asyncio.run(main())
        self.assertLessEqual(most_passes(order), MOST_PASSES)

    def test_fake_takes_another_limit(self) -> None:
        with dlm.testing.Fake(append_bytes=2 << 20).client().lock("a") as lock:
            self.assertEqual(lock.append("a", TOO_LARGE), 0)

    def test_lost_can_be_printed(self) -> None:
        fake = dlm.testing.Fake()
        holds = (
            fake.client().lock("a", shared=True).take(),
            asyncio.run(fake.aio_client().lock("a", shared=True).take()),
        )
        self.assertEqual({repr(hold.lost) for hold in holds}, {"<lost event of 'a': unset>"})
        fake.lose("a")
        self.assertEqual({repr(hold.lost) for hold in holds}, {"<lost event of 'a': set>"})

    def test_refused_release_names_the_failed_acquire(self) -> None:
        lock = dlm.testing.Fake().client().lock("a")

        async def main() -> None:
            with lock.take():
                lock.acquire(blocking=False)
            await asyncio.get_running_loop().run_in_executor(None, lock.acquire)
            self.assertRaisesRegex(RuntimeError, r"failed \(NotAcquired, .* s ago\).*take\(\)", lock.release)

        asyncio.run(main())
