"""Client for dlm, a distributed lock manager. `dlm.Client` blocks; `dlm.aio.Client` is for asyncio."""

from . import aio, testing
from ._blocking import Client, Lock
from ._errors import (
    AccessDenied,
    ClusterMismatch,
    Error,
    InvalidArgument,
    LimitExceeded,
    LockLost,
    NotAcquired,
    ServerTooOld,
    TLSError,
    Unavailable,
)
from ._observer import Leader

__all__ = [
    "AccessDenied",
    "Client",
    "ClusterMismatch",
    "Error",
    "InvalidArgument",
    "Leader",
    "LimitExceeded",
    "Lock",
    "LockLost",
    "NotAcquired",
    "ServerTooOld",
    "TLSError",
    "Unavailable",
    "aio",
    "testing",
]
