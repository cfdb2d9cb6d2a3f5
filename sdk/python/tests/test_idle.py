"""The connections of a client that locks now and then. Only the test moves the library's clock."""

import asyncio
import contextlib
import subprocess
import sys
import unittest
from unittest import mock

from harness import Server, eventually

import dlm
from dlm import _background, _clock, _http

RETURNING_PROGRAM = """
import sys, time, dlm
dlm._http._IDLE_TIME = dlm._http._RESERVED_IDLE_TIME = 3600
client = dlm.Client(sys.argv[1])
for _ in range(2):
    dlm._session._LINGER = 10
    with client.lock("a"):
        dlm._session._LINGER = 0
    while client._backend()._placers:
        time.sleep(0.01)
"""


class IdleClient(unittest.TestCase):
    def setUp(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.server = stack.enter_context(Server())
        self.client = stack.enter_context(dlm.Client(self.server.address))
        self.time = _clock.now()
        self.connections: list[_http.Connection] = []
        connection_made = _http.Connection.connection_made

        def record(connection: _http.Connection, transport: asyncio.BaseTransport) -> None:
            connection_made(connection, transport)
            if self.server.address == "{}:{}".format(*transport.get_extra_info("peername")):
                self.connections.append(connection)

        stack.enter_context(mock.patch.object(_http.Connection, "connection_made", record))
        stack.enter_context(mock.patch.object(_clock, "now", lambda: self.time))
        stack.enter_context(mock.patch.object(_background.current().loop, "time", _clock.now))

    def advance(self, seconds: float) -> None:
        """Moves the clock in the library's thread, so that it never moves within a callback."""
        _background.current().post(setattr, self, "time", self.time + seconds)

    def lock_and_pause_20_seconds(self) -> None:
        placers = self.client._backend()._placers
        with self.client.lock("a", ttl=120):
            (placer,) = placers.values()
        self.advance(11)
        eventually(lambda: not placer._sessions)
        self.advance(9)
        eventually(lambda: not placers)

    def all_closed(self) -> bool:
        return all(connection.closed for connection in self.connections)

    def test_client_that_was_used_once_disconnects_with_its_session(self) -> None:
        self.lock_and_pause_20_seconds()
        self.assertTrue(self.connections)
        eventually(self.all_closed)

    def test_third_and_later_uses_open_no_connection(self) -> None:
        for _ in range(2):
            self.lock_and_pause_20_seconds()
        opened = len(self.connections)
        for _ in range(7):  # longer than any connection may stay idle
            self.lock_and_pause_20_seconds()
        self.assertEqual(len(self.connections), opened)

    def test_kept_connections_are_closed_within_two_minutes(self) -> None:
        for _ in range(2):
            self.lock_and_pause_20_seconds()
        self.assertFalse(self.all_closed())
        self.advance(100)
        eventually(self.all_closed)

    def test_close_closes_kept_connections(self) -> None:
        for _ in range(2):
            self.lock_and_pause_20_seconds()
        self.assertFalse(self.all_closed())
        self.client.close()
        eventually(self.all_closed)

    def test_kept_connections_let_the_process_exit_without_warnings(self) -> None:
        program = [sys.executable, "-W", "always", "-c", RETURNING_PROGRAM, self.server.address]
        ended = subprocess.run(program, capture_output=True, text=True, timeout=100)
        self.assertEqual((ended.returncode, ended.stderr), (0, ""))
