"""Sends one copy of a request to one server, with each of its tokens until one is accepted."""

import math
from collections.abc import Callable, Mapping
from typing import Any, Self

from ._errors import Error, from_response
from ._http import Exchange, Server, json_object
from ._tokens import Choice, Tokens

_Response = tuple[int, Mapping[str, str], bytearray]


class Attempt(Exchange):
    """If all tokens are refused, it ends with the response to the best.

    So a request whose new token only waits for its key is repeated, although the old one has expired.
    But a batch ends with the leader's mark `expired_unused`, if every token that its sessions may
    remember has got that.
    """

    # Its route sets these.
    sent: float
    late = math.inf  # when its address may get another copy
    limit: float  # when it counts as lost
    current = True  # whether the route still waits for it
    body: dict[str, Any]  # once the response is known to be dlm's
    cluster = ""

    refusal = ""  # the server's message, if it has refused the best token
    unused: tuple[str, ...] = ()  # the marked tokens, if it has ended with the mark
    _marked: tuple[str, ...] = ()
    _mark: _Response
    _refused: tuple[str, ...] = ()
    _response: _Response  # to the best token

    def __init__(
        self,
        server: Server,
        path: str,
        request: str | None,
        choice: Choice,
        on_reply: Callable[[Self], object],
        streams: bool = False,
        reserved: bool = False,
        uses: Tokens | None = None,
    ) -> None:
        """Sends the request. Only a batch has `uses`, where it counts those of its tokens."""
        super().__init__(on_reply, streams)
        self.server, self.path, self.request = server, path, request
        self._choice, self._reserved, self._uses = choice, reserved, uses
        self._send(choice()[0])

    def _send(self, token: str) -> None:
        self.token = token
        if self._uses:
            self._uses.count_use(token, 1)
        self.server.send(self.path, self.request, token, self, self._reserved)

    def checked(self) -> Self:
        if self.status >= 300:
            raise self.failure()
        return self

    def failure(self) -> Error:
        return from_response(self.status, self.body)

    def end(self, error: OSError | None) -> None:
        if self.status not in (403, 503) or error or self.ended or not self._try_next():
            super().end(error)

    def _try_next(self) -> bool:
        failure, tokens = json_object(self.content) or {}, self._choice()
        reason, is_best = failure.get("reason"), self.token == tokens[0]
        unverified = self.status == 503 and failure.get("limit") == 1
        if not (reason == "forbidden" or unverified or (reason == "denied" and not is_best)):
            return False
        response = self.status, self.headers, self.content
        if is_best or not self._refused:
            self._response, self.refusal = response, str(failure.get("message"))
        self._refused += (self.token,)
        if self._uses:
            self._uses.count_use(self.token, -1)
        if failure.get("expired_unused") is True:
            self._marked, self._mark = (*self._marked, self.token), response
        if untried := [token for token in tokens if token not in self._refused]:
            self.status, self.content, self.connection, self.reused = 0, bytearray(), None, False
            self._send(untried[0])
            return True
        if self._uses and set(self._uses.maybe_remembered()) <= set(self._marked):
            self.unused = self._marked
        self.status, self.headers, self.content = self._mark if self.unused else self._response
        return False
