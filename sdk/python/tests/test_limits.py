"""Hold limits in doubt: the drift bound, and the list of holds behind a proxy."""

import contextlib
import unittest
from unittest import mock

from harness import Relay, Server, eventually

import dlm
from dlm import _background, _clock
from dlm._claim import Claim


class InDoubt(unittest.TestCase):
    def setUp(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.server = stack.enter_context(Server())
        relay = stack.enter_context(Relay(self.server))
        self.client = stack.enter_context(dlm.Client(relay.address))
        self.warn = stack.enter_context(mock.patch.object(_background, "warn"))
        self.lock = self.client.lock("a", ttl=3000, hold_limit=2000)
        self.lock.acquire()
        self.hold = self.lock._granted()
        [self.session] = self.client._backend()._placers[3000]._sessions
        self.status, self.listings = 403, 0
        relay.status_for = self.refuse_listing

        unanswered = dlm.Unavailable("the request was lost", "unavailable")
        self.began = _clock.now()
        with mock.patch.object(Claim, "extend", side_effect=unanswered):
            self.assertRaises(dlm.Unavailable, self.lock.extend, 1000)
        self.extended = _clock.now()
        self.addCleanup(self.hold.end)

    def refuse_listing(self, body: bytes) -> int | None:
        if b'"after"' not in body:
            return None
        self.listings += 1
        return self.status

    def renew(self) -> None:
        """Returns once the renewal has begun to list the holds."""
        before = self.session._limits._verifying
        _background.current().post(self.session.renew)
        eventually(lambda: self.session._limits._verifying is not before)

    def test_limit_follows_the_drift_bound(self) -> None:
        self.assertLessEqual(self.hold.until(), self.extended + 900 / 1.01)
        self.assertGreater(self.hold.until(), self.began + 900 / 1.2)
        self.server.dlm("limits", "set", "drift-ppm", "500000")

        def is_shortened() -> bool:
            _background.current().post(self.session.renew)
            return self.hold.until() <= self.extended + 900 / 1.5

        eventually(is_shortened)

    def test_refusal_warns_once(self) -> None:
        for _ in range(2):
            self.renew()
            eventually(self.session._limits._verifying.done)
        self.assertEqual(sum("/v1/sessions/holds" in str(call) for call in self.warn.call_args_list), 1)
        self.assertTrue(self.lock.held())

    def test_outage_is_retried_silently_until_the_close(self) -> None:
        self.status = 502
        self.renew()
        eventually(lambda: self.listings > 1)
        self.client.close()
        eventually(self.session._limits._verifying.cancelled)
        self.assertNotIn("/v1/sessions/holds", str(self.warn.call_args_list))
