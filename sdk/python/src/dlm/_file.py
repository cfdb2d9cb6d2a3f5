"""A download as an ordinary binary file."""

import io
from collections.abc import Generator
from typing import Any


class Download(io.RawIOBase):
    def __init__(self, name: str, pieces: Generator[bytes]) -> None:
        self.name, self._pieces = name, pieces
        self._error: BaseException | None = None
        self._rest = memoryview(next(pieces, b""))  # so that a missing file fails here, as in `open`

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        self._rest = self._rest or memoryview(self._next())
        count = min(len(buffer), len(self._rest))
        buffer[:count], self._rest = self._rest[:count], self._rest[count:]
        return count

    def _next(self) -> bytes:
        if self._error:  # a generator that has raised would report the end of the file
            raise self._error
        try:
            return next(self._pieces, b"")
        except BaseException as e:
            self._error = e
            raise

    def close(self) -> None:
        self._pieces.close()
        super().close()
