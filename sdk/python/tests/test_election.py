"""The README's election loop, on the fake."""

import re
import signal
import unittest
from unittest import mock

from harness import README

import dlm


class Election(unittest.TestCase):
    def test_pauses_and_campaigns_again_until_sigterm(self) -> None:
        examples = re.findall(r"```python\n(.*?)```", README.read_text(), re.DOTALL)
        fake = dlm.testing.Fake()

        def fail_for_long() -> None:
            fake.begin_outage()
            fake.lose("scheduler")

        script = [  # what the loop must do next, and what then happens to it
            ("leading", fail_for_long),
            ("not leading:", None),
            ("sleep 1", None),
            ("not leading:", None),
            ("sleep 1", fake.end_outage),
            ("leading", lambda: fake.revoke("scheduler")),
            ("not leading:", None),
            ("sleep 1", fake.begin_outage),
            ("not leading:", None),
            ("sleep 1", lambda: signal.raise_signal(signal.SIGTERM)),
        ]

        def step(event: str, *_: object, **__: object) -> None:
            want, reaction = script.pop(0)
            self.assertEqual(event, want)
            if reaction:
                reaction()

        program = {"dlm": dlm, "client": fake.client(), "print": step}
        exec(next(example for example in examples if "def serve" in example), program)
        program["time"] = mock.Mock(sleep=lambda seconds: step(f"sleep {seconds}"))
        self.addCleanup(signal.signal, signal.SIGTERM, signal.getsignal(signal.SIGTERM))
        exec("serve()", program)
        self.assertEqual(script, [])
