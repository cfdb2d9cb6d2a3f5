"""What the two Python drivers share. See package protocol for the commands."""

import asyncio
import ctypes
import json
import logging
import os
import posix
import select
import sys
import threading
import time

import dlm

# A starved machine must not look like an outage.
RETRY_FOR = 120
OBSERVE_WITHIN = 45

fake = dlm.testing.Fake() if os.environ.get("USE_FAKE") else None

CAPABILITIES: list[str] = [
    "http", "wait", "cancel", "shared", "semaphores", "pools", "several-locks", "hold-limit", "timeouts",
    "extend", "at-least", "lock-delay", "elections", "early-notice", "append", "files", "lookup",
    "tokens", "tls", "certificates", "managed-sessions", "behind-own", "ordered-writes", "libc",
    "background-release", "idle-sessions", "close-ends-holds", "untyped", "fake",
    "named-slots", "comparisons", "fake-outages", "fleets", "fleet-health",
    "awaits-unlock", "checked-release", "limited-waits", "lasting-release", "pool-tries",
    "inherited-token", "expiry-field", "strict-blocks",
]

_ERRORS = [
    (dlm.NotAcquired, "busy"),
    ((KeyboardInterrupt, asyncio.CancelledError), "cancelled"),
    (dlm.LockLost, "lost"),
    (dlm.Unavailable, "unavailable"),
    ((dlm.AccessDenied, dlm.TLSError), "refused"),
    (dlm.ServerTooOld, "too_old"),
    (dlm.NotFound, "not_found"),
    (dlm.InvalidArgument, "invalid"),
    (BaseException, "other"),
]


def read_commands(handle):
    """Calls handle from a thread. It avoids sys.stdin, whose mutex a forked child would inherit."""

    def read():
        rest, source = b"", os.dup(0)  # eventlet cannot wait for descriptor 0
        # The select lets other greenlets run.
        while select.select([source], [], []) and (chunk := os.read(source, 1 << 16)):
            *lines, rest = (rest + chunk).split(b"\n")
            for line in lines:
                handle(json.loads(line))
        os._exit(0)

    threading.Thread(target=read, daemon=True).start()


def reply(command, fields=None):
    """It avoids os.write, in which eventlet yields, and then refuses a second writer."""
    posix.write(1, json.dumps({"id": command["id"], **(fields or {})}).encode() + b"\n")


def describe_error(error):
    kind = next(name for types, name in _ERRORS if isinstance(error, types))
    return {"error": kind, "message": f"{type(error).__name__}: {error}"}


def describe_leader(leader):
    return leader and {"token": str(leader.token), "value": leader.value}


def describe_grant(lock, command):
    tokens = {"tokens": [str(token) for token in lock.tokens.values()]} if "also" in command else {}
    return {"token": str(lock.token), **tokens}


def describe_lock(info):
    return {role: [party.label for party in getattr(info, role)] for role in ("holders", "waiters")}


def new_client(kind, command):
    if fake:
        return (fake.client if kind is dlm.Client else fake.aio_client)(command["label"])
    for name, value in command.get("env", {}).items():
        os.environ[name] = value
        if not value:
            del os.environ[name]
    retry_for = command.get("retry_for", RETRY_FOR)
    return kind(command.get("servers"), label=command["label"], retry_for=retry_for)


def new_lock(client, command):
    known = ("ttl", "wait", "shared", "permits", "weight", "at_least", "hold_limit", "lock_delay")
    known += ("release_in_background", "select")
    options = {name: command[name] for name in known if name in command} | command.get("options", {})
    if "also" in command:
        return client.lock_all([command["lock"], *command["also"]], **options)
    if "pool" in command:
        return client.pool(command["lock"], **options)
    if "lead" in command:
        return client.lead(command["lock"], command["lead"], **options)
    return (client.semaphore if "permits" in options else client.lock)(command["lock"], **options)


def work_is(command, fault):
    """Reports whether the runner has told a worker's work that it `hangs` or `fails`."""
    return os.path.exists(f"{command['file']}.{command['text']}.{fault}")


def begin_work(command, partition, hold):
    if work_is(command, "fails"):
        raise RuntimeError("the runner has made the work fail")
    log_work(command, "start", partition, hold)


def divide(client, command, work, **options):
    """For the asyncio client, it returns the coroutine."""
    options["ttl"] = command.get("ttl")
    if "permits" in command:
        return client.divide(command["lock"], command["permits"], work, **options)
    return client.divide_pool(
        command["lock"], lambda slot, hold: work(int(slot.name.rpartition("-")[2]), hold), **options
    )


def log_work(command, event, partition, hold):
    file = os.open(command["file"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    try:
        os.write(file, f"{event} {command['text']} {partition} {hold.token}\n".encode())
    finally:
        os.close(file)


def do(command):
    """Runs the commands that are the same for both APIs."""
    match command["op"]:
        case "lookup":
            return {"holders": fake.holders(command["lock"]), "waiters": fake.waiters(command["lock"])}
        case "revoke":
            fake.revoke(command["lock"])
        case "expire":
            fake.lose(command["lock"])
        case "resize":
            fake.set_pool(command["lock"], command.get("number", 0))
        case "apply":
            slots = {slot["name"]: slot.get("attributes", {}) for slot in command["inventory"]}
            fake.apply_inventory(command["lock"], slots)
        case "begin_outage":
            fake.begin_outage()
        case "end_outage":
            fake.end_outage()
        case "disable":
            fake.disable_slot(command["lock"], command.get("number", 0))
        case "enable":
            fake.enable_slot(command["lock"], command.get("number", 0))
        case "remove":
            fake.remove_pool(command["lock"])
        case "read":
            return {"value": fake.read(command["lock"]).decode()}
        case "exit":
            sys.exit()
        case "misbehave":
            misbehave(command.get("text"))
        case unknown:
            raise ValueError(f"unknown op {unknown!r}")


class BlockedHandler(logging.Handler):
    def emit(self, record):
        threading.Event().wait()


misbehavior = None


def misbehave(how):
    def compute():
        while misbehavior == "busy-threads":
            sum(number * number for number in range(10_000))

    global misbehavior
    misbehavior = how
    if how == "blocked-log":
        logging.getLogger().addHandler(BlockedHandler())
    if how == "frozen-clock":
        wall, monotonic = time.time(), time.monotonic()
        time.time, time.monotonic = lambda: wall, lambda: monotonic
    for _ in range(4 if how == "busy-threads" else 0):
        threading.Thread(target=compute, daemon=True).start()


def block(command, lock):
    # A call through PyDLL keeps the GIL. The long interval keeps it until the library has answered.
    read = (ctypes.PyDLL if command.get("gil") else ctypes.CDLL)(None).read
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1000)
    try:
        reply(command)
        read(3, ctypes.create_string_buffer(1), 1)
        return {"held": lock.held() or not lock.lost.is_set()}
    finally:
        sys.setswitchinterval(interval)


_CHILD_HELD = 10  # an exit code


def leave_child(held):
    """Exits as a program does, with its atexit handlers and finalizers."""
    sys.exit(_CHILD_HELD if held else 0)


def wait_for_child(pid):
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if code not in (0, _CHILD_HELD):
        raise RuntimeError(f"the child exited with code {code}")
    return {"held": code == _CHILD_HELD}
