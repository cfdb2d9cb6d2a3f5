"""The API against a real server. Faults are the business of test/conformance."""

import asyncio
import contextlib
import os
import pickle
import re
import signal
import subprocess
import sys
import tempfile
import textwrap
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from harness import README, Server, command, eventually

import dlm


def setUpModule():
    global server
    server = Server()
    unittest.addModuleCleanup(server.close)


class Blocking(unittest.TestCase):
    def setUp(self):
        self.client = dlm.Client(server.address)
        self.addCleanup(self.client.close)

    def test_readme(self):
        text = README.read_text()
        examples = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
        self.assertEqual(len(examples[0].splitlines()), 5)
        env = {**os.environ, "DLM_SERVER": server.address}
        program = [sys.executable, "-W", "error", "-c", "\n".join(examples)]
        result = subprocess.run(program, env=env, capture_output=True, text=True)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        self.assertEqual(server.dlm("cat", "import.log"), "a\nb\n")

    def test_readme_executor_serves_more_callers_than_threads(self) -> None:
        examples = re.findall(r"```python\n(.*?)```", README.read_text(), re.DOTALL)
        documented = textwrap.dedent(re.search(r":\n\n(.*)\n\n", dlm.Lock.take.__doc__, re.DOTALL)[1])
        examples.append(f"import asyncio, concurrent.futures\n{documented}\nasyncio.run(export())")
        export = next(example for example in examples if "run_in_executor" in example)
        crowd = "async def crowd(): await asyncio.gather(*(export() for _ in range(70)))"
        program = (
            f"import dlm\nclient = dlm.Client({server.address!r})\n{export}\n{crowd}\nasyncio.run(crowd())"
        )
        output = subprocess.check_output([sys.executable, "-c", program], text=True, timeout=120)
        self.assertEqual(output.count("exporting"), 1 + 70)

    def test_readme_shutdown_releases(self):
        examples = re.findall(r"```python\n(.*?)```", README.read_text(), re.DOTALL)
        serve = next(example for example in examples if "def serve" in example)
        program = f"import dlm\nclient = dlm.Client({server.address!r})\n{serve}\nserve()"
        with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as leader:
            self.assertEqual(leader.stdout.readline(), b"leading\n")
            leader.terminate()
        self.assertEqual((leader.returncode, server.lock("scheduler")["holders"]), (0, []))

    def test_busy_error_names_the_holder(self) -> None:
        with dlm.Client(server.address, label="owner") as owner, dlm.Client(server.address) as rival:
            for wait in 0, 0.2:
                refusal = self.assertRaisesRegex(dlm.NotAcquired, 'cannot acquire .busy.: .*held by "owner"')
                with owner.lock("busy"), refusal, rival.lock("busy", wait=wait):
                    pass

    def test_exit_releases_what_a_closed_client_has(self):
        program = f"import dlm\nwith dlm.Client({server.address!r}) as c: c.lock('exit', ttl=600).acquire()"
        subprocess.run([sys.executable, "-c", program], check=True)
        self.assertEqual(server.lock("exit")["holders"], [])

    def test_minimum_hold_time_outlives_the_process(self):
        for number, body in enumerate(
            [
                "with lock: pass",
                "with lock: 1 / 0",
                "with client, lock: pass",
                "with client: lock.acquire()",
                "with lock: pass\nos._exit(0)",
            ]
        ):
            program = f"import dlm, os\nclient = dlm.Client({server.address!r})\n"
            program += f"lock = client.lock('kept/{number}', at_least=600)\n{body}"
            subprocess.run([sys.executable, "-c", program], capture_output=True, timeout=60)
            with self.subTest(body):
                (holder,) = server.lock(f"kept/{number}")["holders"]
                self.assertTrue(holder["kept"])
                self.assertAlmostEqual(holder["age_seconds"] + holder["lease_seconds"], 600, delta=0.01)
                self.assertRegex(holder["label"], r"^python \S+ pid \d+$")

    def test_minimum_hold_time_leaves_the_ttl_alone(self):
        with self.client.lock("kept/plain"), self.client.lock("kept/long", at_least=600):
            plain, long = (server.lock(name)["holders"][0] for name in ("kept/plain", "kept/long"))
            self.assertEqual(plain["session"], long["session"])

    def test_excessive_minimum_hold_time_is_refused(self):
        self.assertRaises(dlm.InvalidArgument, self.client.lock("kept/never", at_least=1e9).acquire)

    def test_minimum_hold_time_ends_with_a_revocation(self):
        with self.assertRaises(dlm.LockLost), self.client.lock("kept/revoked", ttl=600, at_least=600):
            server.dlm("revoke", "kept/revoked")
        eventually(lambda: not server.lock("kept/revoked")["holders"])

    def test_default_label_fits_the_limit(self):
        with Server() as own, dlm.Client(own.address) as client, mock.patch("sys.argv", ["/é/__main__.py"]):
            with client.lock("a", ttl=100):
                self.assertRegex(own.lock("a")["holders"][0]["label"], rf"^é \S+ pid {os.getpid()}$")
            own.dlm("limits", "set", "text-bytes", "3")
            with client.lock("a", ttl=200):
                self.assertEqual(own.lock("a")["holders"][0]["label"], "é ")
            self.assertRaises(dlm.InvalidArgument, dlm.Client(own.address, label="mine").lock("a").acquire)

    def test_hold_limit_counts_from_the_grant_and_spares_other_locks(self):
        with self.client.lock("unlimited") as other:
            blocker, lock = self.client.lock("late limit"), self.client.lock("late limit", hold_limit=3)
            blocker.acquire()
            threading.Timer(3, blocker.release).start()
            with self.assertRaisesRegex(dlm.LockLost, "hold limit"), lock:
                self.assertTrue(lock.held())
                lock.lost.wait(60)
            self.assertTrue(other.held())

    def test_invalid_request_fails_alone(self):
        async def both():
            async with dlm.aio.Client(server.address) as client:
                locks = client.semaphore("alone/bad", 1.5), client.lock("alone/good")
                results = await asyncio.gather(*(lock.acquire() for lock in locks), return_exceptions=True)
                return [type(result) for result in results]

        self.assertEqual(asyncio.run(both()), [dlm.InvalidArgument, bool])

    def test_refused_release_is_repeated(self):
        with Server() as own, dlm.Client(own.address) as client, client.lock("a", ttl=600):
            with self.assertLogs("dlm") as logs:
                with client.lock("a long name", ttl=600):
                    own.dlm("limits", "set", "name-bytes", "3")
                eventually(lambda: logs.output)
            own.dlm("limits", "set", "name-bytes", "255")
            eventually(lambda: not own.lock("a%20long%20name")["holders"])

    def test_outage_fails_a_waiter_and_leaves_nothing_behind(self):
        with Server() as own, dlm.Client(own.address, retry_for=1) as client:
            client.lock("outage").acquire()
            waiter = ThreadPoolExecutor().submit(client.lock("outage").acquire)
            eventually(lambda: own.lock("outage")["waiters"])
            own.process.send_signal(signal.SIGSTOP)
            self.assertRegex(str(waiter.exception(60)), f"{own.address}: no response")
            own.process.send_signal(signal.SIGCONT)
            eventually(lambda: not own.lock("outage")["waiters"])

    def test_try_wait_and_reuse(self):
        second = self.client.lock("try")
        with self.client.lock("try") as first:
            self.assertFalse(second.acquire(blocking=False))
            self.assertFalse(second.acquire(timeout=0.05))
            with self.assertRaises(dlm.NotAcquired), self.client.lock("try", wait=0):
                pass
            self.assertRaises(RuntimeError, first.acquire)
            self.assertTrue(first.held())
        self.assertFalse(first.held() or first.lost.is_set())
        self.assertRaises(RuntimeError, first.release)
        self.assertRaises(dlm.LockLost, first.append, "file", "late")
        self.assertTrue(second.acquire(timeout=None))
        self.assertGreater(second.token, first.token)

    def test_semaphore(self):
        with self.client.semaphore("pool", 3, weight=2), self.client.semaphore("pool", 3):
            self.assertFalse(self.client.semaphore("pool", 3).acquire(blocking=False))
            with self.assertRaises(dlm.InvalidArgument) as caught:
                self.client.semaphore("pool", 4).acquire()
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).reason, "other_permits")

    def test_names_and_data_are_kept(self):
        for name in ["a/b/acquire", "50% ?#&;+", "żółć 🔒"]:
            with self.subTest(name), self.client.lead(name, name) as lock:
                self.assertEqual(next(self.client.observe(name)), dlm.Leader(lock.token, name))
        with self.client.lock("bytes") as lock:
            self.assertEqual(
                [lock.append("dir/f", data) for data in ("é", b"\xff\0", bytearray(3))], [0, 2, 4]
            )

    def test_loss_does_not_mask_the_error_of_the_body(self):
        for body_fails, expected in [(False, dlm.LockLost), (True, KeyError)]:
            with self.assertRaises(expected), self.client.lock("revoked") as lock:
                server.dlm("revoke", "revoked", "--why", "call Ann")
                with self.assertRaisesRegex(dlm.LockLost, "call Ann"):
                    lock.append("revoked.log", "late")
                self.assertTrue(lock.lost.wait(60))
                self.assertTrue(server.lock("revoked")["holders"], "released while the body still runs")
                if body_fails:
                    raise KeyError

    def test_hold_limit_keeps_the_lock_delay(self):
        lock = self.client.lock("limited", hold_limit=3, lock_delay=60)
        with self.assertRaises(dlm.LockLost) as caught, lock:
            lock.lost.wait(60)
        self.assertEqual(caught.exception.reason, "hold_limit")
        eventually(lambda: server.lock("limited").get("delay_seconds"))

    def test_close_after_a_hold_limit_keeps_the_lock_delay(self):
        lock = self.client.lock("limited-closed", hold_limit=3, lock_delay=60)
        with self.assertRaises(dlm.LockLost), lock:
            lock.lost.wait(60)
        self.client.close()
        eventually(lambda: server.lock("limited-closed").get("delay_seconds"))

    def test_observer_sees_each_leader(self):
        leaders = self.client.observe("election", within=None)
        self.assertIsNone(next(leaders))
        with self.client.lead("election", "a") as lock:
            self.assertEqual(next(leaders), dlm.Leader(lock.token, "a"))
        self.assertIsNone(next(leaders))

    def test_close_ends_holders_and_waiters(self):
        lock, errors = self.client.lock("closed"), []
        lock.acquire()

        def wait():
            try:
                self.client.lock("closed").acquire()
            except dlm.LockLost as e:
                errors.append(e.reason)

        waiter = threading.Thread(target=wait)
        waiter.start()
        eventually(lambda: server.lock("closed")["waiters"])
        self.client.close()
        waiter.join()
        self.assertEqual((errors, lock.lost.wait(60)), (["client_closed"], True))
        self.assertTrue(server.lock("closed")["holders"], "released while its user may still work")
        self.assertRaises(dlm.LockLost, lock.release)
        eventually(lambda: not server.lock("closed")["holders"])
        self.assertRaisesRegex(dlm.Error, "closed", self.client.lock("closed").acquire)

    def test_thread_outlives_the_main_thread(self):
        program = f"""
import dlm, threading
client = dlm.Client("localhost:{server.address.partition(":")[2]}")
with client.lock("late"): pass
def work():
    threading.main_thread().join()
    dlm._background.current().post(client._backend().cluster.disconnect)
    with client.lock("late"): print("done")
threading.Thread(target=work).start()
"""
        result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
        self.assertEqual((result.stdout, result.stderr), ("done\n", ""))


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def test_cancelled_waiter_leaves_the_queue(self):
        async with dlm.aio.Client(server.address) as client, client.lock("cancel"):
            waiter = asyncio.create_task(client.lock("cancel", ttl=300).acquire())
            await asyncio.to_thread(eventually, lambda: server.lock("cancel")["waiters"])
            waiter.cancel()
            await asyncio.to_thread(eventually, lambda: not server.lock("cancel")["waiters"])

    async def test_release_during_the_close_of_another_session(self):
        client = dlm.aio.Client(server.address)
        with contextlib.suppress(dlm.LockLost):
            async with client.lock("closing", ttl=600) as lock:
                self.assertFalse(await client.lock("closing", ttl=600).acquire(blocking=False))
                closing = asyncio.create_task(client.close())
                await lock.lost.wait()
        await closing
        await asyncio.to_thread(eventually, lambda: not server.lock("closing")["holders"])

    async def test_lost_wakes_a_waiting_task(self):
        client = dlm.aio.Client(server.address)
        lock = client.lock("woken")
        await lock.acquire()
        await asyncio.wait_for(asyncio.gather(lock.lost.wait(), client.close()), 60)
        with self.assertRaises(dlm.LockLost):
            await lock.release()


class TLS(unittest.TestCase):
    def test_errors_name_the_cause(self):
        with tempfile.TemporaryDirectory() as ours, tempfile.TemporaryDirectory() as other:
            for directory in (ours, other):
                command("certs", "ca", cwd=directory)
                command("certs", "issue", "server", "--host", "a.example", cwd=directory)
                command("certs", "issue", "alice", cwd=directory)
            ca, flags = f"{ours}/certs/ca.crt", ["--tls-cert", f"{ours}/certs/server.crt"]

            def alice(directory):
                return {"cert": f"{directory}/certs/alice.crt", "key": f"{directory}/certs/alice.key"}

            flags += ["--tls-key", f"{ours}/certs/server.key", "--tls-client-ca", ca]
            operator = ["--ca", ca, "--cert", alice(ours)["cert"], "--key", alice(ours)["key"]]
            with Server(*flags, operator=operator) as secure:
                with dlm.Client(secure.address, ca=ca, **alice(ours)) as client:
                    self.assertTrue(client.lock("tls").acquire())
                for address, settings, kind, message in [
                    (secure.address, {"ca": f"{other}/certs/ca.crt"}, dlm.TLSError, "server's certificate"),
                    ("https://" + secure.address, {}, dlm.TLSError, "server's certificate"),
                    (secure.address, {"ca": ca}, dlm.AccessDenied, "certificate"),
                    (secure.address, {"ca": ca, **alice(other)}, dlm.Error, "certificate"),
                    (secure.address, {"ca": ca, "token": "dlm_wrong"}, dlm.AccessDenied, "token"),
                    (secure.address, {}, dlm.Error, "TLS"),
                    (server.address, {"ca": ca}, dlm.TLSError, "does not use TLS"),
                ]:
                    with self.subTest(settings), self.assertRaisesRegex(kind, message):
                        dlm.Client(address, **settings).lock("tls").acquire()
