"""The outages that the fake plays."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import eventually

import dlm


class Outage(unittest.TestCase):
    def test_calls_fail_until_it_ends(self) -> None:
        fake = dlm.testing.Fake()
        with fake.client() as client, client.lock("a") as lock:
            calls = [
                lambda: client.lock("b").take().release(),
                lambda: lock.append("log", "x"),
                lambda: client.read("log").read(),
                lambda: list(client.files()),
                lambda: lock.delete("log"),
                lambda: lock.extend(3600),
                lambda: client.lookup("a"),
                lambda: client.check("a", lock.token),
                lambda: next(client.observe("a")),
            ]
            for call in calls:
                fake.begin_outage()
                self.assertRaises(dlm.Unavailable, call)
                fake.end_outage()
                call()

    def test_waiters_and_observers_fail_and_holders_can_release(self) -> None:
        fake = dlm.testing.Fake()
        with ThreadPoolExecutor() as pool, fake.client() as client, client.lock("a", shared=True):
            leaders = client.observe("a")
            next(leaders)
            waits = [pool.submit(next, leaders)]
            for shared in False, True:  # the second must not move up
                waits.append(pool.submit(client.lock("a", shared=shared).take))
                eventually(lambda: len(fake.waiters("a")) == len(waits) - 1)
            fake.begin_outage()
            for wait in waits:
                self.assertIsInstance(wait.exception(60), dlm.Unavailable)
        self.assertEqual(fake.holders("a"), [])
