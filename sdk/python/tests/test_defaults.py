"""What a plain program gets after a revocation, in an outage, and beside its own waiters."""

import asyncio
import json
import math
import subprocess
import sys
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import test_protocol
from harness import GRANTED, OPENED, Scripted, Server, eventually, failure

import dlm
from dlm import _clock, _placer, _session

RELEASED = 200, {}


class Case(test_protocol.ScriptedCase):
    def pass_leases(self) -> None:
        """Lets ten TTLs pass, and gives the library a turn after each."""
        for _ in range(10):
            self.skipped += OPENED["held_ms"] / 1000
            dlm.testing.Fake().holders("any")  # a call in the library's thread, whose timers then run
            time.sleep(0.02)


class Releases(Case):
    def test_answer_shows_a_loss(self) -> None:
        async def work(client: dlm.aio.Client) -> None:
            async with client, client.lock("a"):
                pass

        for reason in "lock_revoked", "session_revoked", "stale_token", "session_ended":
            server = self.serve(release=[failure(410, reason)])
            with self.assertRaises(dlm.LockLost) as caught, self.client(server).lock("a"):
                pass
            self.assertEqual(caught.exception.reason, reason)
            self.assertRaises(dlm.LockLost, asyncio.run, work(dlm.aio.Client(server.address)))

    def test_error_of_the_work_comes_first(self) -> None:
        server = self.serve(release=[failure(410, "lock_revoked")])
        with self.assertRaises(KeyError), self.client(server).lock("a"):
            raise KeyError

    @mock.patch.object(dlm._blocking, "RELEASE_WAIT", 1e6)
    def test_only_a_revocation_counts_after_the_lease(self) -> None:
        for reason, counts in ("session_expired", False), ("hold_limit", False), ("lock_revoked", True):
            server = self.serve(release=[self.after(600, failure(410, reason))], renew=[None])
            hold = self.client(server).lock("a").take()
            if counts:
                self.assertRaises(dlm.LockLost, hold.release)
            else:
                hold.release()

    def test_retired_session_still_asks(self) -> None:
        acquires = [(200, GRANTED), failure(409, "sequence_reused"), (200, GRANTED)]
        server = self.serve(acquire=acquires, release=[failure(410, "lock_revoked")])
        client = self.client(server)
        hold = client.lock("a").take()
        self.assertTrue(client.lock("b").acquire())  # in a new session
        self.assertRaises(dlm.LockLost, hold.release)

    def test_one_batch_is_repeated_through_a_long_outage(self) -> None:
        server = self.serve(release=[None], close=[None], renew=[None])
        client = dlm.aio.Client(server.address, retry_for=None)
        names = {f"{number}" for number in range(_session._MOST_OVERTAKEN + 500)}

        async def take_and_release() -> None:
            holds = await asyncio.gather(*(client.lock(n, release_in_background=True).take() for n in names))
            for hold in holds:
                await hold.release()

        asyncio.run(take_and_release())
        lane = client._backend()._opener._channel.releases
        eventually(lambda: len(lane._queue) + len(lane._batch) == len(names))  # else a close may replace some
        eventually(lambda: server.sent("release"))
        self.pass_leases()
        # The server hangs up at the first request of a batch, so it records one for each copy.
        self.assertEqual(len({request["lock"] for request in server.sent("release")}), 1)
        server.script |= {"release": [RELEASED], "close": [RELEASED]}
        eventually(lambda: {request["lock"] for request in server.sent("release")} == names)

    def test_repeats_end_with_a_close_or_a_refusal(self) -> None:
        for answer in None, failure(400, "invalid"):
            server = self.serve(release=[answer], close=[None], renew=[None])
            client = self.client(server)
            backend = client._backend()
            client.lock("a", release_in_background=True).take().release()
            eventually(lambda server=server: server.sent("release"))
            if answer is None:
                client._close()
            eventually(lambda backend=backend: self.pass_leases() or not backend._placers)

    def test_unanswered_release_keeps_no_process_alive(self) -> None:
        server = self.stack.enter_context(Scripted(release=[None], close=[None]))
        program = f"""
import dlm
dlm._backend.RELEASE_WAIT = dlm._blocking.RELEASE_WAIT = 0.3
with dlm.Client({server.address!r}).lock("a"):
    pass
"""
        subprocess.run([sys.executable, "-c", program], check=True, timeout=120)


class Tries(Case):
    def test_they_are_unavailable_while_sessions_are_refused(self) -> None:
        server = self.serve(sessions=[failure(503, "overloaded")])
        client = self.client(server)
        shared = client.lock("shared")  # its users wait for each other in the process
        locks = [shared, shared, client.pool("pool"), *(client.lock("a") for _ in range(10))]
        with ThreadPoolExecutor(len(locks)) as threads:
            tries = [threads.submit(lock.acquire, blocking=False) for lock in locks]
            eventually(lambda: all(one.done() for one in tries) or self.pass_a_second())
        for one in tries:
            self.assertIsInstance(one.exception(), dlm.Unavailable)

    def pass_a_second(self) -> None:
        self.skipped += 1
        time.sleep(_clock.TICK / 10)


class OwnWaiters(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server()
        self.addCleanup(self.server.close)

    async def queue(self, lock: dlm.aio.Lock) -> asyncio.Task[Any]:
        """Returns a waiter, once its client knows that it is in the server's queue."""
        waiter = asyncio.create_task(lock.take())
        placers = lock._client._backend()._placers

        def is_queued() -> bool:
            claims = [claim for placer in list(placers.values()) for claim in list(placer._claims.values())]
            return any(claim.queued and claim.hold in lock._users.holds for claim in claims)

        await asyncio.to_thread(eventually, is_queued)
        return waiter

    @mock.patch.object(_placer, "_MOST_SHARED_WAITERS", 1)
    def test_try_on_a_pool_passes_those_that_leave_a_slot(self) -> None:
        body = json.dumps({"inventory": [{"name": "a"}, {"name": "b"}]}).encode()
        url, headers = f"http://{self.server.address}/v1/pools/p/apply", {"Content-Type": "application/json"}
        urllib.request.urlopen(urllib.request.Request(url, body, headers)).close()
        self.server.dlm("pools", "disable", "p", "a")

        async def main() -> None:
            async with dlm.aio.Client(self.server.address) as client:
                waiter = await self.queue(client.pool("p", weight=2))
                async with client.pool("p", wait=0):
                    self.assertIsNone(await client.pool("p", wait=0).take())
                waiter.cancel()

        asyncio.run(main())

    def test_own_slot_does_not_make_a_pool_busy_at_the_session_limit(self) -> None:
        self.server.dlm("limits", "set", "window", "4")  # room for one waiter
        self.server.dlm("pools", "set", "p", "--size", "2")
        self.server.dlm("limits", "set", "sessions", "2")
        rival = dlm.Client(self.server.address)
        self.addCleanup(rival.close)
        self.addCleanup(rival.lock("a").take().release)

        async def main() -> None:
            async with dlm.aio.Client(self.server.address) as client, client.pool("p"):
                waiter = await self.queue(client.lock("a"))
                attempt = asyncio.create_task(client.pool("p", wait=0).take())
                await asyncio.to_thread(eventually, lambda: client._backend()._placers[None]._full)
                await asyncio.sleep(_clock.TICK)  # it looks again meanwhile
                waiter.cancel()
                await (await attempt).release()

        asyncio.run(main())

    def test_second_user_of_a_waiting_object_finds_it_busy(self) -> None:
        async def main() -> None:
            async with dlm.aio.Client(self.server.address) as client, client.lock("a"):
                lock = client.lock("a")
                waiter = await self.queue(lock)
                self.assertIsNone(await lock.take(blocking=False))
                waiter.cancel()

        asyncio.run(main())

    def test_wait_for_an_own_hold_times_out_at_the_session_limit(self) -> None:
        self.server.dlm("limits", "set", "sessions", "1")
        with dlm.Client(self.server.address) as client, client.lock("a"):
            self.assertFalse(client.lock("a").acquire(timeout=0.5))


class Costs(unittest.TestCase):
    def test_no_call_on_a_shared_object_visits_its_waiters(self) -> None:
        def lines_beside(count: int) -> int:
            fake, lines = dlm.testing.Fake(), 0
            lock = fake.client().lock("a")
            lock.acquire()
            waiters = [lock._new_hold(math.inf, None, explicit=True) for _ in range(count)]
            for hold in waiters:
                lock._begin(hold)

            def trace(*_: object) -> Any:
                nonlocal lines
                lines += 1
                return trace

            sys.settrace(trace)
            try:
                self.assertTrue(lock.held() and lock.token and not lock.acquire(blocking=False))
            finally:
                sys.settrace(None)
            return lines

        self.assertLess(lines_beside(1000), 2 * lines_beside(0))
