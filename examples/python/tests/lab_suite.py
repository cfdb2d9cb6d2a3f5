"""What test_lab.py has pytest run. A phone is a directory, which a reset empties.

It must not import the harness, which unsets DLM_SERVER.
"""

import time
from pathlib import Path

import dlm
import pytest


def use(phone: dlm.Slot) -> None:
    """Fails if the phone is in use or was not reset. The first users stay until a worker has to wait."""
    Path(phone.attributes["serial"], "used").touch(exist_ok=False)
    contended = Path("contended")
    deadline = time.monotonic() + 120
    with dlm.Client() as client:
        while not contended.exists() and not client.lookup("phones").waiters:
            assert time.monotonic() < deadline, "no worker ever had to wait"
            time.sleep(0.05)
    contended.touch()


@pytest.mark.parametrize("repetition", range(4))
def test_any_phone(phone: dlm.Slot, repetition: int) -> None:
    use(phone)


@pytest.mark.parametrize("phone", ["os=ios"], indirect=True)
def test_selected_phone(phone: dlm.Slot) -> None:
    use(phone)
    assert phone.name == "iphone"


def test_failure(phone: dlm.Slot) -> None:
    use(phone)
    pytest.fail("as intended")


@pytest.mark.parametrize("phone", ["os=android"], indirect=True)
def test_broken_phone(phone: dlm.Slot) -> None:
    use(phone)
    Path(phone.attributes["serial"], "broken").touch()
