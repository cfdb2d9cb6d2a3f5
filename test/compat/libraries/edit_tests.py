"""Applies exceptions.py to a copy of a release's sdk/, or checks that its entries are still needed.

Usage: edit_tests.py apply|check-needed RELEASE today|released SDK_DIRECTORY

For check-needed, the directory must have the unchanged tests and those libraries.
"""

import re
import subprocess
import sys
from pathlib import Path

from exceptions import EDITS, OMISSIONS, Edit

HERE = Path(__file__).resolve().parent


def of_release(entries, release, libraries):
    return [entry for entry in entries if release in entry.releases and entry.libraries == libraries]


def apply(release, libraries, sdk):
    for edit in of_release(EDITS, release, libraries):
        text = (sdk / edit.file).read_text()
        for old, new in edit.replace.items():
            if text.count(old) != 1:
                sys.exit(f"exceptions.py: {edit.file} of {release} has {old!r} {text.count(old)} times")
            text = text.replace(old, new)
        (sdk / edit.file).write_text(text)
    for omission in of_release(OMISSIONS, release, libraries):
        (sdk / omission.file).unlink()


def command_of(entry):
    """Returns the command that runs the tests of an entry, from their directory."""
    file = Path(entry.file).name
    if not isinstance(entry, Edit):
        return [sys.executable, HERE / "public_tests.py", file]
    if file.endswith(".py"):
        return [sys.executable, "-m", "unittest", "-k", entry.test, file]
    return ["node", "--test", f"--test-name-pattern=^{re.escape(entry.test)}$", file]


def check_needed(release, libraries, sdk):
    for entry in of_release(EDITS + OMISSIONS, release, libraries):
        result = subprocess.run(command_of(entry), cwd=(sdk / entry.file).parent, capture_output=True)
        if result.returncode == 0:
            sys.exit(f"exceptions.py: the test of {release} passes unchanged, so remove {entry}")


def check_releases():
    for entry in EDITS + OMISSIONS:
        if not entry.releases or not all((HERE / release / "commit").exists() for release in entry.releases):
            sys.exit(f"exceptions.py: an entry must name recorded releases: {entry}")


check_releases()
action = {"apply": apply, "check-needed": check_needed}[sys.argv[1]]
action(sys.argv[2], sys.argv[3], Path(sys.argv[4]))
