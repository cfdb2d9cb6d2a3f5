"""Series of extensions, of which some take effect without an answer."""

import itertools
import unittest
from unittest import mock

from harness import Server

import dlm
from dlm import _clock
from dlm._claim import Claim

LIMITS = (600, 1200, 2400)
TTL = 3600
extend = Claim.extend


async def extend_unanswered(claim: Claim, hold_limit: float) -> None:
    await extend(claim, hold_limit)
    raise dlm.Unavailable("the answer was lost", "unavailable")


class Extensions(unittest.TestCase):
    def test_unanswered_extension_leaves_the_shorter_limit(self) -> None:
        with Server() as server, dlm.Client(server.address) as client:
            for first, answered, unanswered in itertools.product((None, *LIMITS), LIMITS, LIMITS):
                with (
                    self.subTest(first=first, answered=answered, unanswered=unanswered),
                    client.lock("a", ttl=TTL, hold_limit=first).take() as hold,
                ):
                    began = _clock.now()
                    hold.extend(answered)
                    with mock.patch.object(Claim, "extend", extend_unanswered):
                        self.assertRaises(dlm.Unavailable, hold.extend, unanswered)
                    shorter = min(answered, unanswered)
                    self.assertLess(hold._hold.until(), _clock.now() + shorter)
                    self.assertGreater(hold._hold.until(), began + shorter / 2)
