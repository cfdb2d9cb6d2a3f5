"""Threads that begin with a copy of their starter's context, as on a free-threaded build."""

import asyncio
import pathlib
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import dlm

WITH_CALLERS = ["test_contexts.Starters", "test_holds", "test_locks", "test_cancel.Blocks"]


class Starters(unittest.TestCase):
    """A caller fails to get a lock. A thread that it starts then gets it, and the caller releases."""

    def setUp(self) -> None:
        self.fake = dlm.testing.Fake()
        self.lock, self.rival = self.fake.client().lock("a"), self.fake.client().lock("a")
        self.rival.acquire()

    def fail_to_acquire(self) -> None:
        self.assertFalse(self.lock.acquire(blocking=False))
        self.rival.release()

    def start_and_release(self, acquire: Callable[[], Any]) -> None:
        acquired, over = threading.Event(), threading.Event()
        self.addCleanup(over.set)
        threading.Thread(target=lambda: (acquire(), acquired.set(), over.wait())).start()
        self.assertTrue(acquired.wait(60))
        self.assertRaises(RuntimeError, self.lock.release)
        self.assertTrue(self.lock.locked())

    def test_thread_of_a_thread(self) -> None:
        self.fail_to_acquire()
        self.start_and_release(self.lock.acquire)

    def test_thread_of_a_task(self) -> None:
        async def main() -> None:
            self.fail_to_acquire()
            self.start_and_release(self.lock.acquire)

        asyncio.run(main())

    def test_thread_with_an_event_loop(self) -> None:
        async def acquire() -> None:
            await asyncio.to_thread(self.lock.acquire)

        self.fail_to_acquire()
        self.start_and_release(lambda: asyncio.run(acquire()))

    def test_thread_of_a_task_with_an_event_loop(self) -> None:
        async def main() -> None:
            self.test_thread_with_an_event_loop()

        asyncio.run(main())

    def test_executor(self) -> None:
        async def main() -> None:
            self.fail_to_acquire()
            with ThreadPoolExecutor(1) as pool:
                await asyncio.get_running_loop().run_in_executor(pool, self.lock.acquire)
                self.assertRaises(RuntimeError, self.lock.release)

        asyncio.run(main())

    def test_to_thread_still_acquires_for_its_task(self) -> None:
        async def main() -> None:
            self.fail_to_acquire()
            await asyncio.to_thread(self.lock.acquire)
            self.lock.release()

        asyncio.run(main())


@unittest.skipIf(sys.flags.thread_inherit_context, "all tests run with inherited contexts")
class Inherited(unittest.TestCase):
    def test_rules_of_shared_objects(self) -> None:
        command = [sys.executable, "-X", "thread_inherit_context=1", "-m", "unittest", *WITH_CALLERS]
        run = subprocess.run(command, cwd=pathlib.Path(__file__).parent, capture_output=True, text=True)
        self.assertEqual(run.returncode, 0, run.stderr)
