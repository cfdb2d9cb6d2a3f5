"""Which identity a program has when arguments, its own variables and inherited ones disagree."""

import contextlib
import json
import os
import pathlib
import shutil
import ssl
import tempfile
import unittest
from unittest import mock

from harness import ROOT, Scripted, Server, command, failure

import dlm
from dlm import _worker
from dlm._settings import Settings

ADMIN = "--ca certs/ca.crt --cert certs/admin.crt --key certs/admin.key"
TLS = "--tls-cert certs/server.crt --tls-key certs/server.key --tls-client-ca certs/ca.crt"


class Credentials(unittest.TestCase):
    def test_precedence(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(directory.name)
        for args in "ca", "issue server --host 127.0.0.1", "issue admin", "issue own":
            command("certs", *args.split())
        parts = [pathlib.Path("certs", name).read_text() for name in ("own.crt", "own.key")]
        pathlib.Path("own.pem").write_text("".join(parts))
        with Server(*TLS.split(), operator=ADMIN.split()) as server:
            for who in "cron", "own":
                server.dlm("rights", "add", who, "acquire", "*", *ADMIN.split())
            server.dlm("rights", "token", "cron", "--file", "token", *ADMIN.split())
            for case in json.loads((ROOT / "sdk/testdata/credentials.json").read_text()):
                options = {name.replace("File", "_file"): path for name, path in case["options"].items()}
                with (
                    self.subTest(case["name"]),
                    mock.patch.dict(
                        os.environ, case["env"], DLM_CA="certs/ca.crt", DLM_SERVER=server.address
                    ),
                    dlm.Client(server.address, **options) as client,
                    client.lock("a"),
                ):
                    listed = command(
                        "locks", "-o", "json", "--server", server.address, *ADMIN.split(), env={}
                    )
                    self.assertIn(f'"{case["client"]}"', listed)

    def test_inherited_token_stays_with_its_cluster(self) -> None:
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        for names in ["ca.crt", "copy.crt"], ["other.crt"]:
            command("certs", "ca")
            for name in names:
                shutil.copy("certs/ca.crt", name)
            shutil.rmtree("certs")
        pathlib.Path("token").write_text("dlm_job")
        cases = json.loads((ROOT / "sdk/testdata/inherited-token.json").read_text())
        for case in cases:
            with self.subTest(case["name"]), mock.patch.dict(os.environ, case["env"]):
                settings = Settings(case["servers"], case.get("ca"), None, None, None, None, None)
                self.assertEqual(settings.token is not None, case["sent"])
                self.assertEqual(settings.withholds_token, not case["sent"])
        with mock.patch.dict(os.environ, cases[0]["env"]):
            own_context = Settings("c:1", None, None, None, ssl.create_default_context(), None, None)
            self.assertIsNone(own_context.token)

    def test_denials_say_that_the_token_was_withheld(self) -> None:
        job = {"DLM_INHERITED_CLUSTER": "address=a%3A1&token-file=missing", "DLM_TOKEN_FILE": "missing"}
        for script in {"sessions": [failure(403, "forbidden")]}, {"acquire": [failure(403, "denied")]}:
            with (
                self.subTest(script),
                Scripted(**script) as server,
                mock.patch.dict(os.environ, job),
                dlm.Client(server.address) as client,
            ):
                self.assertRaisesRegex(dlm.AccessDenied, "token was withheld", client.lock("a").acquire)
                self.assertNotIn("Authorization", server.headers)

    def test_expiry_is_told_by_its_field_or_else_by_its_words(self) -> None:
        words = 'the token of "ci" expired at noon'
        for denial, expired in (
            ({"message": "other words", "expired": True}, True),
            ({"message": words, "expired": False}, False),
            ({"message": words}, True),
            ({"message": "no permission"}, False),
        ):
            for action in "sessions", "acquire":
                with (
                    self.subTest(denial, action=action),
                    Scripted(**{action: [(403, {"reason": "denied", **denial})]}) as server,
                    dlm.Client(server.address) as client,
                ):
                    with self.assertRaises(dlm.AccessDenied) as raised:
                        client.lock("a").acquire()
                    self.assertEqual(_worker._is_final(raised.exception), not expired)

    def test_http_overrules_inherited_tls(self) -> None:
        passed_on = "ca=missing&token-file=missing"
        inherited = {"DLM_INHERITED_CLUSTER": passed_on, "DLM_CA": "missing", "DLM_TOKEN_FILE": "missing"}
        with (
            Server() as server,
            mock.patch.dict(os.environ, inherited),
            dlm.Client("http://" + server.address) as client,
        ):
            self.assertEqual(client.lookup("a"), dlm.LockInfo("a"))

    def test_overruled_certificate_still_asks_for_tls(self) -> None:
        inherited = {"DLM_INHERITED_CLUSTER": "cert=missing", "DLM_CERT": "missing"}
        with Server() as server, mock.patch.dict(os.environ, inherited):
            self.assertRaises(dlm.TLSError, dlm.Client(server.address, token="dlm_own").lookup, "a")

    def test_users_certificate_stays_beside_a_token(self) -> None:
        with mock.patch.dict(os.environ, DLM_INHERITED_CLUSTER="cert=missing&own=cert", DLM_CERT="missing"):
            self.assertRaisesRegex(dlm.InvalidArgument, "cannot read missing", dlm.Client, token="dlm_own")
