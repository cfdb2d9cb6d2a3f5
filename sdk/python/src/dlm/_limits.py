"""Keeps a hold limit as safe as a lease (R17 in docs/protocol.md).

The local clock may miss a pause, so each renewal converts the limit's deadline again. A new leader may
have forgotten an extension, so it is asked for the deadlines.
"""

import asyncio
import math
from collections.abc import Mapping
from dataclasses import dataclass

from . import _background, _clock
from ._batch import Call, Result, Window
from ._cluster import Cluster, Query
from ._errors import Error
from ._hold import TRUST, Hold

_MOST_DRIFT = 1.5  # with the highest drift-ppm that a cluster accepts


def implied_drift(hold_limit: float, result: Result) -> float:
    """Returns the factor by which the server has shortened a hold limit in its answer."""
    lasts: float = result.get("limit_ms", 0) / 1000
    return hold_limit / max(lasts, hold_limit / _MOST_DRIFT)


@dataclass(slots=True, frozen=True)
class Sample:
    """A renewal. Cluster time reached its stamp between `sent` and `arrived`."""

    sent: float
    arrived: float
    lease_end: float
    stamp_ms: int
    drift_ppm: int

    def time_to(self, deadline_ms: float) -> float:
        return TRUST * (deadline_ms - self.stamp_ms) / 1000 / (1 + self.drift_ppm / 1e6)


class Limit:
    """What renewals have shown about a hold limit, since the request that set it was `sent`."""

    def __init__(self, window: Window, sent: float) -> None:
        self.end = math.inf
        self.leader = window.channel.leader  # that is known to have this limit
        self.in_doubt = False  # whether an extension without a result may replace it
        self._deadline_ms = math.inf
        self._sent, self._trusted_until = sent, sent + TRUST * window.ttl

    def lower_to(self, result: Result) -> None:
        """Takes the deadline of one of the hold's locks."""
        self._deadline_ms = min(self._deadline_ms, result.get("deadline_ms", math.inf))

    def recount(self, sample: Sample) -> None:
        if sample.sent < self._sent:
            return
        left = sample.time_to(self._deadline_ms)
        # A slow renewal must not cost the hold, so the earlier count stands for as long as its lease.
        safe = max(sample.sent + left, min(self.end, self._trusted_until))
        self.end, self._trusted_until = min(safe, sample.arrived + left), sample.lease_end


class Limits:
    """The limits of one session's holds."""

    def __init__(self, window: Window) -> None:
        self._window = window
        self._of: dict[Hold, Limit] = {}
        self._sample: Sample | None = None
        self._verifying: asyncio.Task[None] | None = None

    def set(self, hold: Hold, limit: Limit) -> None:
        self._of[hold] = limit
        self._recount(hold, limit)

    def doubt(self, hold: Hold) -> None:
        """Call it before an extension is sent."""
        self._of.setdefault(hold, Limit(self._window, _clock.now())).in_doubt = True

    def remove(self, hold: Hold) -> None:
        self._of.pop(hold, None)
        if self._verifying and not self._of:
            self._verifying.cancel()

    def stop_if_unneeded(self) -> None:
        if self._verifying and not any(hold.is_limited() for hold in self._of):
            self._verifying.cancel()

    def drift(self, implied: float) -> float:
        """Returns the higher of the reported and the implied factor. Without either, it assumes the worst."""
        reported = 1 + self._sample.drift_ppm / 1e6 if self._sample else 0.0
        return max(reported, implied) or _MOST_DRIFT

    def on_renewal(self, result: Result, call: Call) -> None:
        """Must precede the extension of the lease."""
        lease_end = call.sent + TRUST * result.get("held_ms", 0) / 1000
        stamp_ms, drift_ppm = result.get("stamp_ms", 0), result.get("drift_ppm", 0)  # zeros are left out
        self._sample = Sample(call.sent, _clock.now(), lease_end, stamp_ms, drift_ppm)
        leader, unverified = self._window.channel.leader, {}
        for hold, limit in self._of.items():
            self._recount(hold, limit)
            hold.count_unanswered()
            if (limit.in_doubt or limit.leader != leader) and hold.is_limited():
                unverified[hold] = limit
        if unverified and (self._verifying is None or self._verifying.done()):
            self._verifying = _background.current().spawn(self._verify(unverified, leader, lease_end))

    def _recount(self, hold: Hold, limit: Limit) -> None:
        if self._sample:
            limit.recount(self._sample)
        hold.cap_limit(limit.end)

    async def _verify(self, limits: Mapping[Hold, Limit], leader: str, deadline: float) -> None:
        try:
            listed = await _list_holds(self._window, deadline)
        except Error as e:
            if e.reason == "route_refused":
                _warn_of_refusal(self._window.channel.cluster, e)
            return  # the next renewal asks again
        for hold, limit in limits.items():
            if self._of.get(hold) is not limit:  # it was extended or released meanwhile
                continue
            if any(token not in listed for token in hold.tokens.values()):
                hold.lose("the cluster no longer has the hold", "stale_token")
                continue
            for token in hold.tokens.values():
                limit.lower_to(listed[token])
            limit.leader = leader
            self._recount(hold, limit)


def _warn_of_refusal(cluster: Cluster, error: Error) -> None:
    if not cluster.warned_of_listing:
        cluster.warned_of_listing = True
        _background.warn(f"a proxy refuses /v1/sessions/holds, so hold limits cannot be verified: {error}")


async def _list_holds(window: Window, deadline: float) -> Mapping[int, Result]:
    """Returns the holds that the leader has of a session, by token."""
    cluster = window.channel.cluster
    holds: dict[int, Result] = {}
    while True:
        query = Query(
            cluster,
            "/v1/sessions/holds",
            {"session": window.handle, "after": max(holds, default=0)},
            hedge=cluster.hedge(1.0),
            cluster_id=window.channel.cluster_id,
            tokens=lambda: (window.token,),
            deadline=deadline,
            refusable=True,
        )
        page = (await query.run()).checked().body
        holds |= {hold["token"]: hold for hold in page["holds"]}
        if not page["more"]:
            return holds
