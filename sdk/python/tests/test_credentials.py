"""Which identity a program has when arguments, its own variables and inherited ones disagree."""

import json
import os
import pathlib
import tempfile
import unittest
from unittest import mock

from harness import ROOT, Server, command

import dlm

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
            server.dlm("rights", "token", "cron", "--file", "token", *ADMIN.split())
            for case in json.loads((ROOT / "sdk/testdata/credentials.json").read_text()):
                options = {name.replace("File", "_file"): path for name, path in case["options"].items()}
                with (
                    self.subTest(case["name"]),
                    mock.patch.dict(os.environ, case["env"], DLM_CA="certs/ca.crt"),
                    dlm.Client(server.address, **options) as client,
                    client.lock("a"),
                ):
                    listed = command(
                        "locks", "-o", "json", "--server", server.address, *ADMIN.split(), env={}
                    )
                    self.assertIn(f'"{case["client"]}"', listed)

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
