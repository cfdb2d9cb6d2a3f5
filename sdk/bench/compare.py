"""Run by the script cpu.

A client reads a number of pairs and of seconds from each input line. It locks two names in turn until it has
reached both numbers, and then writes how many pairs it has made.
"""

import contextlib
import ctypes
import itertools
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
output, seconds = sys.argv[5], float(sys.argv[6])
WARMUP = min(seconds, 0.5)
PEERS = {
    "dlm": "dlm",
    "redis": "Redis, synced",
    "redis-next": "Redis, synced, release sent with the next command",
    "redis-memory": "Redis, in memory",
}
# Each kind of client, with its server.
KINDS = {
    "dlm": "dlm",
    "dlm-background": "dlm",
    "redis": "redis",
    "redis-next": "redis",
    "redis-memory": "redis-memory",
}
REDIS = {"redis": ["--appendonly", "yes", "--appendfsync", "always"], "redis-memory": []}
APIS = {"threads": "Python, threads", "asyncio": "Python, asyncio", "node": "TypeScript"}
LEFT_OUT = [("asyncio", "redis-next")]  # to keep the rounds short
# Each row's suffix and description, and the kind of client for each peer. The rows share the ordinary Redis
# clients, which always await their releases.
AWAITED = {"dlm": "dlm", "redis": "redis", "redis-memory": "redis-memory"}
ROWS = [
    ("", "", AWAITED),
    (
        "-background",
        ", release not awaited",
        {**AWAITED, "dlm": "dlm-background", "redis-next": "redis-next"},
    ),
]
Process = subprocess.Popen[str]
Run = dict[str, float]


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


def start_client(api: str, kind: str, port: int) -> Process:
    command = (
        ["node", "pairs.cjs", f"{root}/sdk/typescript"]
        if api == "node"
        else [sys.executable, "pairs.py", api]
    )
    env = {**os.environ, "PYTHONPATH": f"{root}/sdk/python/src"}
    return start([*command, kind, str(port)], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def measure(client: Process, server: Process, duration: float) -> Run:
    """Returns the rate and the CPU times, under the names that `dlm bench --json` uses."""
    began, client_before, server_before = time.monotonic(), cpu_time(client), cpu_time(server)
    print(pairs, duration, file=client.stdin, flush=True)
    made = int(client.stdout.readline() or 0)
    if not made:
        sys.exit(f"{client.args} has failed")
    return {
        "operations": made,
        "operations_per_second": made / (time.monotonic() - began),
        "client_cpu_micros_per_operation": (cpu_time(client) - client_before) * 1e6 / made,
        "server_cpu_micros_per_operation": (cpu_time(server) - server_before) * 1e6 / made,
    }


def versions() -> list[str]:
    script = "`Node ${process.versions.node}, ioredis ${require('ioredis/package.json').version}`"
    node = subprocess.check_output(["node", "-p", script], text=True).strip()
    return [f"Python {sys.version.split()[0]}", f"redis-py {redis.__version__}", *node.split(", ")]


def ratio(ours: list[Run], theirs: list[Run]) -> str:
    """Describes the ratios of the rates in each round: their median and their range."""
    rate = "operations_per_second"
    ratios = [a[rate] / b[rate] for a, b in zip(ours, theirs, strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


with contextlib.ExitStack() as stack:
    servers = {system: start_server(system) for system in ("dlm", *REDIS)}
    measured = [(api, kind) for api in APIS for kind in KINDS if (api, kind) not in LEFT_OUT]
    clients = {(api, kind): start_client(api, kind, servers[KINDS[kind]][1]) for api, kind in measured}
    runs: dict[tuple[str, str], list[Run]] = {key: [] for key in measured}
    for api, kind in measured:
        measure(clients[api, kind], servers[KINDS[kind]][0], WARMUP)
    for _ in range(rounds):
        for api, kind in random.sample(measured, len(measured)):
            runs[api, kind].append(measure(clients[api, kind], servers[KINDS[kind]][0], seconds))

workloads, cells = [], []
title = f"medians of {rounds} rounds of {seconds:g} s"
print(f"{title:52}{'pairs/s':>10}{'client µs':>10}{'server µs':>10}  dlm's rate relative to it")
for (suffix, remark, kinds), api in itertools.product(ROWS, APIS):
    workloads.append({"name": api + suffix, "what": APIS[api] + remark})
    print(APIS[api] + remark)
    for peer in [peer for peer in PEERS if (api, kinds.get(peer)) in runs]:
        own = runs[api, kinds[peer]]
        _, *medians = map(statistics.median, zip(*(run.values() for run in own), strict=True))
        relative = "" if peer == "dlm" else "  " + ratio(runs[api, kinds["dlm"]], own)
        print(f"  {PEERS[peer]:50}" + "".join(f"{median:10.0f}" for median in medians) + relative)
        for number, run in enumerate(own, 1):
            cells.append({"round": number, "workload": api + suffix, "peer": peer, "run": run})

if output:
    results = {  # as Results in bench/side
        "settings": {"rounds": rounds, "seconds_a_cell": seconds, "warmup_seconds": WARMUP},
        "services": [{"version": version} for version in versions()],
        "peers": [{"name": name, "title": title} for name, title in PEERS.items()],
        "workloads": workloads,
        "cells": cells,
    }
    with open(output, "w") as file:
        json.dump(results, file)
