"""Run by the script sides. The clients have the protocol that compare.py describes."""

import contextlib
import ctypes
import os
import socket
import statistics
import subprocess
import sys
import time
from typing import NamedTuple

root, released, rounds, seconds = sys.argv[1], sys.argv[2], int(sys.argv[3]), float(sys.argv[4])
WARMUP = 3000  # operations, after which Node has compiled the code
Process = subprocess.Popen[str]


class Run(NamedTuple):
    rate: float
    cpu_micros: float


def cpu_time(process: Process) -> float:
    clock = ctypes.c_int()
    ctypes.CDLL(None).clock_getcpuclockid(process.pid, ctypes.byref(clock))
    return time.clock_gettime(clock.value)


def start(command: list[str], **options: object) -> Process:
    process = stack.enter_context(subprocess.Popen(command, text=True, **options))
    stack.callback(process.kill)
    return process


def start_server() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = [f"{root}/bin/server", "--listen", f"127.0.0.1:{port}", "--data", f"{released}/data"]
    server = start(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while server.poll() is None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return port
        time.sleep(0.05)
    sys.exit("the server did not start")


def start_client(tree: str, *command: str) -> Process:
    env = {**os.environ, "PYTHONPATH": f"{tree}/sdk/python/src"}
    return start([*command, str(port)], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def python_client(tree: str, api: str) -> Process:
    return start_client(tree, sys.executable, "pairs.py", api, "dlm")


def node_client(tree: str, program: str, kind: str) -> Process:
    return start_client(tree, "node", program, f"{tree}/sdk/typescript", kind)


def measure(client: Process, least: int, duration: float) -> Run:
    began, before = time.monotonic(), cpu_time(client)
    print(least, duration, file=client.stdin, flush=True)
    made = int(client.stdout.readline() or 0)
    if not made:
        sys.exit(f"{client.args} has failed")
    return Run(made / (time.monotonic() - began), (cpu_time(client) - before) * 1e6 / made)


def compare(title: str, ours: Process, theirs: Process) -> None:
    runs: dict[Process, list[Run]] = {ours: [], theirs: []}
    for client in [ours, theirs] * 10:  # in turns, so that neither has idled for longer
        measure(client, WARMUP // 10, 0)
    for number in range(rounds):
        for client in (ours, theirs) if number % 2 else (theirs, ours):
            runs[client].append(measure(client, 20, seconds))
    print(title)
    for field, unit in ("rate", "per second"), ("cpu_micros", "µs of CPU"):
        first, second = ([getattr(run, field) for run in side] for side in runs.values())
        low, middle, high = statistics.quantiles(a / b for a, b in zip(first, second, strict=True))
        medians = f"{statistics.median(first):7.0f} / {statistics.median(second):7.0f} {unit:10}"
        print(f"  {medians}  ratio {middle:.3f} (quartiles {low:.3f} to {high:.3f})", flush=True)


with contextlib.ExitStack() as stack:
    port, trees = start_server(), (root, released)
    print(f"medians of {rounds} rounds of {seconds:g} s")
    for api in "threads", "asyncio":
        compare(f"Python, {api}: pairs, today / released", *(python_client(tree, api) for tree in trees))
    compare("TypeScript: pairs, today / released", *(node_client(tree, "pairs.cjs", "dlm") for tree in trees))
    clients = (node_client(root, "requests.cjs", kind) for kind in ("own", "node:http"))
    compare("TypeScript: requests, own HTTP client / node:http", *clients)
