"""The clock for leases. Unlike time.monotonic, it counts the time for which the machine is suspended."""

import functools
import sys
import time

# The longest sleep. Timers stand still during a suspend, so a sleeper must read the clock again.
TICK = 0.5


class SuspendAwareClock:
    """Adds the wall clock's forward jumps to the monotonic clock. A jump can only shorten a lease."""

    _NOISE = 0.02

    def __init__(self) -> None:
        self._wall, self._monotonic = time.time, time.monotonic  # a test may replace those later
        # One tuple, so that threads need no lock: wall minus monotonic time, and the sum of the jumps.
        self._state = (time.time() - time.monotonic(), 0.0)

    def now(self) -> float:
        offset, jumped = self._state
        before, wall, after = self._monotonic(), self._wall(), self._monotonic()
        # The thread may be paused between the readings, so only a jump beyond both bounds is certain.
        if wall - after > offset + self._NOISE:
            jumped += wall - after - offset
            self._state = (wall - after, jumped)
        elif wall - before < offset - self._NOISE:
            self._state = (wall - before, jumped)
        return after + jumped


if sys.platform == "linux":
    now = functools.partial(time.clock_gettime, time.CLOCK_BOOTTIME)
else:
    now = SuspendAwareClock().now
