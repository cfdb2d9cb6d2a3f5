"""Whether a worker is cut off from the cluster, and when to log that. It has no clock, thread or I/O."""

import math
from collections.abc import Callable

SILENCE = 5.0  # without an answer, after which a worker is cut off

_FIRST_WARNING = 5.0  # after that
_WARNING_GAP = 60.0


class Contact:
    def __init__(self, name: str, warn: Callable[[str], None], now: float) -> None:
        self.cut_off_at = now  # until the first answer
        self.cause: BaseException | None = None
        self._name, self._warn = name, warn
        self._warned_at, self._warned = -math.inf, False

    def on_request(self, now: float) -> None:
        self.cut_off_at = min(self.cut_off_at, now + SILENCE)

    def on_failure(self, cause: BaseException, now: float) -> None:
        self.cut_off_at, self.cause = min(self.cut_off_at, now), cause

    def on_answer(self) -> None:
        if self._warned:
            self._warn(f"a worker of {self._name!r} has reached the cluster again")
        self.cut_off_at, self.cause, self._warned = math.inf, None, False

    def advance(self, now: float) -> float:
        if now >= self._next_warning():
            self._warned_at, self._warned = now, True
            lasted, cause = now - self.cut_off_at, self.cause or "no server has answered"
            self._warn(f"a worker of {self._name!r} has been cut off for {lasted:.0f} s: {cause}")
        return self._next_warning()

    def _next_warning(self) -> float:
        return max(self.cut_off_at + _FIRST_WARNING, self._warned_at + _WARNING_GAP)
