"""Chooses among the tokens that a client's file has held.

A session remembers the token of its last logged request, which works there even if it has expired or
the servers lack its key. So the earlier tokens are kept, for when the newest is refused.

The server ends a client's mailbox whenever it accepts another token. So all batches and polls prefer the
same one, which changes only when the newest is offered, or after a refusal.
"""

import math
from collections.abc import Callable, Sequence

from . import _clock
from ._background import warn

Choice = Callable[[], Sequence[str]]  # returns the tokens that a request may use, the best first

_MOST_TOKENS = 8
_FIRST_PAUSE = 1.0  # before a refused token is offered again
_LONGEST_PAUSE = 10.0
_LONGEST_COSTLY_PAUSE = 60.0  # after an offer that has ended the mailbox


class Tokens:
    """A client without a token has the empty one."""

    def __init__(self, load: Callable[[], str] | None) -> None:
        self._load = load or str
        self._newest = self._load()
        self._kept = [self._newest]  # the preferred one first
        self._uses: dict[str, int] = {}  # the opens and batches with each token, except the refused ones
        self._offer_at, self._pause = math.inf, _FIRST_PAUSE
        self._warned = False
        self.confirmed = self._newest  # that last opened or renewed a session
        self.offers = 0  # all sessions are renewed after each, so that they remember the newest token

    def newest(self) -> str:
        if (token := self._load()) != self._newest:
            self._newest, self._pause, self._warned = token, _FIRST_PAUSE, False
            self._offer()
        return token

    def for_opens(self) -> Sequence[str]:
        return (self.newest(),)

    def for_reads(self) -> Sequence[str]:
        return self.newest(), *self._kept

    def for_batches(self) -> Sequence[str]:
        self.newest()
        return self._kept

    def maintain(self, now: float) -> None:
        if self.newest() != self._kept[0] and now >= self._offer_at:
            self._offer()

    def count_use(self, token: str, change: int = 1) -> None:
        self._uses[token] = max(self._uses.get(token, 0) + change, 0)

    def maybe_remembered(self) -> list[str]:
        """A session cannot remember a token that has only ever been refused."""
        return [token for token in self._kept if self._uses.get(token)]

    def opened_with(self, token: str) -> None:
        self.count_use(token)
        self.confirmed = token
        if token == self._newest != self._kept[0]:
            self._offer()

    def fall_back(self, token: str, cause: str, *, ended_mailbox: bool) -> None:
        """Prefers a token because another was refused. Offers that end the mailbox are rarer."""
        if self._kept[0] == self._newest != token:
            if self._pause > _FIRST_PAUSE and not self._warned:  # a new key is usually refused once
                self._warned = True
                warn(f"the new token is refused, so an earlier one stays in use: {cause}")
            pause = min(self._pause, _LONGEST_COSTLY_PAUSE if ended_mailbox else _LONGEST_PAUSE)
            self._offer_at, self._pause = _clock.now() + pause, 2 * pause
        self._prefer(token)

    def _offer(self) -> None:
        self.offers += 1
        self._prefer(self._newest)

    def _prefer(self, token: str) -> None:
        self._kept = list(dict.fromkeys([token, self.confirmed, self._newest, *self._kept]))[:_MOST_TOKENS]
        self._uses = {kept: self._uses.get(kept, 0) for kept in self._kept}
