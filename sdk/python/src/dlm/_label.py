"""The label of a client that has not named itself."""

import os
import pathlib
import re
import socket
import sys

from ._errors import Error


def default_label() -> str:
    """The search for deadlocks takes sessions with the same label of this form for one process."""
    return f"{_program_and_host()} pid {os.getpid()}"


def shortened_label(refusal: Error) -> str | None:
    """Returns a label that fits if the cluster has refused one as too long.

    It has no process ID, because the rest may no longer tell two hosts apart.
    """
    limit = re.search(r"the label has \d+ bytes, at most (\d+)", str(refusal))
    return _program_and_host().encode()[: int(limit[1])].decode(errors="ignore") if limit else None


def _program_and_host() -> str:
    path = pathlib.PurePath(sys.argv[0] if sys.argv else "")
    program = path.parent.name if path.name == "__main__.py" else path.name  # as in `python -m PACKAGE`
    if program in ("", "-", "-c", "-m"):
        program = "python"
    text = f"{program[:40]} {socket.gethostname()[:64]}"
    return text.encode(errors="replace").decode()  # a file name need not be UTF-8
