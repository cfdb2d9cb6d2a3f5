"""Stands for the application's own work. It only takes time, and reports each step.

A real one would pass the token to its database, as docs/fencing.md shows.
"""

import asyncio
import os
import time
from collections.abc import Iterator
from uuid import UUID

_BATCHES = 90
_STEP_SECONDS = 0.1


def open_batches() -> Iterator[int]:
    for batch in range(_BATCHES):
        time.sleep(_STEP_SECONDS)
        yield batch


def settle(batch: int, token: int) -> None:
    """Prints a line, or appends it to the file RECORDS, where test/frameworks looks for overlaps."""
    event = {0: "begin", _BATCHES - 1: "end"}.get(batch, "step")
    line = f"settle {event} {token} {os.environ.get('COPY', '0')}"
    if path := os.environ.get("RECORDS"):
        with open(path, "a") as records:
            records.write(line + "\n")
    else:
        print(line)


async def pay_out(account: UUID, token: int) -> None:
    await asyncio.sleep(_STEP_SECONDS)
    print(f"paid out {account} with fencing token {token}")
