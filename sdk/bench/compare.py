"""Run by the script cpu. A client reads a number of pairs from each input line, and then writes a line."""

import collections
import contextlib
import ctypes
import os
import random
import socket
import statistics
import subprocess
import sys
import time

today, released, rounds, pairs = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
TREES = {"today": today, "38d67e4": released}
REDIS = {
    "redis, synced": ["--appendonly", "yes", "--appendfsync", "always"],
    "redis, in memory": ["--save", ""],
}
APIS = ("threads", "asyncio", "node")
Process = subprocess.Popen[str]


def cpu_time(process: Process) -> float:
    clock = ctypes.c_int()
    ctypes.CDLL(None).clock_getcpuclockid(process.pid, ctypes.byref(clock))
    return time.clock_gettime(clock.value)


def start(command: list[str], **options: object) -> Process:
    process = stack.enter_context(subprocess.Popen(command, text=True, **options))
    stack.callback(process.kill)
    return process


def start_server(system: str) -> tuple[Process, int]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    data = f"{released}/data-{port}"
    if system in TREES:
        command = [f"{TREES[system]}/bin/server", "--listen", f"127.0.0.1:{port}", "--data", data]
    else:
        os.mkdir(data)
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", data, *REDIS[system]]
    server = start(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while server.poll() is None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return server, port
        time.sleep(0.05)
    sys.exit(f"{system} did not start")


def start_client(api: str, system: str, port: int) -> Process:
    tree, kind = TREES.get(system, ""), "dlm" if system in TREES else "redis"
    command = (
        ["node", "pairs.cjs", f"{tree}/sdk/typescript"]
        if api == "node"
        else [sys.executable, "pairs.py", api]
    )
    env = {**os.environ, "PYTHONPATH": f"{tree}/sdk/python/src"}
    return start([*command, kind, str(port)], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def measure(client: Process, server: Process) -> tuple[float, float]:
    """Returns the milliseconds per pair of the client and of the server."""
    before = cpu_time(client), cpu_time(server)
    print(pairs, file=client.stdin, flush=True)
    if not client.stdout.readline():
        sys.exit(f"{client.args} has failed")
    return (cpu_time(client) - before[0]) * 1000 / pairs, (cpu_time(server) - before[1]) * 1000 / pairs


with contextlib.ExitStack() as stack:
    servers = {system: start_server(system) for system in (*TREES, *REDIS)}
    clients = {(api, s): start_client(api, s, port) for api in APIS for s, (_, port) in servers.items()}
    results = collections.defaultdict(list)
    for number in range(rounds + 1):
        for case in random.sample(list(clients), len(clients)):
            result = measure(clients[case], servers[case[1]][0])
            if number > 0:  # the first round warms up
                results[case].append(result)

print(f"CPU ms per pair, medians of {rounds} rounds of {pairs} pairs")
print(f"{'':27}{'client':>8}{'server':>8}{'both':>8}   today / this (quartiles)")
for api, system in clients:
    own = results[api, system]
    columns = [statistics.median(column) for column in (*zip(*own, strict=True), map(sum, own))]
    ratios = [sum(a) / sum(b) for a, b in zip(results[api, "today"], own, strict=True)]
    low, middle, high = statistics.quantiles(ratios)
    figures = "".join(f"{column:8.3f}" for column in columns)
    print(f"{api:9}{system:18}{figures}   {middle:.2f} ({low:.2f}, {high:.2f})")
