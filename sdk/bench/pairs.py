"""Takes and releases a lock in a loop. See compare.py for the arguments and the protocol."""

import asyncio
import sys
from collections.abc import Callable


def pairs_of(api: str, system: str, port: int) -> Callable[[int], None]:
    if system == "redis":
        import redis
        import redis.asyncio

        client = (redis.asyncio if api == "asyncio" else redis).Redis(host="127.0.0.1", port=port)
        options = {"timeout": 30}
    else:
        import dlm

        client, options = (dlm.aio if api == "asyncio" else dlm).Client(f"127.0.0.1:{port}"), {}

    def blocking(count: int) -> None:
        for _ in range(count):
            with client.lock("bench", **options):
                pass

    async def asynchronous(count: int) -> None:
        for _ in range(count):
            async with client.lock("bench", **options):
                pass

    if api != "asyncio":
        return blocking
    loop = asyncio.new_event_loop()
    return lambda count: loop.run_until_complete(asynchronous(count))


pairs = pairs_of(sys.argv[1], sys.argv[2], int(sys.argv[3]))
for line in sys.stdin:
    pairs(int(line))
    print("done", flush=True)
