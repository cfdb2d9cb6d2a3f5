"""What the blocking API and the asyncio API have in common: everything that does not wait."""

import abc
import concurrent.futures
import math
import os
import socket
import ssl
import sys
import threading
import weakref
from collections.abc import Callable, Sequence
from typing import Any, Generic, TypeVar

from . import _background
from ._cluster import Cluster
from ._errors import Error, InvalidArgument, LockLost
from ._hold import Hold, Request
from ._observer import Observer
from ._settings import Path, Settings

L = TypeVar("L", bound="BaseLock")


def _seconds(name: str, value: float | None, *, zero: bool = False) -> float:
    """Checks a duration. None stands for no limit."""
    if value is None:
        return math.inf
    if (
        isinstance(value, bool)
        or not isinstance(value, int | float)
        or not (value > 0 or (zero and value == 0))
    ):
        raise InvalidArgument(
            f"{name} must be a {'non-negative' if zero else 'positive'} number of seconds, not {value!r}"
        )
    return value


def _durations(**given: float | None) -> dict[str, Any]:
    checked = {name: _seconds(name, value) for name, value in given.items()}
    return {name: value for name, value in checked.items() if value < math.inf}


def _checked_name(name: str) -> str:
    if not isinstance(name, str) or not name:
        raise InvalidArgument(f"a name must be a non-empty string, not {name!r}")
    return name


class BaseClient(abc.ABC, Generic[L]):
    def __init__(
        self,
        servers: str | Sequence[str] | None = None,
        *,
        ca: Path | None = None,
        cert: Path | None = None,
        key: Path | None = None,
        ssl_context: ssl.SSLContext | None = None,
        token: str | None = None,
        token_file: Path | None = None,
        label: str | None = None,
        retry_for: float | None = 30,
    ) -> None:
        """Checks the settings. It does not connect yet.

        Args:
            servers: HOST:PORT addresses, as a list or separated by commas. Default: DLM_SERVER.
            ca: File with the CA certificate of the servers; enables TLS. Default: DLM_CA.
            cert: File with the client's certificate. Default: DLM_CERT.
            key: File with the key of that certificate. Default: DLM_KEY.
            ssl_context: Replaces ca, cert and key.
            token: An access token.
            token_file: File with an access token. Default: DLM_TOKEN_FILE.
            label: Identifies this client to operators. Default: program, host and process ID.
            retry_for: Seconds for which a request is retried before it raises Unavailable.
        """
        self._settings = Settings(servers, ca, cert, key, ssl_context, token, token_file)
        self._label, self._retry_for = label, _seconds("retry_for", retry_for)
        self._cluster: Cluster | None = None
        self._holds: set[weakref.ref[Hold]] = set()  # a WeakSet cannot be copied while threads add to it
        self._closed = False

    def lock(
        self,
        name: str,
        *,
        shared: bool = False,
        ttl: float | None = None,
        wait: float | None = None,
        value: str = "",
        hold_limit: float | None = None,
        lock_delay: float | None = None,
    ) -> L:
        """Returns a lock that is not acquired yet. Durations are in seconds.

        Args:
            shared: Hold the lock together with other shared holders.
            ttl: How long the lock outlives this process. Default: the cluster's, normally 30.
            wait: How long to wait for the lock; 0 only tries. Default: no limit.
            value: Text that lookups and observers see.
            hold_limit: Lose the lock after this long, even though the process is alive.
            lock_delay: How long nobody gets the lock after this hold is lost.
        """
        fields = _durations(hold_limit=hold_limit, lock_delay=lock_delay or None)
        return self._lock(
            name, ttl, wait, {"mode": "shared" if shared else "exclusive", "value": value, **fields}
        )

    def semaphore(
        self, name: str, permits: int, *, weight: int = 1, ttl: float | None = None, wait: float | None = None
    ) -> L:
        """Returns a lock that takes `weight` of `permits`. All users must agree on `permits`."""
        if not 1 <= weight <= permits:
            raise InvalidArgument(f"weight and permits must satisfy 1 <= {weight} <= {permits}")
        return self._lock(name, ttl, wait, {"mode": "shared", "permits": permits, "weight": weight})

    def lead(self, name: str, value: str = "", *, ttl: float | None = None, wait: float | None = None) -> L:
        """Returns the lock of an election. Its holder is the leader, and observers see `value`.

        It reports a loss a quarter of the TTL (at most 10 s) early, to leave the leader time to stop.
        """
        return self._lock(name, ttl, wait, {"value": value}, leads=True)

    @abc.abstractmethod
    def _new_lock(self, request: Request, wait: float) -> L: ...

    def _lock(
        self, name: str, ttl: float | None, wait: float | None, fields: dict[str, Any], leads: bool = False
    ) -> L:
        if not isinstance(value := fields.get("value", ""), str):
            raise InvalidArgument(f"value must be a string, not {type(value).__name__}")
        program = os.path.basename(sys.argv[0]) if sys.argv else ""
        label = self._label or f"{program[:40] or 'python'} {socket.gethostname()[:64]} pid {os.getpid()}"
        request = Request(_checked_name(name), {"label": label, **_durations(ttl=ttl)}, fields, leads)
        return self._new_lock(request, _seconds("wait", wait, zero=True))

    def _connected(self) -> Cluster:
        if self._closed:
            raise Error("the client is closed", "closed")
        background = _background.current()
        if self._cluster is None or self._cluster.background is not background:  # after a fork
            self._cluster = Cluster(self._settings, background, self._retry_for)
        return self._cluster

    def _new_hold(self, request: Request, on_loss: Callable[[], None]) -> Hold:
        hold = Hold(self._connected(), request, on_loss)
        self._holds.add(weakref.ref(hold, self._holds.discard))
        if self._closed:  # by another thread, just now
            hold.abort()
        return hold

    def _new_observer(self, name: str, within: float | None) -> Observer:
        return Observer(self._connected(), _checked_name(name), _seconds("within", within))

    def _close(self) -> list[concurrent.futures.Future[None]]:
        self._closed = True
        cluster = self._cluster
        if cluster is None or cluster.background.inherited():
            return []
        holds = [hold for ref in self._holds.copy() if (hold := ref())]
        releases = [release for hold in holds if (release := hold.abort())]
        return [cluster.background.clean_up(cluster.close(releases))]


class BaseLock:
    def __init__(self, client: BaseClient[Any], request: Request, wait: float) -> None:
        self.name = request.name
        self._client, self._request, self._wait = client, request, wait
        self._hold: Hold | None = None
        self._in_use = threading.Lock()

    @property
    def token(self) -> int:
        """The fencing token of the latest grant. Pass it to the resources that the lock protects."""
        if self._hold is None or not self._hold.token:
            raise RuntimeError(f"the lock {self.name!r} is not acquired")
        return self._hold.token

    def held(self) -> bool:
        """Reports whether the lock is certainly held right now. It makes no request."""
        return self._hold is not None and self._hold.held()

    def check(self) -> None:
        """Raises LockLost, with the cause, unless the lock is certainly held right now."""
        if not self.held():
            raise self._loss() or LockLost(f"the lock {self.name!r} is not acquired", "not_held")

    def _loss(self) -> LockLost | None:
        loss = self._hold.loss() if self._hold else None
        return LockLost(str(loss), loss.reason) if loss else None  # a copy for each traceback

    def _wait_of(self, blocking: bool, timeout: float | None) -> float:
        if timeout is None or timeout == -1:
            return self._wait if blocking else 0
        if not blocking:
            raise InvalidArgument("a non-blocking acquire cannot have a timeout")
        return _seconds("timeout", timeout, zero=True)

    def _begin(self, on_loss: Callable[[], None]) -> Hold:
        if self._hold and self._hold.cluster.background.inherited():
            self._in_use, self._hold = threading.Lock(), None
        hold = self._client._new_hold(self._request, on_loss)
        # Two users of one object would mistake each other's hold for their own.
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError(f"this Lock of {self.name!r} is in use; get one for each thread or task")
        self._hold = hold
        return hold

    def _end(self) -> tuple[concurrent.futures.Future[None] | None, LockLost | None]:
        if self._hold is None or not self._in_use.locked():
            raise RuntimeError(f"the lock {self.name!r} is not acquired")
        release, loss = self._hold.end(), self._loss()
        self._in_use.release()
        return release, loss

    def _append(self, file: str, data: bytes | str) -> concurrent.futures.Future[int]:
        self.check()
        assert self._hold
        content = data.encode() if isinstance(data, str) else bytes(memoryview(data))
        return self._hold.cluster.background.submit(self._hold.append(_checked_name(file), content))
