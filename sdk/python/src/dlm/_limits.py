"""Checks the hold limits of one session against its renewals, and against a new leader.

That leader may have forgotten an extension, so it is asked for the deadlines.
"""

import asyncio
from collections.abc import Mapping

from . import _background, _clock
from ._batch import Call, Result, Window
from ._errors import Error
from ._hold import Hold
from ._limit import TRUST, Limit, Sample
from ._route import Route


class Limits:
    def __init__(self, window: Window) -> None:
        self._window = window
        self._holds: set[Hold] = set()
        self._sample: Sample | None = None
        self._verifying: asyncio.Task[None] | None = None

    def follow(self, hold: Hold, limit: Limit) -> Limit:
        self._holds.add(hold)
        return limit.recounted(self._sample) if self._sample else limit

    def remove(self, hold: Hold) -> None:
        self._holds.discard(hold)
        if self._verifying and not self._holds:
            self._verifying.cancel()

    def stop_if_unneeded(self) -> None:
        if self._verifying and not any(hold.held() for hold in self._holds):
            self._verifying.cancel()

    def on_renewal(self, result: Result, call: Call) -> None:
        """Must precede the extension of the lease."""
        lease, drift = TRUST * result.get("held_ms", 0) / 1000, 1 + result.get("drift_ppm", 0) / 1e6
        self._sample = Sample(call.sent, _clock.now(), lease, result.get("stamp_ms", 0), drift)
        leader, unverified = self._window.channel.leader, {}
        for hold in self._holds:
            hold.set_limit(limit := hold.limit)
            if limit.needs_listing(leader) and hold.held():
                unverified[hold] = limit.sent
        if unverified and (self._verifying is None or self._verifying.done()):
            self._verifying = _background.current().spawn(self._verify(unverified, leader, call.sent + lease))

    async def _verify(self, set_at: Mapping[Hold, float], leader: str, deadline: float) -> None:
        cluster = self._window.channel.cluster
        try:
            listed = await _list_holds(self._window, deadline)
        except Error as e:
            if e.reason == "route_refused" and not cluster.warned_of_listing:
                cluster.warned_of_listing = True
                _background.warn(
                    f"a proxy refuses /v1/sessions/holds, so hold limits cannot be verified: {e}"
                )
            return  # the next renewal asks again
        for hold, sent in set_at.items():
            if hold not in self._holds or hold.limit.sent != sent:  # it was released or extended meanwhile
                continue
            if all(token in listed for token in hold.tokens.values()):
                hold.set_limit(hold.limit.listed([listed[token] for token in hold.tokens.values()], leader))
            else:
                hold.lose("the cluster no longer has the hold", "stale_token")


async def _list_holds(window: Window, deadline: float) -> Mapping[int, Result]:
    """Returns the holds that the leader has of a session, by token."""
    cluster = window.channel.cluster
    route = Route(cluster, window.channel.cluster_id, lambda: (window.token,), refusable=True)
    holds: dict[int, Result] = {}
    while True:
        body = {"session": window.handle, "after": max(holds, default=0)}
        reply = await route.call("/v1/sessions/holds", body, cluster.hedge(1.0), deadline=deadline)
        holds |= {hold["token"]: hold for hold in reply.checked().body["holds"]}
        if not reply.body["more"]:
            return holds
