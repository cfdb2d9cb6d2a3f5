"""Run by the script occasional."""

import contextlib
import os
import resource
import socket
import statistics
import subprocess
import sys
import time

from delay import DelayProxy

root, work = sys.argv[1:]
RTT, INTERVAL, USES, UNCOUNTED_USES = 0.03, 20, 7, 2
JOB = ["lock", "x", "--", "true"]
COMMAND_RUNS = 300
SHELLS, JOBS_PER_SHELL, SHELL_ROUNDS = 4, 25, 9
QUIET = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
DLM, SERVER = f"{root}/bin/dlm", f"{root}/bin/server"
CA, CERT, KEY = (f"{work}/{name}" for name in ("ca.crt", "server.crt", "server.key"))


def free_port() -> int:
    """Linux gives the port of a bound socket to no other program, but lets a server ask for it."""
    bound = stack.enter_context(socket.socket())
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    bound.bind(("127.0.0.1", 0))
    return bound.getsockname()[1]


def start(command: list[str], **options: object) -> subprocess.Popen[str]:
    process = stack.enter_context(subprocess.Popen(command, text=True, **options))
    stack.callback(process.kill)
    return process


def serve(*command: str) -> int:
    """Starts a server on a free port, which replaces {port} in its arguments."""
    port = free_port()
    server = start([word.replace("{port}", str(port)) for word in command], **QUIET)
    while server.poll() is None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return port
        time.sleep(0.05)
    sys.exit(f"{command[0]} did not start")


def serve_dlm(*flags: str) -> int:
    return serve(SERVER, "--listen", "127.0.0.1:{port}", "--data", work + "/dlm-{port}", *flags)


def serve_with_tls() -> dict[str, int]:
    for words in ["ca"], ["issue", "server", "--host", "127.0.0.1"], ["issue", "client"]:
        subprocess.run([DLM, "certs", *words, "--dir", work], check=True, **QUIET)
    synced = ["--dir", work, "--save", "", "--appendonly", "yes", "--appendfsync", "always"]
    tls = ["--tls-port", "{port}", "--tls-cert-file", CERT, "--tls-key-file", KEY, "--tls-ca-cert-file", CA]
    port = serve_dlm("--tls-cert", CERT, "--tls-key", KEY, "--tls-client-ca", CA)
    operator = ["--ca", CA, "--cert", f"{work}/client.crt", "--key", f"{work}/client.key"]
    bootstrap = [DLM, "members", "bootstrap", "--server", f"127.0.0.1:{port}", *operator]
    subprocess.run(bootstrap, check=True, **QUIET)
    return {
        "dlm": port,
        "Redis": serve("redis-server", "--bind", "127.0.0.1", "--port", "0", *synced, *tls),
    }


def measure_acquires() -> None:
    env = {**os.environ, "PYTHONPATH": f"{root}/sdk/python/src", "DLM_CA": CA}
    env.update(DLM_CERT=f"{work}/client.crt", DLM_KEY=f"{work}/client.key")
    programs = {
        "Python": [sys.executable, "acquire.py"],
        "TypeScript": ["node", "acquire.cjs", f"{root}/sdk/typescript"],
    }
    servers, clients = serve_with_tls(), {}
    for language, program in programs.items():
        for system, port in servers.items():
            proxy = DelayProxy(port, RTT)
            command = [*program, system, str(proxy.port)]
            process = start(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            clients[f"{language}, {system}"] = process, proxy

    times: dict[str, list[float]] = {name: [] for name in clients}
    began = time.monotonic()
    for use in range(USES):
        time.sleep(max(began + use * INTERVAL - time.monotonic(), 0))
        for name, (process, proxy) in clients.items():
            print(file=process.stdin, flush=True)
            took = float(process.stdout.readline() or sys.exit(f"{name} has failed"))
            if use < UNCOUNTED_USES:
                proxy.connections = 0
            else:
                times[name].append(took)

    print("| client | ms per acquire | range | new connections |\n|---|--:|--:|--:|")
    for name, (_, proxy) in clients.items():
        ms = times[name]
        spread = f"{min(ms):.0f} to {max(ms):.0f}"
        print(f"| {name} | {statistics.median(ms):.0f} | {spread} | {proxy.connections} |")


def children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def time_command(command: list[str]) -> tuple[float, float]:
    """Returns the elapsed ms, and the ms of CPU time in all of its processes."""
    began, cpu = time.monotonic(), children_cpu()
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL)
    return 1000 * (time.monotonic() - began), 1000 * (children_cpu() - cpu)


def jobs_per_second(command: list[str]) -> float:
    """Runs the command in a loop in several shells at once."""
    loop = f'for _ in $(seq {JOBS_PER_SHELL}); do "$@" || exit; done'
    began = time.monotonic()
    shells = [start(["sh", "-c", loop, "sh", *command], stdin=subprocess.DEVNULL) for _ in range(SHELLS)]
    if any(shell.wait() for shell in shells):
        sys.exit(f"{command[0]} has failed")
    return SHELLS * JOBS_PER_SHELL / (time.monotonic() - began)


def measure_commands() -> None:
    url = "http://127.0.0.1:{port}"
    urls = ["--listen-client-urls", url, "--advertise-client-urls", url]
    urls += ["--listen-peer-urls", url.format(port=free_port())]
    etcd = serve("etcd", "--data-dir", f"{work}/etcd", *urls)
    programs = {
        "dlm": [DLM, "--server", f"127.0.0.1:{serve_dlm()}"],
        "etcdctl": ["etcdctl", "--endpoints", url.format(port=etcd)],
    }
    runs: dict[str, list[tuple[float, float]]] = {name: [] for name in programs}
    for _ in range(COMMAND_RUNS):
        for name, program in programs.items():
            runs[name].append(time_command([*program, *JOB]))
    rates: dict[str, list[float]] = {name: [] for name in programs}
    for _ in range(SHELL_ROUNDS):
        for name, program in programs.items():
            rates[name].append(jobs_per_second([*program, *JOB]))

    print(subprocess.check_output(["etcd", "--version"], text=True).splitlines()[0])
    print("| command | ms | quartiles | CPU ms | jobs/s of four shells |\n|---|--:|--:|--:|--:|")
    for name, own in runs.items():
        elapsed, cpu = zip(*own, strict=True)
        low, median, high = statistics.quantiles(elapsed)
        spread = f"{low:.1f} to {high:.1f}"
        jobs = f"{statistics.median(rates[name]):.0f} ({min(rates[name]):.0f} to {max(rates[name]):.0f})"
        cells = f"{median:.1f} | {spread} | {statistics.median(cpu):.1f} | {jobs}"
        print(f"| `{name} lock x -- true` | {cells} |")


for measure in measure_commands, measure_acquires:
    with contextlib.ExitStack() as stack:
        measure()
    print(flush=True)
