"""What lookups and listings return. Times do not count in comparisons, so an unchanged lock stays equal."""

import base64
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class Party:
    """A holder of a lock, or a waiter. A waiter's token is 0."""

    label: str
    token: int = 0
    shared: bool = False
    value: str = ""
    slots: tuple[int, ...] = ()
    revoked: bool = False  # it blocks the lock only until it has stopped
    kept: bool = False  # it has ended, and blocks the lock for its minimum hold time
    age: float = field(default=0.0, compare=False)  # seconds since the grant, or since the wait began


@dataclass(frozen=True)
class LockInfo:
    """A lock's holders in the order of their grants, and its waiters in the order of the queue."""

    name: str
    holders: tuple[Party, ...] = ()
    waiters: tuple[Party, ...] = ()
    permits: int | None = None  # of a semaphore; of a pool, the slots that are in service or still held
    truncated: bool = False  # whether there are more holders or waiters than the server lists
    lock_delay: float = field(default=0.0, compare=False)  # seconds that are left of a running lock-delay


@dataclass(frozen=True)
class FileInfo:
    """A file on the server, with the lock that guards it and its size in bytes."""

    name: str
    lock: str
    size: int


def party_of(fields: dict[str, Any]) -> Party:
    binary = base64.b64decode(fields.get("value_base64", ""))
    return Party(
        label=fields.get("label", ""),
        token=fields.get("token", 0),
        shared=fields["mode"] == "shared",
        value=fields.get("value") or binary.decode(errors="surrogateescape"),
        slots=tuple(fields.get("slots", ())),
        revoked=fields.get("revoked", False),
        kept=fields.get("kept", False),
        age=float(fields.get("age_seconds", 0)),
    )


def lock_of(fields: dict[str, Any]) -> LockInfo:
    holders, waiters = (tuple(map(party_of, fields[role])) for role in ("holders", "waiters"))
    delay = float(fields.get("delay_seconds", 0))
    return LockInfo(fields["lock"], holders, waiters, fields.get("permits"), fields.get("more", False), delay)
