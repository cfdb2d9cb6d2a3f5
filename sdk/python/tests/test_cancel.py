"""An `async with` block that outlasts its lock is cancelled, and raises LockLost."""

import asyncio
import contextlib
import math
import unittest
from collections.abc import AsyncIterator
from typing import Any

from harness import OPENED, RENEWED, Scripted, failure

import dlm
from dlm import _clock


async def forever() -> None:
    async with asyncio.timeout(60):
        await asyncio.Event().wait()


async def settle() -> None:
    """Gives a cancellation that is due the time to arrive."""
    await asyncio.to_thread(dlm.testing.Fake().holders, "a")  # a round trip through the background thread
    for _ in range(50):
        await asyncio.sleep(0)


class InTask(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)  # it logs each slow step


class Blocks(InTask):
    def setUp(self) -> None:
        self.fake = dlm.testing.Fake()
        self.client = self.fake.aio_client()
        self.lock = self.client.lock("a")

    async def ignore_loss(self) -> None:
        self.fake.lose("a")
        await forever()

    @contextlib.contextmanager
    def ends_as_lost(self, reason: str = "lease_expired") -> Any:
        with self.assertRaises(dlm.LockLost) as raised:
            yield
        self.assertEqual(raised.exception.reason, reason)
        task = asyncio.current_task()
        self.assertEqual(task and task.cancelling(), 0)

    async def test_lock(self) -> None:
        with self.ends_as_lost():
            async with self.lock:
                await self.ignore_loss()
        self.assertFalse(self.lock.locked())

    async def test_hold(self) -> None:
        hold = await self.lock.take()
        assert hold
        with self.ends_as_lost():
            async with hold:
                await self.ignore_loss()

    async def test_decorator(self) -> None:
        with self.ends_as_lost():
            await self.lock(self.ignore_loss)()

    async def test_exit_stack_and_context_manager(self) -> None:
        @contextlib.asynccontextmanager
        async def locked() -> AsyncIterator[None]:
            async with self.lock:
                yield

        for manager in self.lock, locked():
            with self.subTest(manager), self.ends_as_lost():
                async with contextlib.AsyncExitStack() as stack:
                    await stack.enter_async_context(manager)
                    await self.ignore_loss()

    async def test_wrapper_that_calls_the_methods_itself(self) -> None:
        lock = self.lock

        class Wrapper:
            async def __aenter__(self) -> None:
                await lock.__aenter__()

            async def __aexit__(self, *error: Any) -> None:
                await lock.__aexit__(*error)

        with self.ends_as_lost():
            async with Wrapper():
                await self.ignore_loss()

    async def test_task_group_is_cancelled_with_it(self) -> None:
        with self.ends_as_lost():
            async with self.lock, asyncio.TaskGroup() as group:
                child = group.create_task(self.ignore_loss())
        self.assertTrue(child.cancelled())

    async def test_nested_blocks_that_are_lost_together(self) -> None:
        client = self.fake.aio_client("both")
        with self.ends_as_lost():
            async with client.lock("a"), client.lock("b"):
                self.fake.lose_client("both")
                await forever()

    async def test_outer_loss_passes_an_inner_block(self) -> None:
        with self.ends_as_lost():
            async with self.lock:
                with contextlib.suppress(dlm.LockLost):
                    async with self.client.lock("inner"):
                        await self.ignore_loss()
                self.fail("the outer block works on")
        self.assertEqual(self.fake.holders("inner"), [])

    async def test_only_the_block_of_the_lost_permit(self) -> None:
        gpus = self.client.semaphore("gpus", 2)

        async def lose_second() -> None:
            async with gpus:
                self.fake.lose("gpus", slot=1)
                await forever()

        async with gpus:
            with self.ends_as_lost():
                await asyncio.create_task(lose_second())

    async def test_cancellation_from_outside_stays_one(self) -> None:
        async def work() -> None:
            async with self.lock:
                try:
                    await self.ignore_loss()
                finally:
                    task.cancel()

        task = asyncio.create_task(work())
        await asyncio.wait([task])
        self.assertTrue(task.cancelled())

    async def test_cleanup_is_not_cancelled_again(self) -> None:
        cleaned = False
        with self.ends_as_lost():
            async with self.lock as lock:
                try:
                    await self.ignore_loss()
                finally:
                    assert lock._hold
                    lock._hold.owner.background.post(lock._hold.lose, "once more", "stale_token")
                    await settle()
                    cleaned = True
        self.assertTrue(cleaned)

    async def test_error_of_the_cleanup_comes_first(self) -> None:
        with self.assertRaises(KeyError):
            async with self.lock:
                try:
                    await self.ignore_loss()
                finally:
                    raise KeyError

    async def test_block_that_waits_for_the_loss_can_stop_its_tasks(self) -> None:
        with self.ends_as_lost():
            async with self.lock as lock:
                loss, work = asyncio.create_task(lock.lost.wait()), asyncio.create_task(self.ignore_loss())
                await asyncio.wait([loss, work], return_when=asyncio.FIRST_COMPLETED)
                work.cancel()
        await asyncio.wait([work])
        self.assertTrue(work.cancelled())

    async def test_nothing_is_cancelled_after_the_block_or_without_one(self) -> None:
        with self.ends_as_lost():
            async with self.lock:
                self.fake.lose("a")
        await settle()
        await self.lock.acquire()
        self.fake.lose("a")
        await settle()

    async def test_block_that_another_task_has_ended(self) -> None:
        stack = contextlib.AsyncExitStack()
        await stack.enter_async_context(self.lock)
        self.fake.lose("a")
        with self.ends_as_lost():
            await asyncio.create_task(stack.aclose())
        await settle()

    async def test_revoked_block_runs_until_its_lease_is_nearly_over(self) -> None:
        with self.ends_as_lost("lock_revoked"):
            async with self.client.lock("a", ttl=1000) as lock:
                self.fake.revoke("a")
                await settle()
                assert lock._hold
                self.assertAlmostEqual(lock._hold.overdue_at() - _clock.now(), 925, delta=25)
        with self.ends_as_lost("lock_revoked"):
            async with self.client.lock("a", ttl=0.1):
                self.fake.revoke("a")
                await forever()

    async def test_close_cancels_nothing(self) -> None:
        with self.ends_as_lost("client_closed"):
            async with self.lock as lock:
                await self.client.close()
                await settle()
                assert lock._hold
                self.assertEqual(lock._hold.overdue_at(), math.inf)

    async def test_real_loss_after_a_close_does(self) -> None:
        with self.ends_as_lost("client_closed"):
            async with self.lock:
                await self.client.close()
                await self.ignore_loss()


class Moments(InTask):
    """The scripted server grants a lease of 600 s."""

    async def overdue_after(self, loss: str, leads: bool = False, **options: Any) -> float:
        granted = 200, {"token": 7, "limit_ms": 1000 * options.get("hold_limit", 0)}
        with Scripted(acquire=[granted], renew=[(200, RENEWED)]) as server:
            async with dlm.aio.Client(server.address) as client:
                lock = client.lead("a") if leads else client.lock("a", **options)
                taken = await lock.take()
                assert taken
                hold, lease = taken._hold, taken._hold._lease
                hold.owner.background.post(hold.lose, "the test says so", loss)
                await taken.lost.wait()
                await settle()
                lease.until += 1000  # a later renewal of the session
                moment = hold.overdue_at() - _clock.now()
                with contextlib.suppress(dlm.LockLost):
                    await taken.release()
                return moment

    async def test_renewals_do_not_postpone_a_revocation(self) -> None:
        for leads in False, True:
            self.assertAlmostEqual(await self.overdue_after("lock_revoked", leads), 560, delta=10)

    async def test_they_do_after_a_close(self) -> None:
        self.assertAlmostEqual(await self.overdue_after("client_closed"), 1560, delta=10)

    async def test_hold_limit_counts_after_a_close(self) -> None:
        self.assertAlmostEqual(await self.overdue_after("client_closed", hold_limit=1000), 935, delta=15)

    async def test_ended_session_leaves_no_time(self) -> None:
        self.assertLessEqual(await self.overdue_after("session_expired"), 0)

    async def test_lease_that_is_not_renewed(self) -> None:
        opened = 200, {**OPENED, "held_ms": 2000}
        with Scripted(sessions=[opened], renew=[failure(503, "unavailable")]) as server:
            async with dlm.aio.Client(server.address) as client:
                with self.assertRaises(dlm.LockLost):
                    async with client.lock("a"):
                        await forever()
