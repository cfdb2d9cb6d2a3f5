"""One acquisition of a lock, in a session of its own: open, acquire, renew, close.

Closing the session is the only way to cancel or release. It can be repeated, it releases a grant that
crossed it, and it makes a delayed acquire fail.
"""

import asyncio
import base64
import concurrent.futures
import contextlib
import logging
import math
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any, TypeVar

from . import _clock
from ._cluster import Cluster, Reply, jitter, path_of
from ._errors import Error, InvalidArgument, LockLost, NotAcquired, ServerTooOld, Unavailable

T = TypeVar("T")

log = logging.getLogger("dlm")

_TRUST = 0.9  # of a lease, because NTP may slow the clock by a tenth
_GRACE = 5.0  # how long after the end of `wait` the cluster may take to answer
_SLOW_LINK = 100_000  # bytes per second


@dataclass(frozen=True)
class Request:
    name: str
    session: dict[str, Any]  # fields of the request that opens the session
    acquire: dict[str, Any]
    leads: bool  # whether a loss is reported early, to leave a leader time to stop


@dataclass
class _Session:
    handle: str
    cluster: str
    ttl: float
    sequence: int  # the highest number that a server has offered
    used: int = 0


class Hold:
    """The public methods that are not coroutines may be called from any thread."""

    def __init__(self, cluster: Cluster, request: Request, on_loss: Callable[[], None]) -> None:
        self.cluster, self._request, self._on_loss = cluster, request, on_loss
        self.token = 0
        self._until = -math.inf
        self._limited = False  # whether the hold limit, not the TTL, ends the lease
        self._loss: LockLost | None = None  # never cleared, so a late renewal cannot revive the hold
        self._ended = False
        self._session: _Session | None = None
        self._tasks: set[asyncio.Task[Any]] = set()
        self._appending = asyncio.Lock()

    def held(self) -> bool:
        return self.loss() is None and self.token != 0 and not self._ended

    def loss(self) -> LockLost | None:
        """Returns why the lock was lost, if it was. It reads the clock, and relies on no timer."""
        if self.token and not self._loss and not self._ended:
            if self.cluster.background.inherited():
                self._lose("it belongs to the parent process", "forked")
            elif _clock.now() >= self._until:
                self._expire("it was not renewed in time")
        return self._loss

    def end(self) -> concurrent.futures.Future[None] | None:
        """Stops waiting, or releases the lock. Returns the progress of the release, if one began."""
        self.loss()
        ended, self._ended = self._ended, True
        background = self.cluster.background
        return None if ended or background.inherited() else background.clean_up(self._close())

    def abort(self) -> concurrent.futures.Future[None] | None:
        """Reports a loss to the owner. A granted lock stays taken until it is released or expires."""
        if not self._ended:
            self.loss()
            self._lose("the client was closed", "client_closed")
            self._on_loss()
        return None if self.token else self.end()

    async def acquire(self, wait: float) -> None:
        await self._until_ended(self._acquire(wait))

    async def append(self, file: str, data: bytes) -> int:
        return await self._until_ended(self._append(file, data))

    async def _until_ended(self, work: Coroutine[Any, Any, T]) -> T:
        """Runs work as a task that a loss or the end of the hold interrupts."""
        task = self._start(work)
        try:
            await asyncio.wait([task])
        finally:
            task.cancel()
        if task.cancelled():
            raise self._loss or LockLost(f"the lock {self._request.name!r} was released", "not_held")
        return task.result()

    def _start(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda task: task.cancelled() or task.exception())
        if self._ended or self._loss:
            task.cancel()
        return task

    async def _acquire(self, wait: float) -> None:
        give_up = _clock.now() + wait
        while True:
            session = await self._open(give_up + _GRACE)
            renewing = self._start(self._keep_waiting(session))
            try:
                token = await self._take(session, give_up)
                break
            except LockLost as e:
                if e.reason not in ("session_expired", "session_ended"):
                    raise
                if _clock.now() >= give_up:
                    message = f"the session expired while it waited for {self._request.name!r}"
                    raise Unavailable(message, e.reason) from e
                log.warning(
                    "lost the place in the queue of %r, and will queue again: %s", self._request.name, e
                )
            finally:
                renewing.cancel()
        self.token = token
        self._start(self._keep_holding(session))

    async def _open(self, deadline: float) -> _Session:
        deadline = min(deadline, _clock.now() + self.cluster.retry_for)
        reply = await self.cluster.call("/v1/sessions", self._request.session, deadline)
        body = reply.body
        if not isinstance(body.get("session"), str):
            raise Error(f"{self.cluster.preferred.address} is not a dlm server", "bad_response")
        self._session = _Session(body["session"], reply.cluster, body["held_ms"] / 1000, 0)
        if not {"sequence", "poll"} <= set(body.get("features", ())):
            message = (
                "the server is too old for this library: it cannot repeat an acquire; upgrade all members"
            )
            raise ServerTooOld(message, "server_too_old")
        self._session.sequence = body["sequence"]
        return self._session

    async def _take(self, session: _Session, give_up: float) -> int:
        """Waits for the grant, and returns its token with enough of the lease left to start working."""
        name, poll = self._request.name, min(20.0, session.ttl / 3)
        fields: dict[str, Any] = {}
        while True:
            if not fields:  # all copies under one number must be identical
                fields = {**self._request.acquire, "poll": poll, "sequence": await self._number(session)}
                if give_up < math.inf:
                    fields["wait"] = round(max(0.0, give_up - _clock.now()), 3)
            takes = max(0.0, min(poll, give_up - _clock.now()))
            deadline = min(give_up + _GRACE, _clock.now() + takes + self.cluster.retry_for)
            try:
                reply = await self._call(session, path_of("locks", name, "acquire"), fields, deadline, takes)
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
        self._extend(session, reply)
        for enough in (session.ttl / 2, 0, 0):  # the response may have been delayed
            if self._until - _clock.now() > enough:
                return token
            self._extend(session, await self._renew(session, token, _clock.now() + self.cluster.retry_for))
        raise LockLost(f"the lease of {name!r} is shorter than the servers take to respond", "lease_expired")

    async def _keep_waiting(self, session: _Session) -> None:
        while True:
            await asyncio.sleep(session.ttl / 3 * jitter(0.8, 1))
            with contextlib.suppress(Error):  # the acquire reports what matters
                await self._call(session, "/v1/sessions/renew", {}, _clock.now() + session.ttl)

    async def _keep_holding(self, session: _Session) -> None:
        name, failure = self._request.name, ""
        while not self.loss():
            due = _clock.now() + max(0.02, (self._until - _clock.now()) / 3 * jitter(0.9, 1.1))
            await _clock.sleep_until(min(due, self._until))
            if (late := _clock.now() - due) > session.ttl / 6:
                log.warning(
                    "the renewal of %r is %.1f s late: the GIL was held, or the process paused", name, late
                )
            try:
                reply = await self._renew(session, self.token, self._until)
                if not self.loss():
                    self._extend(session, reply)
                failure = ""
            except LockLost as e:
                self._lose(str(e), e.reason)
            except Error as e:
                failure = str(e) if due + late < self._until else failure
            if _clock.now() >= self._until:
                self._expire(failure or "it was not renewed in time")
        # The session stays open until the owner has stopped working and releases the lock.
        log.warning("%s", self._loss)
        self._on_loss()
        for task in self._tasks:
            task.cancel()

    async def _renew(self, session: _Session, token: int, deadline: float) -> Reply:
        return await self._call(
            session, path_of("locks", self._request.name, "renew"), {"token": token}, deadline
        )

    def _extend(self, session: _Session, reply: Reply) -> None:
        lease = reply.body["held_ms"] / 1000
        notice = min(10.0, session.ttl / 4, lease / 4) if self._request.leads else 0.0
        self._limited = "hold_limit" in self._request.acquire and lease < session.ttl * _TRUST
        self._until = max(self._until, reply.sent + _TRUST * lease - notice)

    def _expire(self, cause: str) -> None:
        if self._limited:
            self._lose("it reached its hold limit", "hold_limit")
        self._lose(cause, "lease_expired")

    def _lose(self, cause: str, reason: str) -> None:
        self._loss = self._loss or LockLost(f"lost the lock {self._request.name!r}: {cause}", reason)

    async def _append(self, file: str, data: bytes) -> int:
        assert self._session
        fields = {"lock": self._request.name, "token": self.token, "base64": base64.b64encode(data).decode()}
        async with self._appending:
            while True:
                fields["sequence"] = await self._number(self._session)
                takes = len(data) / _SLOW_LINK
                deadline = _clock.now() + takes + self.cluster.retry_for
                try:
                    reply = await self._call(
                        self._session, path_of("files", file, "append"), fields, deadline, takes
                    )
                    return int(reply.body["offset"])
                except LockLost as e:
                    self._lose(str(e), e.reason)
                    self._on_loss()
                    raise
                except InvalidArgument as e:
                    if e.reason == "too_old":
                        raise Unavailable(
                            f"the result of the append is no longer known: {e}", e.reason
                        ) from e
                    if e.reason != "sequence_reused":
                        raise

    async def _number(self, session: _Session) -> int:
        """Returns a sequence number that no request of the session has had."""
        while session.sequence <= session.used:
            await self._call(session, "/v1/sessions/renew", {}, _clock.now() + self.cluster.retry_for)
        session.used = session.sequence
        return session.used

    async def _call(
        self, session: _Session, path: str, fields: dict[str, Any], deadline: float, takes: float = 0.0
    ) -> Reply:
        body, hedge = {"session": session.handle, **fields}, min(2.0, max(0.25, session.ttl / 10))
        reply = await self.cluster.call(
            path, body, deadline, hedge=hedge, takes=takes, cluster=session.cluster
        )
        session.sequence = max(session.sequence, reply.body.get("sequence", 0))
        return reply

    async def _close(self) -> None:
        for task in self._tasks:
            task.cancel()
        session = self._session
        expired = self._loss and self._loss.reason in ("lease_expired", "hold_limit")
        if session is None or (expired and "lock_delay" in self._request.acquire):
            return  # the server may still count the hold, and a release would skip its lock-delay
        fields = {"sequence": session.sequence} if session.sequence else {}
        try:
            await self._call(session, "/v1/sessions/close", fields, _clock.now() + max(session.ttl, _GRACE))
        except LockLost:
            pass  # the session has ended already
        except Error as e:
            log.warning(
                "cannot release %r, so it stays taken until its lease expires: %s", self._request.name, e
            )
