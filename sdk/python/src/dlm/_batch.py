"""Sends the numbered requests of shared sessions in batches, and polls for the results of queued acquires.

However many locks a client has, it has at most one call in each of five lanes. Renewals and releases
have lanes of their own, so that they never wait behind acquires or appends.
"""

import asyncio
import collections
import json
import math
import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from . import _background, _clock
from ._cluster import Cluster, Route, jitter
from ._errors import Error, InvalidArgument, Unavailable
from ._hold import SLOW_LINK
from ._standby import stand_by

if TYPE_CHECKING:
    from ._session import Session

Result = dict[str, Any]

_MOST_REQUESTS = 256
_MOST_BYTES = 512 << 10  # below the default limit of common proxies
_HEDGE = 0.5
_POLL = 5.0  # a frozen follower can delay a grant by this long


class Call:
    """One numbered request. It is repeated until it has a result or is dropped."""

    __slots__ = ("alone", "done", "fields", "on_error", "on_result", "sent", "sequence", "session")

    def __init__(
        self,
        session: "Session",
        fields: str,
        on_result: Callable[[Result], object],
        on_error: Callable[[Error], object] | None = None,
    ) -> None:
        self.session, self.fields, self.on_result = session, fields, on_result
        self.on_error = on_error  # is told when all servers refuse the client; the repeats go on
        self.sequence = 0  # until it is first sent
        self.sent = math.inf  # when it was first sent
        self.done = False
        self.alone = False  # whether it may be what makes a batch invalid

    def drop(self) -> None:
        """Stops the repeats. A copy that was sent may still take effect."""
        self.done = True
        self.session.unanswered.discard(self.sequence)

    def finish(self, result: Result) -> None:
        if self.wanted():
            self.drop()
            self.on_result(result)

    def wanted(self) -> bool:
        return not self.done and not self.session.dropped


class Lane:
    def __init__(self, channel: "Channel", *, reserved: bool = False, limited: bool = False) -> None:
        self._channel, self._limited = channel, limited
        self.route = Route(lasting=True, reserved=reserved)
        self.owed_since = math.inf  # since when the cluster has owed the lane some progress
        self._queue: collections.deque[Call] = collections.deque()
        self._batch: list[Call] = []
        self._task: asyncio.Task[None] | None = None

    def busy(self) -> bool:
        return self._task is not None

    def add(self, call: Call) -> Call:
        self._queue.append(call)
        if self._task is None:
            self._task = self._channel.loop.create_task(self._run())
        return call

    def unanswered(self) -> dict[tuple[str, int], Call]:
        """Returns the calls that have been sent and may be sent again, by session and sequence."""
        calls = (*self._batch, *self._queue)
        return {(call.session.handle, call.sequence): call for call in calls if call.sequence}

    def prune(self) -> None:
        """Gives up the batch in progress if nobody wants its results."""
        if self._task and self._batch and not any(call.wanted() for call in self._batch):
            self._task.cancel()
            self._batch, self._task = [], self._channel.loop.create_task(self._run())

    async def _run(self) -> None:
        pause = 0.0
        while self._queue and (batch := self._take()):
            again = await self._send(batch)
            self._queue.extendleft(reversed(again))
            if len(again) < len(batch):
                self.owed_since = math.inf
            pause = min(max(2 * pause, 0.05), self._longest_pause()) if again else 0.0
            if pause:
                await asyncio.sleep(pause * jitter(0.5, 1))
        self._task, self.owed_since = None, math.inf

    def _longest_pause(self) -> float:
        return self._channel.renewal_hedge() if self.route.reserved else 2.0

    def _take(self) -> list[Call]:
        batch: list[Call] = []
        counts: dict[Session, int] = {}
        size = 0
        while self._queue and len(batch) < _MOST_REQUESTS:
            call = self._queue[0]
            if not call.wanted():
                self._queue.popleft()
                continue
            size += len(call.fields)
            counts[call.session] = counts.get(call.session, 0) + 1
            over_share = self._limited and counts[call.session] > call.session.lane_share
            if batch and (over_share or size > _MOST_BYTES or call.alone or batch[0].alone):
                break
            if not call.sequence:
                call.sequence, call.sent = call.session.number(), _clock.now()
            batch.append(self._queue.popleft())
        return batch

    async def _send(self, batch: list[Call]) -> list[Call]:
        """Returns the calls that have to be sent again."""
        channel, body = self._channel, self._encode(batch)
        takes = len(body) / SLOW_LINK if len(body) > 16 << 10 else 0.0
        hedge = channel.renewal_hedge() if self.route.reserved else channel.cluster.hedge(_HEDGE)
        self.owed_since = min(self.owed_since, _clock.now() + takes)
        self._batch = batch
        try:
            reply = await channel.cluster.call(
                "/v1/batch", body, hedge=hedge, takes=takes, cluster=channel.cluster_id, route=self.route
            )
            results = reply.body.get("results")
            if not isinstance(results, list) or len(results) != len(batch):
                raise Error("the response to a batch lacks results", "bad_response")
        except Error as e:
            self._batch = []
            return _refused(batch, e)
        self._batch = []  # a result may end a session, and `prune` must not cancel this task then
        again = []
        for call, result in zip(batch, results, strict=True):
            if result["status"] == 503:
                self.route.failures[channel.cluster.preferred] = Unavailable(
                    result["message"], result["reason"]
                )
                again.append(call)
            elif result["status"] != 202:
                call.finish(result)
            elif call.wanted():
                call.session.unanswered.discard(call.sequence)
                channel.queued(call, reply.body["mailbox"])
                call.on_result(result)
        return again

    def _encode(self, batch: list[Call]) -> str:
        sent: dict[Session, set[int]] = {}
        requests = []
        for call in batch:
            requests.append(f'{{"session":"{call.session.handle}","sequence":{call.sequence},{call.fields}}}')
            sent.setdefault(call.session, set()).add(call.sequence)
        awaited = [
            {"session": session.handle, "sequences": list(others)}
            for session, numbers in sent.items()
            if (others := session.unanswered - numbers)
        ]
        rest = f',"awaited":{json.dumps(awaited)}' if awaited else ""
        return f'{{"client":"{self._channel.id}","requests":[{",".join(requests)}]{rest}}}'


def _refused(batch: list[Call], error: Error) -> list[Call]:
    """Deals with the refusal of a whole batch, and returns the calls to send again."""
    if isinstance(error, InvalidArgument) and len(batch) == 1:
        batch[0].finish({"status": 400, "reason": error.reason, "message": str(error)})
        return []
    for call in batch:
        call.alone = isinstance(error, InvalidArgument)
        if call.on_error and call.wanted() and not call.alone:
            call.on_error(error)
    return batch


class Channel:
    """The lanes of one client to one cluster."""

    def __init__(self, cluster: Cluster, cluster_id: str) -> None:
        self.cluster, self.cluster_id = cluster, cluster_id
        self.loop = asyncio.get_running_loop()
        self.id = os.urandom(16).hex()
        self.sessions: set[Session] = set()
        self.renewals = Lane(self, reserved=True)
        self.acquires = Lane(self)
        self.releases = Lane(self, limited=True)
        self.appends = Lane(self, limited=True)
        self._queued: dict[tuple[str, int], Call] = {}  # by session and sequence, in the order of asking
        self._mailbox, self._position = "", 0
        self._route = Route(lasting=True)
        self._owed_since = math.inf
        self._polling: asyncio.Task[None] | None = None
        self._standby: asyncio.Task[None] | None = None

    def renewal_hedge(self) -> float:
        ttl = min((session.ttl for session in self.sessions), default=math.inf)
        return min(self.cluster.hedge(min(2.0, max(0.25, ttl / 10))), max(0.25, ttl / 4))

    def stall(self) -> tuple[float, Route]:
        """Returns since when a waiter has been without an answer that it needs, and from where."""
        lanes = [(lane.owed_since, lane.route) for lane in (self.acquires, self.renewals)]
        return min([*lanes, (self._owed_since, self._route)], key=lambda stall: stall[0])

    def remove(self, session: "Session") -> None:
        self.sessions.discard(session)
        self._queued = {key: call for key, call in self._queued.items() if call.session is not session}
        for lane in (self.renewals, self.acquires, self.releases, self.appends):
            lane.prune()
        if not self._queued:
            self._stop_polling()
        if self._standby and not self.sessions:
            self._standby.cancel()

    def queued(self, call: Call, mailbox: str) -> None:
        if mailbox != self._mailbox:
            self._stop_polling()
            self._ask_again()
            self._mailbox, self._position = mailbox, 0
        self._queued[call.session.handle, call.sequence] = call
        background = _background.current()
        if self._polling is None:
            self._polling = background.spawn(self._poll())
        if len(self.cluster.servers) > 1 and (self._standby is None or self._standby.done()):
            probe = f'{{"client":"{self.id}","requests":[]}}'.encode()
            self._standby = background.spawn(stand_by(self.cluster, probe, lambda: bool(self._queued)))

    def _stop_polling(self) -> None:
        if self._polling:
            self._polling.cancel()
        self._polling, self._owed_since = None, math.inf

    def _ask_again(self) -> None:
        queued, self._queued = self._queued, {}
        for call in queued.values():
            self.acquires.add(call)

    async def _poll(self) -> None:
        while self._queued:
            body = {"client": self.id, "mailbox": self._mailbox, "after": self._position, "poll": _POLL}
            self._owed_since = min(self._owed_since, _clock.now() + _POLL)
            try:
                hedge = self.cluster.hedge(_HEDGE)
                reply = await self.cluster.call(
                    "/v1/batch/poll",
                    body,
                    hedge=hedge,
                    takes=_POLL,
                    cluster=self.cluster_id,
                    route=self._route,
                )
            except Error:
                await asyncio.sleep(jitter(0.5, 1))
                self._ask_again()  # that lane tells the waiters why
                break
            self._owed_since = math.inf
            if reply.body["ended"]:
                self._ask_again()
                break
            self._position = reply.body["position"]
            self._deliver(reply.body["results"])
        self._polling, self._owed_since = None, math.inf

    def _deliver(self, results: list[Result]) -> None:
        overtaken = self.acquires.unanswered()  # a result can arrive before the news that it is queued
        for late in results:
            key = late["session"], late["sequence"]
            if call := self._queued.pop(key, None) or overtaken.get(key):
                call.finish(late["result"])
