"""Client for dlm, a distributed lock manager. `dlm.Client` blocks; `dlm.aio.Client` is for asyncio."""

from ._blocking import Client, Hold, Lock
from ._errors import (
    AccessDenied,
    ClusterMismatch,
    Error,
    InvalidArgument,
    LimitExceeded,
    LockLost,
    NotAcquired,
    NotFound,
    ServerTooOld,
    TLSError,
    Unavailable,
)
from ._observer import Leader
from ._records import FileInfo, LockInfo, Party
from ._slots import Slot
lazy from . import aio, testing
lazy from ._status import PartitionStatus, WorkerStatus

__all__ = [
    "AccessDenied",
    "Client",
    "ClusterMismatch",
    "Error",
    "FileInfo",
    "Hold",
    "InvalidArgument",
    "Leader",
    "LimitExceeded",
    "Lock",
    "LockInfo",
    "LockLost",
    "NotAcquired",
    "NotFound",
    "PartitionStatus",
    "Party",
    "ServerTooOld",
    "Slot",
    "TLSError",
    "Unavailable",
    "WorkerStatus",
    "aio",
    "testing",
]
