"""A client that locks now and then. Only the test moves the library's clock."""

import asyncio
import contextlib
import gc
import subprocess
import sys
import unittest
from unittest import mock

from harness import GRANTED, OPENED, RENEWED, Scripted, Server, eventually, failure

import dlm
from dlm import _background, _clock, _http

MAY_IDLE = {"may_idle": True}
IDLE_PROGRAM = """
import sys, time, dlm
dlm._session._LINGER = 0
client = dlm.Client(sys.argv[1])
with client.lock("a"):
    pass
while not client._backend()._opener.kept:
    time.sleep(0.01)
"""


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.time = _clock.now()
        self.stack.enter_context(mock.patch.object(_clock, "now", lambda: self.time))
        self.stack.enter_context(mock.patch.object(_background.current().loop, "time", _clock.now))
        self.warn = self.stack.enter_context(mock.patch.object(_background.current().warnings, "add"))

    def connect(self, address: str) -> None:
        self.client = dlm.Client(address)
        self.backend = self.client._backend()
        self.stack.callback(lambda: self.client._close())  # `close` would wait on the stopped clock

    def lock(self, ttl: float = 120) -> None:
        with self.client.lock("a", ttl=ttl):
            pass

    def sessions(self) -> list:
        return [one for placer in list(self.backend._placers.values()) for one in placer._sessions]

    def pause(self, seconds: int) -> None:
        """Moves the clock in the library's thread, in steps after each of which its requests are answered."""
        for _ in range(seconds // 5):
            self.on_thread(setattr, self, "time", self.time + 5)
            self.on_thread(lambda: [placer._maintain() for placer in list(self.backend._placers.values())])
            eventually(lambda: all(one.window.dropped or not is_busy(one) for one in self.sessions()))

    def on_thread(self, function, *args) -> None:
        done = []
        _background.current().post(lambda: done.append(function(*args)))
        eventually(lambda: done)


def is_busy(session) -> bool:
    return session._renewing or session.window.closing


class IdleSession(Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.stack.enter_context(Scripted(renew=[(200, RENEWED | MAY_IDLE)]))
        self.stack.enter_context(mock.patch.dict(OPENED, MAY_IDLE))
        self.connect(self.server.address)

    def sent(self, action: str) -> list[str]:
        return [request["session"] for request in self.server.sent(action)]

    def test_is_kept_for_five_minutes(self) -> None:
        for seconds in 295, 295, 305:
            self.lock()
            self.assertEqual(self.sent("close"), [])
            self.pause(seconds)
        self.lock()
        self.assertEqual((self.sent("acquire"), self.sent("close")), (["s1"] * 3 + ["s2"], ["s1"]))

    def test_is_closed_unless_the_server_allows_it(self) -> None:
        del OPENED["may_idle"]
        self.lock()
        self.pause(10)
        self.assertEqual(self.sent("close"), ["s1"])

    def test_is_closed_when_a_renewal_no_longer_allows_it(self) -> None:
        self.lock()
        self.pause(60)
        self.server.script["renew"] = [(200, RENEWED)]
        self.pause(30)
        self.assertEqual(self.sent("close"), ["s1"])

    def test_only_the_latest_is_kept(self) -> None:
        for ttl in 100, 200:
            self.lock(ttl)
            self.pause(20)
        self.assertEqual(self.sent("close"), ["s1"])

    def test_is_closed_when_the_program_drops_its_client(self) -> None:
        self.lock()
        self.pause(20)
        self.client = dlm.Client(self.server.address)
        gc.collect()
        self.pause(5)
        self.assertEqual(self.sent("close"), ["s1"])

    def test_only_the_newest_client_keeps_its_first_one(self) -> None:
        for _ in range(2):
            self.lock()
            dlm.Client(self.server.address)._backend()
            self.pause(20)
        self.assertEqual(self.sent("close"), ["s1"])

    def test_is_left_to_expire_in_an_outage(self) -> None:
        self.lock()
        self.pause(20)
        self.server.script["renew"] = [failure(503, "overloaded")]
        for _ in range(6):
            self.on_thread(setattr, self, "time", self.time + 5)
            self.on_thread(lambda: [placer._maintain() for placer in list(self.backend._placers.values())])
        eventually(lambda: not self.sessions())
        self.assertEqual(self.sent("close"), [])

    def test_its_end_costs_no_error(self) -> None:
        for reason in "session_expired", "session_revoked":
            self.lock()
            self.pause(20)
            self.server.script["acquire"] = [failure(410, reason), (200, GRANTED)]
            self.lock()
        self.assertEqual(self.sent("acquire"), ["s1", "s1", "s2", "s2", "s2", "s3"])
        self.warn.assert_not_called()

    def test_is_not_used_after_a_move(self) -> None:
        self.lock()
        self.pause(20)
        self.backend.cluster.preferred.moved = True
        self.lock()
        self.assertEqual(self.sent("acquire"), ["s1", "s2"])


class Connections(Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.stack.enter_context(Server())
        self.connect(self.server.address)
        self.connections: list[_http.Connection] = []
        connection_made = _http.Connection.connection_made

        def record(connection: _http.Connection, transport: asyncio.BaseTransport) -> None:
            connection_made(connection, transport)
            if self.server.address == "{}:{}".format(*transport.get_extra_info("peername")):
                self.connections.append(connection)

        self.stack.enter_context(mock.patch.object(_http.Connection, "connection_made", record))

    def all_closed(self) -> bool:
        return all(connection.closed for connection in self.connections)

    def test_occasional_lock_needs_neither_a_session_nor_a_connection(self) -> None:
        self.lock(3000)
        before = len(self.connections), self.sessions()
        self.pause(200)
        self.lock(3000)
        self.assertEqual((len(self.connections), self.sessions()), before)

    def test_client_that_was_used_once_disconnects_with_its_session(self) -> None:
        self.lock(3000)
        self.pause(310)
        self.assertTrue(self.connections)
        eventually(self.all_closed)

    def test_client_that_returns_keeps_them_without_a_session_for_less_than_two_minutes(self) -> None:
        for _ in range(2):
            self.lock(3000)
            self.pause(310)
        self.assertFalse(self.all_closed())
        self.pause(110)
        eventually(self.all_closed)

    def test_close_closes_them(self) -> None:
        self.lock(3000)
        self.pause(20)
        self.assertFalse(self.all_closed())
        self.client._close()
        eventually(lambda: not self.sessions())
        self.pause(5)
        eventually(self.all_closed)

    def test_idle_session_lets_the_process_exit_without_warnings(self) -> None:
        program = [sys.executable, "-W", "always", "-c", IDLE_PROGRAM, self.server.address]
        ended = subprocess.run(program, capture_output=True, text=True, timeout=100)
        self.assertEqual((ended.returncode, ended.stderr), (0, ""))
