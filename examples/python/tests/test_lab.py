"""Runs the fixture of docs/pools.md under pytest-xdist, with a real server."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from harness import ROOT, Server, eventually

FIXTURE = ROOT / "examples/python/lab/conftest.py"
INVENTORY = """pool: phones
slots:
  - {name: pixel, os: android, serial: A}
  - {name: iphone, os: ios, serial: B}
"""
RESET = """#!/bin/sh
echo "$1" >>resets
[ ! -e "$1/broken" ] && rm -f "$1/used"
"""


class Lab(unittest.TestCase):
    def test_guide_shows_the_fixture(self) -> None:
        [code] = re.findall(r"```python\n.*?\n(.*?)```", (ROOT / "docs/pools.md").read_text(), re.DOTALL)
        self.assertIn(code, FIXTURE.read_text())

    def test_three_workers_share_two_phones(self) -> None:
        server = self.enterContext(Server())
        lab = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(FIXTURE, lab)
        shutil.copy(Path(__file__).with_name("lab_suite.py"), lab / "test_phones.py")
        (lab / "reset-phone").write_text(RESET)
        (lab / "reset-phone").chmod(0o755)
        (lab / "phones.yaml").write_text(INVENTORY)
        server.dlm("pools", "apply", lab / "phones.yaml")
        for serial in "AB":
            (lab / serial).mkdir()
            (lab / serial / "used").touch()

        env = {**os.environ, "DLM_SERVER": server.address, "PATH": f"{lab}:{os.environ['PATH']}"}
        command = [sys.executable, "-m", "pytest", "-n", "3", "--color=no"]
        output = subprocess.run(command, cwd=lab, env=env, stdout=subprocess.PIPE, text=True).stdout
        self.assertIn("1 failed, 6 passed, 1 error", output)
        self.assertIn("Failed: as intended", output)
        resets = (lab / "resets").read_text().split()
        self.assertEqual(len(resets), 2 + 7, "one for each new phone, and one after each test")
        eventually(lambda: not server.lock("phones")["holders"])
        slots = server.dlm("pools", "phones")
        self.assertRegex(slots, r"pixel .* yes +disabled")
        self.assertIn("reset-phone", slots)
        self.assertRegex(slots, r"iphone .* no +free")

    def test_broken_runner_disables_one_phone(self) -> None:
        server = self.enterContext(Server())
        lab = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(FIXTURE, lab)
        (lab / "test_phones.py").write_text("def test_one(phone): pass\ndef test_two(phone): pass\n")
        (lab / "reset-phone").write_text("#!/bin/sh\nexit 1\n")
        (lab / "reset-phone").chmod(0o755)
        (lab / "phones.yaml").write_text(INVENTORY)
        server.dlm("pools", "apply", lab / "phones.yaml")

        env = {**os.environ, "DLM_SERVER": server.address, "PATH": f"{lab}:{os.environ['PATH']}"}
        command = [sys.executable, "-m", "pytest", "--color=no"]
        output = subprocess.run(command, cwd=lab, env=env, stdout=subprocess.PIPE, text=True).stdout
        self.assertIn("2 errors", output)
        slots = server.dlm("pools", "phones")
        self.assertCountEqual(re.findall(r"(?:pixel|iphone) .* yes +(\w+)", slots), ["disabled", "free"])
