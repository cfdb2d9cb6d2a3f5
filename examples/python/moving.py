"""Takes an application's former lock as well, while it moves to dlm. See docs/python-services.md."""

from collections.abc import Callable
from typing import Protocol


class OldLock(Protocol):
    """For example, redis-py's `Redis.lock(name, timeout)`."""

    def acquire(self, *, blocking: bool) -> bool: ...

    def release(self) -> None: ...


def under_both_locks(old: OldLock, run_under_dlm: Callable[[], str]) -> str:
    if not old.acquire(blocking=False):
        return "skipped"
    try:
        return run_under_dlm()
    finally:
        old.release()
