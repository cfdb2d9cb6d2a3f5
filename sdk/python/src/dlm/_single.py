"""One hold in a session of its own, for a cluster that has members of release 0.3.

Those take no batches, and cannot cancel one acquire of a session. Closing the session can be repeated,
releases a grant that crossed it, and makes a delayed acquire fail.
"""

import asyncio
import base64
import contextlib
import functools
import math
from typing import Any

from . import _background, _clock, _fallback
from ._background import warn, warn_late
from ._cluster import SLOW_LINK, Reply, Route, jitter, path_of
from ._errors import Error, InvalidArgument, LockLost, Unavailable, too_old_to
from ._hold import GRACE, TRUST, End, Hold, Lease
from ._opener import Opener
from ._promise import resolve


class SingleSession:
    most_joined = 0

    def __init__(self, opener: Opener, hold: Hold, opened: Reply | None) -> None:
        self._opener, self._hold, self._name = opener, hold, hold.request.name
        self._retry_for, self._spawn = opener.cluster.retry_for, _background.current().spawn
        self._renew_path = path_of("locks", self._name, "renew")
        self._use(opened)
        self._task = self._spawn(self._run())
        hold.await_grant(lambda _: self.release())

    def _use(self, opened: Reply | None) -> None:
        self._opened, self._lease = opened, Lease(opened.body["held_ms"] / 1000 if opened else 0, -math.inf)
        self._offered: int = opened.body["sequence"] if opened else 0  # the highest number so far
        self._used = 0
        self._unsettled = 0  # the number of an append that may still take effect

    async def _call(self, path: str, fields: dict[str, Any], deadline: float, **how: Any) -> Reply:
        assert self._opened
        body = {"session": self._opened.body["session"], **fields}
        how |= {"hedge": min(2.0, max(0.25, self._lease.ttl / 10)), "cluster_id": self._opened.cluster}
        reply = await self._opener.cluster.call(path, body, deadline, **how)
        self._offered = max(self._offered, reply.body.get("sequence", 0))
        return reply

    async def _number(self) -> int:
        """Returns a sequence number that no request of the session has had."""
        while self._offered <= self._used:
            await self._call("/v1/sessions/renew", {}, _clock.now() + self._retry_for)
        self._used = self._offered
        return self._used

    async def _run(self) -> None:
        try:
            await self._contend()
        except Exception as e:
            self._hold.fail(e)
        else:
            await self._keep_holding()

    async def _contend(self) -> None:
        give_up = self._hold.give_up
        await self._follow_releases(min(give_up + GRACE, _clock.now() + self._retry_for))
        while True:
            if self._opened is None:
                deadline = min(give_up + GRACE, _clock.now() + self._retry_for)
                self._use(await self._opener.open(_fallback.ttl_of(self._hold.request), deadline, Route()))
            renewing = self._spawn(self._keep_waiting())
            try:
                return await self._confirm(await self._take(give_up))
            except LockLost as e:
                if e.reason not in ("session_expired", "session_ended"):
                    raise
                if _clock.now() >= give_up:
                    raise Unavailable(f"the session expired in the queue of {self._name!r}", e.reason) from e
                warn(f"lost the place in the queue of {self._name!r}, and will queue again: {e}")
                self._use(None)
            finally:
                renewing.cancel()

    async def _follow_releases(self, deadline: float) -> None:
        """Waits for the client's background releases of the lock, which would otherwise fail a try."""
        for release in self._hold.owner.unawaited_releases(self._name):
            answered = asyncio.get_running_loop().create_future()
            release.then(functools.partial(resolve, answered))
            await asyncio.wait([answered], timeout=deadline - _clock.now() if deadline < math.inf else None)
            if not release.done:
                raise Unavailable(f"no server answered the release of {self._name!r}", "unavailable")

    async def _keep_waiting(self) -> None:
        while True:
            await asyncio.sleep(self._lease.ttl / 3 * jitter(0.8, 1))
            with contextlib.suppress(Error):  # the acquire reports what matters
                await self._call("/v1/sessions/renew", {}, _clock.now() + self._lease.ttl)

    async def _take(self, give_up: float) -> Reply:
        path, poll = path_of("locks", self._name, "acquire"), min(20.0, self._lease.ttl / 3)
        fields: dict[str, Any] = {}
        while True:
            if not fields:  # all copies under one number must be identical
                fields = {**self._hold.request.fields, "poll": poll, "sequence": await self._number()}
                if give_up < math.inf:
                    fields["wait"] = round(max(0.0, give_up - _clock.now()), 3)
            takes = max(0.0, min(poll, give_up - _clock.now()))
            deadline = min(give_up + GRACE, _clock.now() + takes + self._retry_for)
            try:
                if (reply := await self._call(path, fields, deadline, takes=takes)).status != 202:
                    return reply
            except InvalidArgument as e:
                if e.reason not in ("sequence_reused", "too_old"):
                    raise
                fields = {}

    async def _confirm(self, reply: Reply) -> None:
        """Gives the grant to its user, once enough of the lease is left to start working."""
        hold, lease, token = self._hold, self._lease, reply.body["token"]
        self._extend(reply)
        for enough in (lease.ttl / 2, 0, 0):  # the response may have been delayed
            if lease.until - hold.request.notice(lease.ttl) - _clock.now() > enough:
                return hold.grant(self, {self._name: token}, tuple(reply.body.get("slots", ())), lease)
            self._extend(await self._call(self._renew_path, {"token": token}, _clock.now() + self._retry_for))
        raise hold.lease_too_short()

    async def _keep_holding(self) -> None:
        hold = self._hold
        while hold.needs_renewal() and _clock.now() < hold.until():
            due = _clock.now() + max(0.02, (hold.until() - _clock.now()) / 3 * jitter(0.9, 1.1))
            await asyncio.sleep(min(due, hold.until()) - _clock.now())
            warn_late(self._name, _clock.now() - due, self._lease.ttl)
            if not hold.needs_renewal():
                break
            try:
                fields = {"token": hold.token}
                reply = await self._call(self._renew_path, fields, hold.until(), needed_by=hold.until)
                if hold.needs_renewal():
                    self._extend(reply)
            except LockLost as e:
                return hold.lose(str(e), e.reason)
            except Error as e:
                self._lease.failure = str(e)
        hold.loss()  # the session stays open until the user has stopped working and releases the lock

    def _extend(self, reply: Reply) -> None:
        lease, held = self._lease, reply.body["held_ms"] / 1000
        lease.until, lease.failure = max(lease.until, reply.sent + TRUST * held), ""
        lease.limited = self._hold.request.hold_limit < math.inf and held < lease.ttl * TRUST

    async def extend(self, hold_limit: float) -> float:
        raise too_old_to("extend a hold limit")

    def drift(self) -> float:
        return 1.0  # no extension is ever sent

    async def delete(self, lock: str, file: str) -> None:
        raise too_old_to("delete a file")

    async def append(self, lock: str, file: str, data: bytes) -> int:
        fields = {"lock": lock, "token": self._hold.token, "base64": base64.b64encode(data).decode()}
        await self._settle_append()
        while True:
            fields["sequence"], takes = await self._number(), len(data) / SLOW_LINK
            deadline = _clock.now() + takes + self._retry_for
            self._unsettled = self._used
            try:
                reply = await self._call(path_of("files", file, "append"), fields, deadline, takes=takes)
                self._unsettled = 0
                return int(reply.body["offset"])
            except InvalidArgument as e:
                if e.reason != "sequence_reused":
                    raise

    async def _settle_append(self) -> None:
        """Spends a failed append's number on a request that changes nothing, so that a late copy fails."""
        if not self._unsettled:
            return
        value = self._hold.request.fields.get("value", "")
        fields = {"token": self._hold.token, "value": value, "sequence": self._unsettled}
        try:
            await self._call(self._renew_path, fields, _clock.now() + self._retry_for)
        except InvalidArgument as e:
            if e.reason not in ("sequence_reused", "too_old"):
                raise
        self._unsettled = 0

    def end(self, how: End, keep: bool) -> None:
        _fallback.end(self._hold, self, how, keep)

    async def limit(self, seconds: float) -> None:
        await self._call(
            self._renew_path, {"token": self._hold.token, "hold_limit": seconds}, _clock.now() + GRACE
        )

    def forfeit(self) -> None:
        self._task.cancel()  # the session expires

    def release(self) -> None:
        self._task.cancel()
        self._spawn(self._close())

    async def _close(self) -> None:
        try:
            if self._opened:
                deadline = _clock.now() + max(self._lease.ttl, GRACE)
                await self._call("/v1/sessions/close", {"sequence": self._offered}, deadline)
        except LockLost:
            pass  # the session has ended already
        except Error as e:
            warn(f"cannot release {self._name!r}, so it stays taken until its lease expires: {e}")
        self._hold.released.settle()
