"""Makes calls beside a crowd of holds or waiters. See beside.py for the protocol."""

import asyncio
import sys
import threading
import time
from collections.abc import Callable

import dlm

api, address, shape, crowd = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])
client = (dlm.aio if api == "asyncio" else dlm).Client(address)
KEYS, POOL = [f"{shape}/{number}" for number in range(crowd)], f"{shape}/pool"
held = [client.lock(key) for key in KEYS] if shape in ("holds", "keys") else []
awaited = [client.lock(key) for key in KEYS] if shape == "keys" else []
pool = client.pool(POOL)  # its users share the object, as they would a semaphore
awaited += [pool] * crowd if shape == "pool" else []
TRIES = {"try": lambda: client.lock("taken"), "pool-try": lambda: pool}


def blocking(call: str, count: int) -> None:
    for _ in range(count):
        if call == "pair":
            with client.lock(f"{shape}/free"):
                pass
        elif TRIES[call]().acquire(blocking=False):
            sys.exit("a try has succeeded")


async def asynchronous(call: str, count: int) -> None:
    for _ in range(count):
        if call == "pair":
            async with client.lock(f"{shape}/free"):
                pass
        elif await TRIES[call]().acquire(blocking=False):
            sys.exit("a try has succeeded")


def gather_threads() -> None:
    threading.stack_size(256 << 10)
    takers = [threading.Thread(target=take_all, args=[held[first::50]]) for first in range(50)]
    for thread in takers:
        thread.start()
    for thread in takers:
        thread.join()
    for _ in range(crowd if shape == "sleepers" else 0):
        threading.Thread(target=threading.Event().wait, daemon=True).start()
    for lock in awaited:
        threading.Thread(target=lock.take, daemon=True).start()


def take_all(locks: list[dlm.Lock]) -> None:
    for lock in locks:
        lock.acquire()


async def gather_tasks() -> list[asyncio.Task[object]]:
    await asyncio.gather(*(lock.acquire() for lock in held))
    sleeps = [asyncio.Event().wait() for _ in range(crowd if shape == "sleepers" else 0)]
    return [asyncio.create_task(wait) for wait in (*sleeps, *(lock.take() for lock in awaited))]


def serve(make_calls: Callable[[str, int], None]) -> None:
    make_calls("pair", 1)  # it follows the crowd's acquires
    print("ready", flush=True)
    for line in sys.stdin:
        call, count = line.split()
        began = time.process_time()
        make_calls(call, int(count))
        print((time.process_time() - began) * 1e6 / int(count), flush=True)


if api == "asyncio":
    loop = asyncio.new_event_loop()
    waiters = loop.run_until_complete(gather_tasks())
    serve(lambda call, count: loop.run_until_complete(asynchronous(call, count)))
else:
    gather_threads()
    serve(blocking)
