"""Sends one copy of a request to one server, with each of its tokens until one is accepted."""

from collections.abc import Callable, Mapping

from ._http import Exchange, IdleConnections, Server, json_object
from ._tokens import Choice, Tokens

_Response = tuple[int, Mapping[str, str], bytearray]


class Attempt(Exchange):
    """If all tokens are refused, it ends with the response to the best.

    So a request whose new token only waits for its key is repeated, although the old one has expired.
    But a batch ends with the leader's mark `expired_unused`, if every token that its sessions may
    remember has got that.
    """

    refusal = ""  # the server's message, if it has refused the best token
    batch_tokens: Tokens | None = None  # only for a batch; it counts their uses
    unused: tuple[str, ...] = ()  # the marked tokens, if it has ended with the mark
    _marked: tuple[str, ...] = ()
    _mark: _Response
    _refused: tuple[str, ...] = ()
    _response: _Response  # to the best token
    _send: Callable[[Exchange], None]

    def start(
        self, server: Server, path: str, body: bytes | None, idle: IdleConnections, choice: Choice
    ) -> None:
        self._choice, self.token = choice, choice()[0]
        self._send = lambda exchange: server.send(path, body, exchange, idle)
        self._count_use(1)
        self._send(self)

    def end(self, error: OSError | None) -> None:
        if self.status not in (403, 503) or error or self.ended or not self._try_next():
            super().end(error)

    def _try_next(self) -> bool:
        failure, tokens = json_object(self.body) or {}, self._choice()
        reason, is_best = failure.get("reason"), self.token == tokens[0]
        unverified = self.status == 503 and failure.get("limit") == 1
        if not (reason == "forbidden" or unverified or (reason == "denied" and not is_best)):
            return False
        if is_best or not self._refused:
            self._response, self.refusal = (self.status, self.headers, self.body), str(failure.get("message"))
        self._refused += (self.token,)
        self._count_use(-1)
        if failure.get("expired_unused") is True:
            self._marked += (self.token,)
            self._mark = self.status, self.headers, self.body
        if not (untried := [token for token in tokens if token not in self._refused]):
            self._choose_response()
            return False
        self.token, self.status, self.body = untried[0], 0, bytearray()
        self.connection, self.reused = None, False
        self._count_use(1)
        self._send(self)
        return True

    def _count_use(self, change: int) -> None:
        if self.batch_tokens:
            self.batch_tokens.count_use(self.token, change)

    def _choose_response(self) -> None:
        if self.batch_tokens and set(self.batch_tokens.maybe_remembered()) <= set(self._marked):
            self.unused = self._marked
        self.status, self.headers, self.body = self._mark if self.unused else self._response
