"""One hold in a session of its own, for a cluster that has members of release 38d67e4.

Those take no batches, and cannot cancel one acquire of a session. Closing the session can be repeated,
releases a grant that crossed it, and makes a delayed acquire fail.
"""

import asyncio
import base64
import contextlib
import math
from typing import TYPE_CHECKING, Any

from . import _clock
from ._cluster import Cluster, Reply, Route, jitter, path_of
from ._errors import Error, InvalidArgument, LockLost, NotAcquired, ServerTooOld, Unavailable
from ._hold import GRACE, SLOW_LINK, TRUST, Hold, Lease

if TYPE_CHECKING:
    from ._engine import Engine


async def open_session(
    cluster: Cluster, fields: dict[str, Any], deadline: float, route: Route | None
) -> Reply:
    reply = await cluster.call("/v1/sessions", fields, deadline, hedge=cluster.hedge(1.0), route=route)
    handle = reply.body.get("session")
    if not isinstance(handle, str) or "held_ms" not in reply.body:
        raise Error(f"{cluster.preferred.address} is not a dlm server", "bad_response")
    if not {"sequence", "poll"} <= set(reply.body.get("features", ())):
        with contextlib.suppress(Error):  # then it expires
            await cluster.call("/v1/sessions/close", {"session": handle}, _clock.now() + GRACE)
        message = "the server is too old for this library: it cannot repeat an acquire; upgrade all members"
        raise ServerTooOld(message, "server_too_old")
    return reply


class _Session:
    def __init__(self, cluster: Cluster, opened: Reply) -> None:
        self._cluster, self._opened = cluster, opened
        self.ttl: float = opened.body["held_ms"] / 1000
        self.sequence: int = opened.body["sequence"]  # the highest number that a server has offered
        self._used = 0

    async def call(self, path: str, fields: dict[str, Any], deadline: float, takes: float = 0.0) -> Reply:
        body, hedge = {"session": self._opened.body["session"], **fields}, min(2.0, max(0.25, self.ttl / 10))
        reply = await self._cluster.call(
            path, body, deadline, hedge=hedge, takes=takes, cluster=self._opened.cluster
        )
        self.sequence = max(self.sequence, reply.body.get("sequence", 0))
        return reply

    async def number(self) -> int:
        """Returns a sequence number that no request of the session has had."""
        while self.sequence <= self._used:
            await self.call("/v1/sessions/renew", {}, _clock.now() + self._cluster.retry_for)
        self._used = self.sequence
        return self._used

    async def keep_waiting(self) -> None:
        while True:
            await asyncio.sleep(self.ttl / 3 * jitter(0.8, 1))
            with contextlib.suppress(Error):  # the acquire reports what matters
                await self.call("/v1/sessions/renew", {}, _clock.now() + self.ttl)


class SingleSession:
    def __init__(self, engine: "Engine", hold: Hold, opened: Reply | None) -> None:
        self._engine, self._hold, self._name = engine, hold, hold.request.name
        self._retry_for = engine.cluster.retry_for
        self._session = _Session(engine.cluster, opened) if opened else None
        hold.lease = Lease()
        self._task = engine.background.spawn(self._run())

    async def _run(self) -> None:
        try:
            session, token = await self._acquire()
        except Exception as e:
            self._engine.fail(self._hold, e)
            return
        self._engine.grant(self._hold, token)
        await self._keep_holding(session)

    async def _acquire(self) -> tuple[_Session, int]:
        engine, give_up = self._engine, self._hold.give_up
        while True:
            if self._session is None:
                deadline = min(give_up + GRACE, _clock.now() + self._retry_for)
                self._session = _Session(engine.cluster, await engine.open(self._hold.request.ttl, deadline))
            renewing = engine.background.spawn(self._session.keep_waiting())
            try:
                return self._session, await self._take(self._session, give_up)
            except LockLost as e:
                if e.reason not in ("session_expired", "session_ended"):
                    raise
                if _clock.now() >= give_up:
                    raise Unavailable(
                        f"the session expired while it waited for {self._name!r}", e.reason
                    ) from e
                engine.warn(f"lost the place in the queue of {self._name!r}, and will queue again: {e}")
                self._session = None
            finally:
                renewing.cancel()

    async def _take(self, session: _Session, give_up: float) -> int:
        """Waits for the grant, and returns its token with enough of the lease left to start working."""
        name, poll = self._name, min(20.0, session.ttl / 3)
        fields: dict[str, Any] = {}
        while True:
            if not fields:  # all copies under one number must be identical
                fields = {**self._hold.request.fields, "poll": poll, "sequence": await session.number()}
                if give_up < math.inf:
                    fields["wait"] = round(max(0.0, give_up - _clock.now()), 3)
            takes = max(0.0, min(poll, give_up - _clock.now()))
            deadline = min(give_up + GRACE, _clock.now() + takes + self._retry_for)
            try:
                reply = await session.call(path_of("locks", name, "acquire"), fields, deadline, takes)
            except NotAcquired as e:
                raise NotAcquired(f"cannot acquire {name!r}: {e}", e.reason) from None
            except InvalidArgument as e:
                if e.reason not in ("sequence_reused", "too_old"):
                    raise
                fields = {}
                continue
            if reply.status != 202:
                break
        token: int = reply.body["token"]
        self._hold.slots = tuple(reply.body.get("slots", ()))
        self._extend(session, reply)
        for enough in (session.ttl / 2, 0, 0):  # the response may have been delayed
            if self._hold.until() - _clock.now() > enough:
                return token
            self._extend(session, await self._renew(session, token, _clock.now() + self._retry_for))
        raise LockLost(f"the lease of {name!r} is shorter than the servers take to respond", "lease_expired")

    async def _keep_holding(self, session: _Session) -> None:
        hold = self._hold
        while hold.needs_renewal() and _clock.now() < hold.until():
            due = _clock.now() + max(0.02, (hold.until() - _clock.now()) / 3 * jitter(0.9, 1.1))
            await _clock.sleep_until(min(due, hold.until()))
            if (late := _clock.now() - due) > session.ttl / 6:
                self._engine.warn_late(self._name, late)
            if not hold.needs_renewal():
                break
            try:
                reply = await self._renew(session, hold.token, hold.until())
                if hold.needs_renewal():
                    self._extend(session, reply)
            except LockLost as e:
                self._engine.lose(hold, str(e), e.reason)
                return
            except Error as e:
                hold.lease.failure = str(e)
        hold.loss()  # the session stays open until the user has stopped working and releases the lock

    async def _renew(self, session: _Session, token: int, deadline: float) -> Reply:
        return await session.call(path_of("locks", self._name, "renew"), {"token": token}, deadline)

    def _extend(self, session: _Session, reply: Reply) -> None:
        hold, lease = self._hold, reply.body["held_ms"] / 1000
        hold.notice, hold.lease.failure = hold.request.notice(session.ttl), ""
        hold.lease.until = max(hold.lease.until, reply.sent + TRUST * lease)
        limited = "hold_limit" in hold.request.fields and lease < session.ttl * TRUST
        hold.limit = hold.lease.until if limited else math.inf

    async def append(self, file: str, data: bytes) -> int:
        session = self._session
        assert session
        fields = {"lock": self._name, "token": self._hold.token, "base64": base64.b64encode(data).decode()}
        while True:
            fields["sequence"] = await session.number()
            takes = len(data) / SLOW_LINK
            deadline = _clock.now() + takes + self._retry_for
            try:
                reply = await session.call(path_of("files", file, "append"), fields, deadline, takes)
                return int(reply.body["offset"])
            except InvalidArgument as e:
                if e.reason == "too_old":
                    raise Unavailable(f"the result of the append is no longer known: {e}", e.reason) from e
                if e.reason != "sequence_reused":
                    raise

    async def limit(self, seconds: float) -> None:
        """Sets the hold limit of a kept hold."""
        assert self._session
        hold, path = self._hold, path_of("locks", self._name, "renew")
        try:
            await self._session.call(path, {"token": hold.token, "hold_limit": seconds}, _clock.now() + GRACE)
        except Error as e:
            self._engine.on_limit_error(hold, e)
        finally:
            hold.released.settle()

    def close(self) -> "asyncio.Task[None]":
        self._task.cancel()
        return self._engine.background.spawn(self._close())

    async def _close(self) -> None:
        session = self._session
        try:
            if session and not self._hold.must_expire():
                deadline = _clock.now() + max(session.ttl, GRACE)
                await session.call("/v1/sessions/close", {"sequence": session.sequence}, deadline)
        except LockLost:
            pass  # the session has ended already
        except Error as e:
            self._engine.warn(
                f"cannot release {self._name!r}, so it stays taken until its lease expires: {e}"
            )
        finally:
            self._hold.released.settle()
