"""Runs the code of docs/python-services.md with the real frameworks and a real server."""

import contextlib
import os
import re
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock
from uuid import UUID

import dlm
from fastapi.testclient import TestClient
from harness import ROOT, Server, dead_address, eventually

import api
import ledger
import moving
import tasks

EXAMPLES = ROOT / "examples/python"
ACCOUNT, OTHER_ACCOUNT = UUID(int=0xA), UUID(int=0xB)


class Guide(unittest.TestCase):
    def test_code_is_in_the_files_that_it_names(self) -> None:
        guide = (ROOT / "docs/python-services.md").read_text()
        blocks = re.findall(r"```(?:python|shell)\n(.*?)\n(.*?)```", guide, re.DOTALL)
        self.assertTrue(blocks)
        for comment, code in blocks:
            self.assertIn(code, (ROOT / comment.removeprefix("# ")).read_text())


class WithServer(unittest.TestCase):
    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.server = self.stack.enter_context(Server())
        self.data = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        variables = {
            "DLM_SERVER": self.server.address,
            "DLM_CLUSTERS_FILE": os.devnull,
            "CELERY_BROKER_URL": "memory://",
            "SHOP_DATA": str(self.data),
        }
        self.stack.enter_context(mock.patch.dict(os.environ, variables))
        self.rival = self.stack.enter_context(dlm.Client())

    def start(self, directory: Path, script: str, *args: str) -> subprocess.Popen[bytes]:
        process = self.stack.enter_context(subprocess.Popen([EXAMPLES / script, *args], cwd=directory))
        self.stack.callback(process.terminate)
        return process

    def await_waiters(self, lock: str, count: int) -> None:
        eventually(lambda: len(self.server.lock(lock)["waiters"]) == count)


class CeleryTask(WithServer):
    """test/frameworks runs it on real workers."""

    def setUp(self) -> None:
        super().setUp()
        self.locks = self.stack.enter_context(dlm.Client())
        self.stack.enter_context(mock.patch.object(tasks, "locks", self.locks))
        self.stack.enter_context(mock.patch.object(ledger, "open_batches", lambda: range(3)))
        self.step = self.stack.enter_context(mock.patch.object(ledger, "settle"))

    def test_skips_only_while_another_run_has_the_lock(self) -> None:
        with self.rival.lock("settle"):
            self.assertEqual(tasks.settle.apply().get(), "skipped")
        self.step.assert_not_called()
        self.assertEqual(tasks.settle.apply().get(), "done")
        self.assertEqual(self.step.call_count, 3)

    def test_stops_after_the_step_in_which_it_loses_the_lock(self) -> None:
        self.step.side_effect = lambda *_: self.locks.close()
        self.assertRaises(dlm.LockLost, tasks.settle.apply().get)
        self.step.assert_called_once()

    def test_failure_releases_the_lock(self) -> None:
        self.step.side_effect = ZeroDivisionError
        self.assertRaises(ZeroDivisionError, tasks.settle.apply().get)
        self.assertFalse(self.rival.lookup("settle").holders)

    def test_moving_version_skips_while_either_lock_is_taken(self) -> None:
        old = threading.Lock()
        with old:
            self.assertEqual(moving.under_both_locks(old, tasks.settle), "skipped")
        with self.rival.lock("settle"):
            self.assertEqual(moving.under_both_locks(old, tasks.settle), "skipped")
        self.step.assert_not_called()
        self.assertFalse(old.locked())

    def test_moving_version_holds_both_locks_until_it_fails(self) -> None:
        old = threading.Lock()

        def fail(batch: int, token: int) -> None:
            self.assertTrue(old.locked())
            self.assertTrue(self.rival.lookup("settle").holders)
            raise ZeroDivisionError

        self.step.side_effect = fail
        self.assertRaises(ZeroDivisionError, moving.under_both_locks, old, tasks.settle)
        self.assertFalse(old.locked())


class Beat(WithServer):
    def start_beat(self, name: str) -> subprocess.Popen[bytes]:
        log = self.data / name
        log.touch()
        options = ["--loglevel=info", f"--logfile={log}", f"--schedule={log}.schedule"]
        return self.start(EXAMPLES, "beat", *options)

    def sent_by(self, name: str) -> int:
        return (self.data / name).read_text().count("Sending due task settle")

    def test_standby_takes_over_when_the_leader_loses_its_lock(self) -> None:
        leader = self.start_beat("leader")
        eventually(lambda: self.sent_by("leader"))
        self.start_beat("standby")
        self.await_waiters("celery-beat", 1)
        self.assertEqual(self.sent_by("standby"), 0)
        self.server.dlm("revoke", "celery-beat")
        eventually(lambda: self.sent_by("standby"))
        sent = self.sent_by("leader")
        eventually(lambda: self.sent_by("standby") >= 3)
        self.assertEqual(leader.wait(60), 70)
        self.assertEqual(self.sent_by("leader"), sent)


class Migrations(WithServer):
    def test_three_copies_apply_a_migration_once(self) -> None:
        copies = [self.start(EXAMPLES / "tests", "migrate", "--verbosity=0") for _ in range(3)]
        eventually(lambda: any(self.data.glob("applied-*")))
        self.await_waiters("migrations", 2)
        (self.data / "finish").touch()
        self.assertEqual([copy.wait(120) for copy in copies], [0, 0, 0])
        self.assertEqual(len(list(self.data.glob("applied-*"))), 1)


class Handler(WithServer):
    def setUp(self) -> None:
        super().setUp()
        self.work = self.stack.enter_context(mock.patch.object(ledger, "pay_out", wraps=ledger.pay_out))

    def post(self, account: object) -> int:
        with TestClient(api.app) as client:
            return int(client.post(f"/accounts/{account}/payout").status_code)

    def test_refuses_only_the_busy_account_however_it_is_spelled(self) -> None:
        with self.rival.lock(f"accounts/{ACCOUNT}"):
            self.assertEqual(self.post(ACCOUNT.hex.upper()), 409)
            self.work.assert_not_called()
            self.assertEqual(self.post(OTHER_ACCOUNT), 204)
        self.assertEqual(self.post(ACCOUNT), 204)
        self.assertEqual(self.work.await_count, 2)

    def test_reports_a_loss(self) -> None:
        locks = dlm.aio.Client()
        self.stack.enter_context(mock.patch.object(dlm.aio, "Client", return_value=locks))

        async def lose(account: UUID, token: int) -> None:
            await locks.close()

        self.work.side_effect = lose
        self.assertEqual(self.post(ACCOUNT), 500)

    def test_does_no_work_without_a_server(self) -> None:
        os.environ["DLM_SERVER"] = dead_address(self.stack)
        self.assertEqual(self.post(ACCOUNT), 503)
        self.work.assert_not_called()
