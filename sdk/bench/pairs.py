"""Takes and releases locks in a loop. See compare.py for the arguments and the protocol."""

import asyncio
import itertools
import os
import sys
import time
import uuid
from collections.abc import Callable, Iterable, Iterator

Pairs = Callable[[Iterable[str]], None]

NAMES = itertools.cycle([f"{os.getpid()}/a", f"{os.getpid()}/b"])
UNLOCK = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end'


def redis_next_pairs(port: int) -> Pairs:
    """Sends each release with the next acquire, however late that comes. No Redis lock can do better."""
    import redis

    client = redis.Redis(host="127.0.0.1", port=port)
    unlock, pipeline = client.script_load(UNLOCK), client.pipeline(transaction=False)

    def blocking(names: Iterable[str]) -> None:
        for name in names:
            owner = uuid.uuid4().hex
            if not pipeline.set(name, owner, px=30_000, nx=True).execute()[-1]:
                sys.exit("the lock is taken")
            pipeline.evalsha(unlock, 1, name, owner)

    return blocking


def pairs_of(api: str, kind: str, port: int) -> Pairs:
    if kind == "redis-next":
        return redis_next_pairs(port)
    if kind.startswith("redis"):
        import redis
        import redis.asyncio

        client = (redis.asyncio if api == "asyncio" else redis).Redis(host="127.0.0.1", port=port)
        options = {"timeout": 30}
    else:
        import dlm

        client = (dlm.aio if api == "asyncio" else dlm).Client(f"127.0.0.1:{port}")
        options = {"release_in_background": True} if kind == "dlm-background" else {}

    def blocking(names: Iterable[str]) -> None:
        for name in names:
            with client.lock(name, **options):
                pass

    async def asynchronous(names: Iterable[str]) -> None:
        for name in names:
            async with client.lock(name, **options):
                pass

    if api != "asyncio":
        return blocking
    loop = asyncio.new_event_loop()
    return lambda names: loop.run_until_complete(asynchronous(names))


def names_for(least: int, seconds: float) -> Iterator[str]:
    """Yields the name for each pair, and then writes how many there were."""
    made, end = 0, time.monotonic() + seconds
    while made < least or time.monotonic() < end:
        yield next(NAMES)
        made += 1
    print(made, flush=True)


pairs = pairs_of(sys.argv[1], sys.argv[2], int(sys.argv[3]))
for line in sys.stdin:
    least, seconds = line.split()
    pairs(names_for(int(least), float(seconds)))
