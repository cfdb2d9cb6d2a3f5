"""Notices a change of leader while a poll waits at a leader that has fallen silent.

A follower closes the connections that it forwards when the leader changes. So an idle connection to a
second member tells a waiting client when to ask again, and a cluster that is only slow gets no extra load.
"""

import asyncio
from collections.abc import Callable

from ._cluster import Cluster, jitter
from ._http import Connection, Exchange, Pool, Server
from ._promise import resolve

_REFRESH = 20.0  # keeps servers and proxies from closing the connection as idle


async def stand_by(cluster: Cluster, probe: bytes, needed: Callable[[], bool]) -> None:
    pool, pause, turn = Pool(2 * _REFRESH), 0.2, 0
    try:
        while True:
            await asyncio.sleep(pause * jitter(0.5, 1))  # most waits are over by then
            if not needed():
                return
            others = [server for server in cluster.servers if server is not cluster.preferred]
            server = others[turn % len(others)]
            if await _watch(cluster, server, pool, probe, needed):
                pause = 1.0
            else:
                pause, turn = min(2 * pause, _REFRESH), turn + 1
            pool.close()
    finally:
        pool.close()


async def _watch(
    cluster: Cluster, server: Server, pool: Pool, probe: bytes, needed: Callable[[], bool]
) -> bool:
    """Keeps a connection to a server for as long as that is useful. Returns False if it does not answer."""
    while connection := await _probe(server, pool, probe):
        for _ in range(int(_REFRESH)):
            await asyncio.wait([connection.closed], timeout=1)
            if server is cluster.preferred:
                return True
            if connection.closed.done():
                # The member answers as soon as it knows the new leader.
                if needed() and await _probe(server, server.shared, probe):
                    cluster.prefer(server)
                return True
        if not needed():
            return True
    return False


async def _probe(server: Server, pool: Pool, body: bytes) -> Connection | None:
    ended = asyncio.get_running_loop().create_future()
    exchange = Exchange(lambda _: resolve(ended))
    server.send("/v1/batch", body, exchange, pool)
    try:
        await asyncio.wait([ended], timeout=_REFRESH)
    finally:
        exchange.abort()
    connection = exchange.connection
    return connection if exchange.status == 200 and connection and not connection.closed.done() else None
