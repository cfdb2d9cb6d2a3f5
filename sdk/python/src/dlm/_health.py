"""What a worker says about its own work, in the values of its holds. It has no clock, thread or I/O."""

import collections
import itertools
import math
from collections.abc import Callable
from typing import Any

from ._share import PAUSE, Partition, Share

WORK_FAILING = "work=failing"
UNWELL_FAILING = "unwell=failing"
UNWELL_HUNG = "unwell=hung"
UNWELL = (UNWELL_FAILING, UNWELL_HUNG)

MOST_SETTING = 64  # values at a time
REFUSAL_PAUSE = 60.0  # before a value that a leader of 0.12 has refused is sent again

_CHECK_INTERVAL = 1.0
_LEAST_PATIENCE = 1.0  # with aborted work
_UNWELL_TTLS = 4


def value_of(partition: Partition[Any]) -> str:
    if partition.overdue:
        return "hung"
    has_lasted = partition.last_failure >= partition.first_failure + partition.ttl
    return "failing" if partition.failures > 2 and has_lasted else ""


class Health[H]:
    """Scans all partitions, so it does that once a second, and only while something is wrong."""

    def __init__(self, share: Share[H], values: Values[H]) -> None:
        self.word = ""  # of the member's value
        self.all_failing = False  # whether it has several partitions, and each has the value `failing`
        self.cause: Partition[H] | None = None  # a partition that shows why it is unwell
        self._share, self._values = share, values
        self._checked = -math.inf
        self._witness, self._witnessed_since = 0, math.inf
        self._unwell_until = -math.inf

    def advance(self, now: float, witness: int) -> float:
        """`witness` is the token of a member whose work does not fail, or 0."""
        if self._share.troubled and now >= self._checked + _CHECK_INTERVAL:
            self._checked = now
            self._check(now, witness)
        return self._checked + _CHECK_INTERVAL if self._share.troubled else math.inf

    def _check(self, now: float, witness: int) -> None:
        share = self._share
        held = list(share.held.values())
        aborted = [partition for partition in share.working.values() if partition.aborted_at <= now]
        for partition in held:
            partition.end_series_if_recovered(now)
        for partition in aborted:
            partition.overdue = now >= partition.aborted_at + max(share.grace, _LEAST_PATIENCE)
        for partition in (*held, *aborted):
            if not partition.lost:
                self._values.want(partition.hold, value_of(partition))
        self._judge(held, aborted, witness, now)
        share.troubled = bool(self.word or aborted) or any(partition.failures for partition in held)

    def _judge(self, held: list[Partition[H]], aborted: list[Partition[H]], witness: int, now: float) -> None:
        work_fails = bool(held) and all(partition.failures >= 2 for partition in held)
        suspected = work_fails and len(held) >= 2
        self._follow_witness(witness if suspected else 0, now)
        if suspected and all(one.last_failure >= self._witnessed_since + one.ttl for one in held):
            self._unwell_until = now + _UNWELL_TTLS * held[0].ttl
            self._follow_witness(0, now)
        self.all_failing = suspected and all(map(value_of, held))
        if suspected:
            self.cause = held[0]
        if hung := next((one for one in aborted if one.overdue and one.lost), None):
            self.word, self.cause = UNWELL_HUNG, hung
        elif now < self._unwell_until:
            self.word = UNWELL_FAILING
        else:
            self.word = WORK_FAILING if work_fails else ""

    def _follow_witness(self, witness: int, now: float) -> None:
        if witness != self._witness:
            self._witness, self._witnessed_since = witness, now if witness else math.inf


class Values[H]:
    """Brings the values of holds up to date. A hold has one request at a time, so that none overtakes."""

    def __init__(self, send: Callable[[H, str], None]) -> None:
        """`on_result` or `on_refusal` follows each `send`, unless the hold is forgotten."""
        self._send = send
        self._sent: dict[H, str | None] = {}  # None after a failure, which may have had an effect
        self._outdated = collections.OrderedDict[H, str]()
        self._setting: dict[H, str] = {}
        self._sends_from = -math.inf

    def want(self, hold: H, value: str) -> None:
        if value == self._sent.get(hold, ""):
            self._outdated.pop(hold, None)
        else:
            self._outdated[hold] = value

    def forget(self, hold: H) -> None:
        for table in self._sent, self._outdated, self._setting:
            table.pop(hold, None)

    def on_result(self, hold: H, failed: bool, now: float) -> None:
        value = self._setting.pop(hold, None)
        if failed and value is not None:
            self._sent[hold], self._sends_from = None, now + PAUSE
            self._outdated.setdefault(hold, value)

    def on_refusal(self, hold: H, now: float) -> None:
        self.on_result(hold, True, now)
        self._sends_from = now + REFUSAL_PAUSE

    def advance(self, now: float) -> float:
        if self._outdated and now < self._sends_from:
            return self._sends_from
        ready = (hold for hold in self._outdated if hold not in self._setting)
        for hold in list(itertools.islice(ready, MOST_SETTING - len(self._setting))):
            value = self._sent[hold] = self._setting[hold] = self._outdated.pop(hold)
            self._send(hold, value)
        return math.inf
