"""The conformance driver for dlm.Client."""

import asyncio
import contextlib
import contextvars
import os
import queue
import random
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import common

import dlm

objects = {}
releases = {}  # for the holds that are not ended by a call of __exit__
worker = ThreadPoolExecutor(1)
for_main_thread = queue.Queue()
cancelled = set()
interruptible = None  # the ID of the acquire that the main thread is in


def interrupt(*_):
    global interruptible
    if interruptible in cancelled:
        interruptible = None
        raise KeyboardInterrupt


def block_of(lock):
    with lock as entered:
        yield entered, lock.token


def acquire_again(lock, command):
    """Begins a block in a worker and a context of its own, as web frameworks do. Another thread ends it."""
    if command.get("manual"):
        worker.submit(lock.acquire).result()
        releases[command["id"]] = lock.release
        return None
    block = block_of(lock)
    objects[command["id"]], token = worker.submit(contextvars.Context().run, next, block).result()
    releases[command["id"]] = lambda: next(block, None)
    return {"token": str(token)}


def acquire(client, command):
    global interruptible
    lock = objects[command["id"]] = common.new_lock(client, command)
    lock.client = client
    if command.get("manual"):
        lock.acquire()
        return lock
    if not command.get("cancellable"):
        return lock.__enter__()
    try:
        interruptible = command["id"]
        interrupt()
        lock.__enter__()
        interruptible = None
    except KeyboardInterrupt:
        if not lock.held():  # else the signal came just after the library had returned
            raise
    finally:
        interruptible = None
    return lock


def acquire_by_deputy(lock: dlm.Lock) -> None:
    if lock.acquire(blocking=False):
        raise RuntimeError("the lock was free")
    deputy = threading.Thread(target=lock.acquire)
    deputy.start()
    deputy.join()
    with contextlib.suppress(RuntimeError):
        lock.release()


def acquire_in_style(client: dlm.Client, command: dict) -> dict:
    def generate() -> Iterator[None]:
        yield

    lock = objects[command["id"]] = common.new_lock(client, command)
    match command["style"]:
        case "deputy":
            acquire_by_deputy(lock)
            return {"token": str(lock._users.latest.token)}  # the lock object refuses this thread
        case "generator":
            next(generator := lock(generate)())
            releases[command["id"]] = lambda: next(generator, None)
        case "manager":
            lock(contextlib.contextmanager(generate))().__enter__()
    return common.describe_grant(lock, command)


def fork(lock):
    if pid := os.fork():
        return common.wait_for_child(pid)
    held = lock.held()
    with contextlib.suppress(dlm.LockLost):
        lock.__exit__(None, None, None)
    with lock.client as client, client.lock(lock.name + "/child"):
        pass
    common.leave_child(held)


class TimeLimit(Exception):
    pass


def work_with_time_limits(client, command):
    def expire(*_):
        raise TimeLimit

    signal.signal(signal.SIGALRM, expire)
    for number in range(1500):
        with contextlib.suppress(TimeLimit):
            try:
                signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-5, 3e-4 if number % 4 else 8e-3))
                with client.lock(f"{command['lock']}{number}", ttl=command["ttl"]):
                    pass
            finally:
                signal.setitimer(signal.ITIMER_REAL, 0)


def finish(lock: dlm.Lock, command: dict) -> dict:
    try:
        begun = [lock._append(command["file"], text, None) for text in command["texts"]]
    finally:
        lock.__exit__(None, None, None)
    try:
        return {"offsets": [offset.wait().result() for offset in begun]}
    except dlm.Error as e:
        return {"value": e.reason}


class Worker(threading.Thread):
    def __init__(self, client, command):
        super().__init__(daemon=True)
        self.client, self.command, self.stop, self.error = client, command, threading.Event(), None
        self.start()

    def run(self):
        try:
            common.divide(self.client, self.command, self.work, stop=self.stop)
        except dlm.Error as e:
            self.error = e

    def work(self, partition, hold):
        common.begin_work(self.command, partition, hold)
        hold.lost.wait()
        time.sleep(self.command.get("wait", 0))
        while common.work_is(self.command, "hangs"):
            time.sleep(0.02)
        common.log_work(self.command, "end", partition, hold)

    def result(self):
        self.join()
        if self.error:
            raise self.error


def do(command):
    client, lock = objects.get(command.get("client")), objects.get(command.get("hold"))
    match command["op"]:
        case "ping":
            pass
        case "capabilities":
            return {"capabilities": common.CAPABILITIES}
        case "connect":
            objects[command["id"]] = common.new_client(dlm.Client, command)
        case "close":
            client.close()
        case "acquire" if lock:
            return acquire_again(lock, command)
        case "acquire" if "style" in command:
            return acquire_in_style(client, command)
        case "acquire":
            grant = common.describe_grant(acquire(client, command), command)
            if asyncio._get_running_loop():  # Django would refuse to query its database
                raise RuntimeError("the library's event loop shows in the application's thread")
            return grant
        case "cancel":
            cancelled.add(command["hold"])
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        case "held":
            return {"held": lock.held()}
        case "slots":
            return {"slots": lock.slots}
        case "named_slots":
            return {"named_slots": [vars(slot) for slot in lock.named_slots]}
        case "mark_clean":
            lock.mark_clean()
        case "mark_disabled":
            lock.mark_disabled(command.get("text", ""))
        case "lost":
            lock.lost.wait()
        case "append":
            return {"offset": lock.append(command["file"], command["text"])}
        case "appends":
            # Threads cannot order their calls without waiting, so this does the two halves of `append`.
            begun = [lock._append(command["file"], text, None) for text in command["texts"]]
            return {"offsets": [offset.wait().result() for offset in begun]}
        case "delete":
            lock.delete(command["file"])
        case "extend":
            lock.extend(command.get("hold_limit"))
        case "read" if client:
            with client.read(command["file"]) as stream:
                return {"value": stream.read().decode()}
        case "list":
            return {"files": [file.name for file in client.files(command.get("text", ""))]}
        case "lookup" if client:
            return common.describe_lock(client.lookup(command["lock"]))
        case "check":
            return {"held": client.check(command["lock"], int(command.get("token", 0)))}
        case "release" if command["hold"] in releases:
            releases[command["hold"]]()
        case "release":
            lock.__exit__(None, None, None)
        case "finish":
            return finish(lock, command)
        case "observe":
            objects[command["id"]] = client.observe(command["lock"], within=common.OBSERVE_WITHIN)
        case "next":
            return common.describe_leader(next(objects[command["observer"]]))
        case "divide":
            objects[command["id"]] = Worker(client, command)
        case "status":
            return {"value": lock.client.worker_status(lock.command["lock"]).state}
        case "leave":
            lock.stop.set()
            lock.result()
        case "divided":
            lock.result()
        case "block":
            return common.block(command, lock)
        case "fork":
            return fork(lock)
        case "share":
            with lock:
                return {"token": str(lock.token)}
        case "intrude":
            try:
                lock.acquire(timeout=0.1)
            finally:
                lock.release()
        case "interrupt":
            work_with_time_limits(client, command)
        case _:
            return common.do(command)


def run(command):
    try:
        fields = do(command)
    except (Exception, KeyboardInterrupt) as e:
        if os.getpid() != parent:
            raise
        fields = common.describe_error(e)
    common.reply(command, fields)
    if "then" in command:
        run(command["then"])


def dispatch(command):
    if command.get("cancellable") or command["op"] in ("fork", "interrupt", "exit"):
        for_main_thread.put(command)
    elif command["op"] == "held":  # at once, to get ahead of the library's thread after a pause
        run(command)
    else:
        threading.Thread(target=run, args=[command], daemon=True).start()


parent = os.getpid()
signal.signal(signal.SIGINT, interrupt)
common.read_commands(dispatch)
while True:
    run(for_main_thread.get())
