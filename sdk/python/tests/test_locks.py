"""Lock objects as decorators, and with several users. They behave alike with the fake and with a cluster."""

import asyncio
import contextlib
import contextvars
import functools
import io
import logging
import sys
import threading
import unittest
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import eventually

import dlm

logging.getLogger("dlm").setLevel(logging.ERROR)


class Locks(unittest.TestCase):
    def setUp(self):
        self.fake = dlm.testing.Fake()
        self.client, self.other = self.fake.client(), ThreadPoolExecutor(1)
        self.lock = self.client.lock("a")
        self.addCleanup(self.other.shutdown)

    def test_decorator(self):
        @self.lock
        def function(x):
            return x, self.lock.token

        @self.lock
        def generator():
            yield self.lock.held()

        self.assertEqual((function(7), function(8), function.__name__), ((7, 1), (8, 2), "function"))
        self.assertEqual(list(generator()), [True])
        self.assertEqual(self.fake.holders("a"), [])

    def test_decorator_refuses_code_that_would_run_after_the_release(self):
        async def coroutine():
            pass

        self.assertRaises(TypeError, self.lock, coroutine)
        self.assertRaises(TypeError, self.lock(lambda: coroutine()))
        self.assertRaises(TypeError, self.fake.aio_client().lock("a"), print)

    def test_decorator_refuses_a_generator_that_it_only_returns(self) -> None:
        def generate() -> Iterator[bool]:
            yield self.lock.held()

        async def stream() -> AsyncIterator[None]:
            yield

        async def return_stream() -> AsyncIterator[None]:
            return stream()

        def wrapped_by(convert: Callable[[Any], Any]) -> Callable[[], Any]:
            return functools.wraps(generate)(lambda: convert(generate()))

        for function in (
            contextlib.contextmanager(generate),
            contextlib.asynccontextmanager(stream),
            wrapped_by(iter),
            wrapped_by(enumerate),
            lambda: generate(),
            lambda: stream(),
        ):
            with self.subTest(function):
                self.assertRaisesRegex(TypeError, "without the lock", self.lock(function))
                self.assertFalse(self.lock.locked())
        self.assertRaises(TypeError, asyncio.run, self.fake.aio_client().lock("a")(return_stream)())

        self.assertEqual(self.lock(wrapped_by(list))(), [True])
        self.assertEqual(self.lock(io.StringIO)("an iterator, and a context manager").read(2), "an")
        with contextlib.contextmanager(self.lock(generate))() as held:
            self.assertTrue(held and self.lock.held())

    def test_tasks_share_a_semaphore(self):
        semaphore, inside, most = self.fake.aio_client().semaphore("a", 3), set(), []

        @semaphore
        async def work():
            inside.add(token := semaphore.token)
            most.append(len(inside))
            while len(most) < 3:  # noqa: ASYNC110
                await asyncio.sleep(0)
            inside.remove(token)

        async def main():
            await asyncio.gather(*(work() for _ in range(20)))

        asyncio.run(main())
        self.assertEqual((max(most), len(most)), (3, 20))

    def test_block_ends_its_own_hold_in_any_thread(self):
        semaphore = self.client.semaphore("a", 3)

        def with_statement():
            with semaphore as hold:
                yield hold

        def exit_stack():
            with contextlib.ExitStack() as stack:
                yield stack.enter_context(semaphore)

        for block in with_statement, exit_stack:
            blocks = [block() for _ in range(3)]
            holds = [next(block) for block in blocks]
            self.assertEqual([hold.slots for hold in holds], [(0,), (1,), (2,)])
            self.other.submit(next, blocks[1], None).result()
            self.assertEqual([hold.held() for hold in holds], [True, False, True])
            next(blocks[0], None)
            self.assertEqual([hold.held() for hold in holds], [False, False, True])
            next(blocks[2], None)

    def test_worker_of_a_framework_waits_for_its_earlier_job(self):
        contextvars.Context().run(self.lock.acquire)
        self.assertFalse(contextvars.Context().run(self.lock.acquire, timeout=0.01))

    def test_helper_is_not_given_one_of_several_holds(self):
        semaphore = self.client.semaphore("a", 2)
        with semaphore:
            self.assertEqual(self.other.submit(lambda: semaphore.slots).result(), (0,))
            with semaphore:
                self.assertEqual(semaphore.slots, (1,))
                self.assertTrue(self.other.submit(semaphore.held).result())
                self.assertIsInstance(self.other.submit(lambda: semaphore.slots).exception(), RuntimeError)

    def test_task_sees_the_hold_that_it_was_started_under(self):
        semaphore = self.fake.aio_client().semaphore("a", 2)

        async def slots():
            return semaphore.slots

        async def main():
            async with semaphore, semaphore:
                return await asyncio.create_task(slots())

        self.assertEqual(asyncio.run(main()), (1,))

    def test_semaphore_is_released_after_a_failed_try(self):
        semaphore = self.client.semaphore("a", 1)
        self.assertEqual([semaphore.acquire(False), semaphore.acquire(False)], [True, False])
        semaphore.release()
        self.assertRaises(RuntimeError, semaphore.release)

    def test_yielded_object_is_a_lock(self):
        with self.lock as first:
            first.release()
            first.acquire()
            self.lock.lost.set()
            self.assertTrue(first.lost.is_set())
        with first as second:
            self.assertEqual((first.token, second.token, self.lock.token), (3, 3, 3))
        with self.lock:
            self.assertEqual((second.token, second.held()), (3, False))

    def test_slots_of_a_huge_weight(self):
        with (
            self.client.semaphore("a", 2**62, weight=2**61) as huge,
            self.client.semaphore("a", 2**62) as one,
        ):
            self.assertRaises(dlm.LimitExceeded, lambda: huge.slots)
            self.assertEqual(one.slots, (2**61,))

    def test_impossible_minimum_hold_time(self):
        for options in {"at_least": -1}, {"at_least": float("inf")}, {"at_least": 2, "hold_limit": 1}:
            self.assertRaises(dlm.InvalidArgument, self.client.lock, "a", **options)

    def test_lost_lock_is_not_kept(self):
        with self.assertRaisesRegex(dlm.LockLost, "revoked(?!:)"), self.client.lock("a", at_least=600):
            self.fake.revoke("a")
        self.assertEqual(self.fake.holders("a"), [])

    def test_cancelled_acquire_is_not_kept(self):
        async def main():
            task = asyncio.create_task(self.fake.aio_client().lock("a", at_least=600).acquire())
            await asyncio.sleep(0)
            self.lock.release()  # the grant comes before the task runs again
            self.assertEqual(self.fake.holders("a"), ["fake"])
            task.cancel()
            await asyncio.wait([task])
            return task.cancelled()

        self.lock.acquire()
        self.assertTrue(asyncio.run(main()))
        self.assertEqual(self.fake.holders("a"), [])

    def test_second_thread_waits_even_after_a_loss(self):
        with self.assertRaises(dlm.LockLost), self.lock:
            self.fake.lose("a")
            self.assertFalse(self.other.submit(self.lock.acquire, timeout=0.05).result())
            second = self.other.submit(self.lock.acquire)
            self.assertTrue(self.lock.lost.is_set() and self.lock.locked())
        self.assertTrue(second.result() and self.lock.held())

    def test_who_may_release(self):
        self.lock.acquire()
        self.other.submit(self.lock.release).result()  # as with threading.Lock
        with self.lock:
            self.assertIsInstance(self.other.submit(self.lock.release).exception(), RuntimeError)
        self.lock.acquire()
        self.assertFalse(self.lock.acquire(blocking=False))
        self.assertFalse(self.other.submit(self.lock.acquire, False).result())
        self.assertIsInstance(self.other.submit(self.lock.release).exception(), RuntimeError)
        self.assertTrue(self.lock.held())

    def test_supervisor_is_woken(self):
        supervisor = self.other.submit(self.lock.lost.wait, 60)
        eventually(lambda: self.lock._users.sleepers)
        self.lock.acquire()
        self.fake.revoke("a")
        self.assertTrue(supervisor.result())
        self.assertEqual(self.fake.holders("a"), ["fake"])

    def test_exception_at_any_instruction_leaves_no_lock(self):
        class Interrupt(BaseException):
            pass

        def interrupt_at(step):
            def trace(frame, *_):
                nonlocal step
                frame.f_trace_opcodes, step = True, step - 1
                if step == 0:
                    raise Interrupt
                return trace

            return trace

        def block():
            with self.lock:
                pass

        def sweep():
            for step in range(1, 100_000):
                try:
                    sys.settrace(interrupt_at(step))
                    block()
                    return step
                except Interrupt:
                    pass
                finally:
                    sys.settrace(None)
                self.assertEqual(self.fake.holders("a") + self.fake.waiters("a"), [], step)

        block()
        self.assertGreater(sweep(), 300)

    def test_manual_enter_is_not_tied_to_a_statement(self):
        leave = self.lock.__exit__
        self.lock.__enter__()
        del leave
        self.assertEqual(self.fake.holders("a"), ["fake"])

    def test_exit_method_can_be_kept_for_later_holds(self):
        for leave in self.lock.__exit__, getattr(self.lock, "__exit__"):  # noqa: B009 (another instruction)
            for _ in range(2):
                self.lock.__enter__()
                leave(None, None, None)
                self.assertEqual(self.fake.holders("a"), [])

    def test_close_waits_for_the_block_of_another_thread(self):
        entered, steps = threading.Event(), []

        def work():
            with self.lock:
                entered.set()
                self.lock.lost.wait(60)
                steps.append(self.fake.holders("a"))

        worker = self.other.submit(work)
        entered.wait()
        self.client.close()
        self.assertEqual(worker.exception().reason, "client_closed")
        self.assertEqual((steps, self.fake.holders("a")), ([["fake"]], []))
