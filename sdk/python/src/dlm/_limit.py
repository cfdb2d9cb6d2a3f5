"""When a hold limit ends (R17 in docs/protocol.md).

The answer that sets a limit says how long it lasts. The local clock may miss a pause, so each renewal
converts its deadline again. And an extension may take effect although its answer never arrives.
"""

import dataclasses
import functools
import math
from collections.abc import Sequence
from typing import Any

from . import _clock

TRUST = 0.9  # of a lease or a limit, because NTP may slow the clock by a tenth
SPARE = (1 - TRUST) / 2  # work that ignores a loss gets half of that margin
_MOST_DRIFT = 1.5  # with the highest drift-ppm that a cluster accepts


@dataclasses.dataclass(frozen=True)
class Sample:
    """A renewal. Cluster time reached its stamp between `sent` and `arrived`."""

    sent: float
    arrived: float
    lease: float  # how long it is trusted
    stamp_ms: int
    drift: float


@dataclasses.dataclass(frozen=True)
class Limit:
    """It never changes, so any thread may read it. The default stands for a hold without a limit."""

    sent: float = 0.0  # when the request was that has set it
    lasts: float = math.inf  # from then on, at least
    passed: float = math.inf  # when it has certainly passed
    drift: float = 0.0  # the factor by which the server's clock may be faster, if that is known
    deadline_ms: float = math.inf  # in cluster time
    leader: str = ""  # that is known to have it
    doubts: tuple[tuple[float, float], ...] = ()  # the start and limit of each extension without a result
    counted: float = math.inf  # the end as the renewals show it
    counted_at: float | None = None  # when the latest of them was sent

    @functools.cached_property
    def end(self) -> float:
        """From then on, the hold counts as lost."""
        return self.after(TRUST)

    def after(self, share: float) -> float:
        drift = self.drift or _MOST_DRIFT
        doubted = (sent + share * seconds / drift for sent, seconds in self.doubts)
        return min(self.sent + share * self.lasts, self.counted, *doubted)

    def passes(self) -> float:
        """Returns when to give a hold up that has reached it."""
        return min([self.passed, *(sent + seconds for sent, seconds in self.doubts)])

    def doubting(self, sent: float, seconds: float) -> Limit:
        """Assumes that an extension has taken effect, if that shortens the limit."""
        if any(other <= seconds for _, other in self.doubts):  # that one ends first
            return self
        return dataclasses.replace(self, doubts=(*self.doubts, (sent, seconds)))

    def recounted(self, sample: Sample) -> Limit:
        counted, counted_at = self.counted, self.counted_at
        if sample.sent >= self.sent:
            left = TRUST * (self.deadline_ms - sample.stamp_ms) / 1000 / sample.drift
            # A slow renewal must not cost the hold, so the earlier count stands for as long as its lease.
            earlier = min(counted, (self.sent if counted_at is None else counted_at) + sample.lease)
            counted, counted_at = min(max(sample.sent + left, earlier), sample.arrived + left), sample.sent
        drift = max(self.drift, sample.drift)
        return dataclasses.replace(self, drift=drift, counted=counted, counted_at=counted_at)

    def needs_listing(self, leader: str) -> bool:
        """Reports whether this leader may have an earlier deadline than the known one."""
        return bool(self.doubts) or (self.leader != leader and self.lasts < math.inf)

    def listed(self, holds: Sequence[dict[str, Any]], leader: str) -> Limit:
        """Takes what a leader knows of the hold's locks."""
        deadline_ms = min(self.deadline_ms, _deadline_of(holds))
        return dataclasses.replace(self, deadline_ms=deadline_ms, leader=leader)


NO_LIMIT = Limit()


def limit_of(seconds: float, sent: float, results: Sequence[dict[str, Any]], leader: str) -> Limit:
    """Returns the limit that an acquire, or an extension of each lock, has just set."""
    lasts = min(result.get("limit_ms", 0) for result in results) / 1000
    drift = seconds / max(lasts, seconds / _MOST_DRIFT)  # the server has shortened it by that
    return Limit(sent, lasts, _clock.now() + seconds, drift, _deadline_of(results), leader)


def _deadline_of(results: Sequence[dict[str, Any]]) -> float:
    return float(min(result.get("deadline_ms", math.inf) for result in results))
