"""Imitates endings for a cluster that has members of release 0.3 or 0.4.

Those know no minimum hold time, and take every release for a success. So the session has to outlast the
minimum hold time, and the server has to find a loss itself.
"""

import math
from typing import Protocol

from . import _clock
from ._background import warn
from ._errors import Error, LockLost
from ._hold import End, Hold
from ._request import Request

_TTL_STEP = 30  # the TTL that `at_least` implies is a multiple of it, so that similar locks share a session


class OldGrant(Protocol):
    def release(self) -> None:
        """Frees the lock, and then settles the hold's `released`."""

    def forfeit(self) -> None:
        """Has the server end the hold as a loss, so that its lock-delay applies."""

    async def limit(self, seconds: float) -> None:
        """Gives the hold a hold limit."""


def ttl_of(request: Request) -> float | None:
    if request.at_least and request.ttl is None:
        return _TTL_STEP * math.ceil(request.at_least / _TTL_STEP)
    return request.ttl


def end(hold: Hold, grant: OldGrant, how: End, keep: bool) -> None:
    if keep:
        _keep(hold, grant)
    elif how != "finished" and not hold.ended:
        grant.forfeit()
    elif "lock_delay" in hold.request.fields and hold.lost_by("lease_expired", "hold_limit"):
        grant.forfeit()  # the server does not know of the loss, so a release would skip the lock-delay
        hold.released.settle()
    else:
        grant.release()


def _keep(hold: Hold, grant: OldGrant) -> None:
    """A hold limit covers an exit. The release should come first, because a limit counts as a loss."""

    def release() -> None:
        if hold.stop_keeping:
            hold.stop_keeping = None
            hold.cancel_timer()
            grant.release()

    async def limit() -> None:
        margin = min(1.0, hold.request.at_least / 20)
        try:
            await grant.limit(max(0.001, round(hold.keep_until() + margin - _clock.now(), 3)))
        except LockLost:
            release()
        except Error as e:
            if hold.stop_keeping:
                warn(f"{hold.request.name!r} may stay taken for a TTL after an exit: {e}")
        hold.released.settle()

    hold.stop_keeping = release
    hold.set_timer(hold.keep_until(), release)
    hold.owner.background.spawn(limit())
