"""Run by the script beside.

A client builds its shape and writes a line. For each input line, which has a call and a count, it makes
those calls and writes its process's CPU time for one, in microseconds. A rival holds the lock "taken", and
the only slot of each shape's pool.
"""

import contextlib
import os
import socket
import statistics
import subprocess
import sys
import time

root, libraries, work, rounds, apis = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4]), sys.argv[5]
sys.path.insert(0, f"{root}/sdk/python/src")

import dlm  # noqa: E402

CROWD, CALLS_IN_ROUND = 10_000, 150
SHAPES = {
    "alone": "alone",
    "holds": "holds",
    "keys": "waiters on keys",
    "pool": "waiters for a pool",
    "sleepers": "sleepers without dlm",  # what the runtime and the kernel charge for so many threads or tasks
}
CALLS = {"pair": "lock and unlock", "try": "failed try", "pool-try": "failed try on the pool"}
Process = subprocess.Popen[str]


def start(stack: contextlib.ExitStack, command: list[str], **options: object) -> Process:
    process = stack.enter_context(subprocess.Popen(command, text=True, **options))
    stack.callback(process.kill)
    return process


def start_server(stack: contextlib.ExitStack, api: str) -> str:
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    command = [f"{root}/bin/server", "--listen", address, "--data", f"{work}/{api}"]
    start(stack, command, stderr=subprocess.DEVNULL)
    operate(address, "members", "--wait", "60s")
    return address


def operate(address: str, *args: str) -> None:
    subprocess.run([f"{root}/bin/dlm", *args, "--server", address], check=True, stdout=subprocess.DEVNULL)


def start_client(stack: contextlib.ExitStack, api: str, address: str, shape: str) -> Process:
    node = ["node", "crowd.cjs", f"{libraries}/sdk/typescript"]
    command = [*(node if api == "node" else [sys.executable, "crowd.py", api]), address, shape, str(CROWD)]
    env = {**os.environ, "PYTHONPATH": f"{libraries}/sdk/python/src"}
    client = start(stack, command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    reply_of(client)
    return client


def reply_of(client: Process) -> str:
    return client.stdout.readline() or sys.exit(f"{client.args} has failed")


def measure(client: Process, call: str, count: int) -> float:
    print(call, count, file=client.stdin, flush=True)
    return float(reply_of(client))


def compare(stack: contextlib.ExitStack, api: str) -> None:
    address = start_server(stack, api)
    rival = dlm.Client(address)
    stack.callback(rival.close)
    stack.enter_context(rival.lock("taken"))
    for shape in SHAPES:
        operate(address, "pools", "set", f"{shape}/pool", "--size", "1")
        stack.enter_context(rival.pool(f"{shape}/pool"))
    clients = {shape: start_client(stack, api, address, shape) for shape in SHAPES}
    while not rival.lookup(f"keys/{CROWD - 1}").waiters:
        time.sleep(0.1)
    for call, description in CALLS.items():
        for client in clients.values():
            measure(client, call, (10 if api == "node" else 1) * CALLS_IN_ROUND)  # to warm up
        runs = [[measure(one, call, CALLS_IN_ROUND) for one in clients.values()] for _ in range(rounds)]
        cells = []
        for column in range(len(SHAPES)):
            ratio = statistics.median(run[column] / run[0] for run in runs)
            cells.append(f"{statistics.median(run[column] for run in runs):.0f} ({ratio:.2f} x)")
        print("|", " | ".join([api, description, *cells]), "|", flush=True)


print("| API | call |", " | ".join(SHAPES.values()), "|\n|---|---|" + "--:|" * len(SHAPES))
for name in apis.split(","):
    with contextlib.ExitStack() as processes:
        compare(processes, name)
