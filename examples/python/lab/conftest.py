"""Gives each test of pytest a phone of its own."""

import subprocess
from collections.abc import Iterator

import dlm
import pytest

disabled: list[str] = []


@pytest.fixture
def phone(request: pytest.FixtureRequest) -> Iterator[dlm.Slot]:
    select = getattr(request, "param", None)
    with dlm.Client() as client, client.pool("phones", select=select, wait=1800) as hold:
        [slot] = hold.named_slots
        if slot.dirty:
            reset(hold, slot)
        yield slot
        reset(hold, slot)  # also after a failed test
        hold.mark_clean()


def reset(hold: dlm.Lock, slot: dlm.Slot) -> None:
    hold.check()  # after a loss, another test may have the phone
    try:
        subprocess.run(["reset-phone", slot.attributes["serial"]], check=True)
    except subprocess.CalledProcessError as error:
        if not disabled:  # if a second phone fails too, this runner may be the cause
            hold.mark_disabled(str(error))
            disabled.append(slot.name)
        raise
