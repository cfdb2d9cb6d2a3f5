"""Requests that take effect or are answered late."""

import contextlib
import math
import unittest
import urllib.error
import urllib.request
from unittest import mock

from harness import Relay, Server

import dlm
from dlm._claim import Claim
from dlm._limits import Limit, Sample


class LateCopies(unittest.TestCase):
    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.server = self.stack.enter_context(Server())

    def test_failed_append_cannot_follow_the_next_without_batches(self) -> None:
        relay = self.stack.enter_context(Relay(self.server, old=True))
        client = self.stack.enter_context(dlm.Client(relay.address))
        kept: list[bytes] = []

        def keep_large(body: bytes) -> int | None:
            if len(body) < 20_000:
                return None
            kept.append(body)
            return 413

        relay.status_for = keep_large
        with client.lock("a", ttl=600, value="mine") as lock:
            self.assertRaises(dlm.Error, lock.append, "file", "late" * 5000)
            lock.append("file", "next")
            url = f"http://{self.server.address}/v1/files/file/append"
            late = urllib.request.Request(url, kept[0], {"Content-Type": "application/json"})
            with self.assertRaisesRegex(urllib.error.HTTPError, "409") as refused:
                urllib.request.build_opener(urllib.request.ProxyHandler({})).open(late)
            refused.exception.close()
            self.assertEqual(self.server.lock("a")["holders"][0]["value"], "mine")
        self.assertEqual(self.server.dlm("cat", "file"), "next")

    def test_denied_extension_leaves_the_shorter_limit(self) -> None:
        client = self.stack.enter_context(dlm.Client(self.server.address))
        denial = dlm.AccessDenied("only the last copy was denied", "denied")
        with client.lock("a", ttl=3000) as lock, mock.patch.object(Claim, "extend", side_effect=denial):
            (hold,) = client._backend().holds
            self.assertRaises(dlm.AccessDenied, lock.extend, 600)
            self.assertLess(hold.until(), dlm._clock.now() + 600)


class Recounts(unittest.TestCase):
    def end_after(self, *renewals: tuple[float, float, int]) -> float:
        """A limit of 100 s begins at 0, with a TTL of 100 s. A renewal is (sent, arrived, stamp)."""
        limit = Limit(mock.Mock(ttl=100), 0)
        limit.lower_to({"deadline_ms": 100_000})
        for sent, arrived, stamp in renewals:
            limit.recount(Sample(sent, arrived, sent + 90, 1000 * stamp, 0))
        return limit.end

    def test_missed_pause_is_corrected(self) -> None:
        self.assertEqual(self.end_after((30, 30, 80)), 48)

    def test_slow_renewal_costs_nothing(self) -> None:
        self.assertEqual(self.end_after((30, 80, 80)), 90)

    def test_slow_renewal_does_not_undo_a_correction(self) -> None:
        self.assertEqual(self.end_after((30, 30, 80), (31, 45, 90)), 48)

    def test_earlier_renewal_is_ignored(self) -> None:
        self.assertEqual(self.end_after((-1, 1, 500)), math.inf)
