"""The selectors on which all clients, fakes and servers must agree."""

import json
import unittest

from harness import ROOT

import dlm

TABLE = json.loads((ROOT / "sdk/testdata/selectors.json").read_text(encoding="utf-8"))


class Selectors(unittest.TestCase):
    def setUp(self) -> None:
        fake = dlm.testing.Fake()
        fake.apply_inventory("lab", {slot["name"]: slot["attributes"] for slot in TABLE["slots"]})
        self.client = fake.client()

    def test_valid_ones_take_exactly_their_matches(self) -> None:
        for case in TABLE["valid"]:
            select, matches = case["selector"], case["matches"]
            with self.subTest(select[:60]):
                too_heavy = self.client.pool("lab", select=select, weight=len(matches) + 1)
                self.assertRaisesRegex(dlm.InvalidArgument, "that match", too_heavy.acquire, blocking=False)
                if matches:
                    with self.client.pool("lab", select=select, weight=len(matches)) as hold:
                        self.assertEqual([slot.name for slot in hold.named_slots], matches)

    def test_invalid_ones_are_refused_without_a_request(self) -> None:
        for select in TABLE["invalid"]:
            with self.subTest(select[:60]):
                self.assertRaises(dlm.InvalidArgument, self.client.pool, "lab", select=select)
