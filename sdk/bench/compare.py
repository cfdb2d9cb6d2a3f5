"""Run by the script cpu. A client reads a number of pairs from each input line, and then writes a line."""

import contextlib
import ctypes
import json
import os
import random
import socket
import statistics
import subprocess
import sys
import time

import redis

root, work, rounds, pairs = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
output = sys.argv[5]
SYSTEMS = {"dlm": "dlm", "redis": "Redis, synced", "redis-memory": "Redis, in memory"}
REDIS = {"redis": ["--appendonly", "yes", "--appendfsync", "always"], "redis-memory": []}
APIS = {"threads": "Python, threads", "asyncio": "Python, asyncio", "node": "TypeScript"}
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
    data = f"{work}/data-{port}"
    if system == "dlm":
        command = [f"{root}/bin/server", "--listen", f"127.0.0.1:{port}", "--data", data]
    else:
        os.mkdir(data)
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", data]
        command += ["--save", "", *REDIS[system]]
    server = start(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while server.poll() is None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return server, port
        time.sleep(0.05)
    sys.exit(f"{system} did not start")


def start_client(api: str, system: str, port: int) -> Process:
    kind = "dlm" if system == "dlm" else "redis"
    command = (
        ["node", "pairs.cjs", f"{root}/sdk/typescript"]
        if api == "node"
        else [sys.executable, "pairs.py", api]
    )
    env = {**os.environ, "PYTHONPATH": f"{root}/sdk/python/src"}
    return start([*command, kind, str(port)], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def measure(client: Process, server: Process) -> dict[str, float]:
    """Returns the rate and the CPU times, under the names that `dlm bench --json` uses."""
    began, client_before, server_before = time.monotonic(), cpu_time(client), cpu_time(server)
    print(pairs, file=client.stdin, flush=True)
    if not client.stdout.readline():
        sys.exit(f"{client.args} has failed")
    return {
        "operations": pairs,
        "operations_per_second": pairs / (time.monotonic() - began),
        "client_cpu_micros_per_operation": (cpu_time(client) - client_before) * 1e6 / pairs,
        "server_cpu_micros_per_operation": (cpu_time(server) - server_before) * 1e6 / pairs,
    }


def versions() -> list[str]:
    script = "`Node ${process.versions.node}, ioredis ${require('ioredis/package.json').version}`"
    node = subprocess.check_output(["node", "-p", script], text=True).strip()
    return [f"Python {sys.version.split()[0]}", f"redis-py {redis.__version__}", *node.split(", ")]


with contextlib.ExitStack() as stack:
    servers = {system: start_server(system) for system in SYSTEMS}
    clients = {(api, s): start_client(api, s, port) for api in APIS for s, (_, port) in servers.items()}
    cells = []
    for number in range(rounds + 1):
        for api, system in random.sample(list(clients), len(clients)):
            run = measure(clients[api, system], servers[system][0])
            if number > 0:  # the first round warms up
                cells.append({"round": number, "workload": api, "peer": system, "run": run})

print(f"{f'medians of {rounds} x {pairs} pairs':36}{'pairs/s':>10}{'client µs':>10}{'server µs':>10}")
for api, system in clients:
    runs = [cell["run"].values() for cell in cells if (cell["workload"], cell["peer"]) == (api, system)]
    _, *medians = map(statistics.median, zip(*runs, strict=True))
    print(f"{APIS[api]:18}{SYSTEMS[system]:18}" + "".join(f"{median:10.0f}" for median in medians))

if output:
    results = {  # as Results in bench/side
        "settings": {"rounds": rounds},
        "services": [{"version": version} for version in versions()],
        "peers": [{"name": name, "title": title} for name, title in SYSTEMS.items()],
        "workloads": [{"name": name, "what": what} for name, what in APIS.items()],
        "cells": cells,
    }
    with open(output, "w") as file:
        json.dump(results, file)
