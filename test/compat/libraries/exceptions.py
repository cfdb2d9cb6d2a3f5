"""The only list of released tests that do not pass unchanged with today's libraries or server.

A released test that has to be edited is a regression, unless it expects a wrong result. Each entry
names that result. edit_tests.py applies the entries, and fails for one that is no longer needed.
"""

from dataclasses import dataclass
from typing import Literal

Libraries = Literal["today", "released"]  # those with which an entry's test fails, on today's server


@dataclass(frozen=True)
class Edit:
    """Replaces texts that occur exactly once in a file below sdk/."""

    releases: tuple[str, ...]
    file: str
    test: str
    replace: dict[str, str]
    wrong_result: str
    libraries: Libraries = "today"


@dataclass(frozen=True)
class Omission:
    """Leaves out a file of Python tests that depend on the library's private parts."""

    releases: tuple[str, ...]
    file: str
    private_parts: str
    libraries: Libraries = "today"


CLEAN_AFTER_A_CHANGE = (
    "A slot stayed clean when it was enabled or got other attributes, and an exclusive hold prevented new "
    "attributes. The release's fake has those rules, so it is compared with a server that keeps them."
)

EDITS = [
    Edit(
        releases=("0.4",),
        file="typescript/test/server.test.mjs",
        test="an impossible minimum hold time is refused",
        replace={"atLeastMs: 1e9": "atLeastMs: 1e12"},
        wrong_result="A minimum hold time above max-ttl was refused, although max-hold-limit allows it.",
    ),
    Edit(
        releases=("0.4",),
        file="typescript/test/protocol.test.mjs",
        test="a minimum hold time sets a TTL and a hold limit",
        replace={'sent("sessions")[0].ttl, 600': 'sent("sessions").at(-1).ttl, 600'},
        wrong_result="A minimum hold time always raised the TTL, so a run that crashed after it blocked the "
        "next one for that long again. Only a second session, for an old server, has that TTL now.",
    ),
    Edit(
        releases=("0.10",),
        libraries="released",
        file="typescript/test/pools.test.mjs",
        test="the fake agrees with the server",
        replace={"await realServer()": 'await realServer("--compatible-with", "0.10")'},
        wrong_result=CLEAN_AFTER_A_CHANGE,
    ),
    Edit(
        releases=("0.10",),
        libraries="released",
        file="python/tests/test_named.py",
        test="NamedSlots.test_fake_agrees_with_the_server",
        replace={
            "setUpModule = test_pools.setUpModule": "def setUpModule():\n"
            '    test_pools.server = test_pools.Server("--compatible-with", "0.10")\n'
            "    unittest.addModuleCleanup(test_pools.server.close)"
        },
        wrong_result=CLEAN_AFTER_A_CHANGE,
    ),
]

OMISSIONS = [
    Omission(
        releases=("0.3", "0.4"),
        file="python/tests/test_protocol.py",
        private_parts="Its setUp moves _clock.now, which the library's timers no longer follow.",
    ),
]
