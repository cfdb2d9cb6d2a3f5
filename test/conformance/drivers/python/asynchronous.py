"""The conformance driver for dlm.aio.Client."""

import asyncio
import contextlib
import os
import threading

import common

import dlm

objects = {}
releases = {}  # for the holds that are not ended by a call of __aexit__
tasks = {}
statuses = {}  # of the workers
blocks = {}  # the tasks of stubborn acquires


async def in_child(lock):
    held = lock.held()
    with contextlib.suppress(dlm.LockLost):
        await lock.__aexit__(None, None, None)
    async with lock.client as client, client.lock(lock.name + "/child"):
        pass
    return held


def fork(command):
    """Runs outside any task. A child cannot exit through its parent's task: asyncio raises an error there."""
    if pid := os.fork():
        try:
            common.reply(command, common.wait_for_child(pid))
        except RuntimeError as e:
            common.reply(command, common.describe_error(e))
        return
    try:
        common.leave_child(asyncio.run(in_child(objects[command["hold"]])))
    except (Exception, asyncio.CancelledError) as e:  # or it would go on with the parent's loop
        raise SystemExit(repr(e)) from e


async def acquire_again(lock, command):
    """Begins a block that another task will end."""
    if command.get("manual"):
        await lock.acquire()
        releases[command["id"]] = lock.release
        return None
    stack = contextlib.AsyncExitStack()
    objects[command["id"]] = await stack.enter_async_context(lock)
    releases[command["id"]] = stack.aclose
    return {"token": str(lock.token)}


async def acquire_stubbornly(lock: dlm.aio.Lock, command: dict) -> None:
    async def work() -> None:
        async with lock:
            entered.set_result(None)
            await over.wait()

    async def release() -> None:
        over.set()
        await block

    entered, over = loop.create_future(), asyncio.Event()
    block = blocks[command["id"]] = asyncio.create_task(work())
    releases[command["id"]] = release
    done, _ = await asyncio.wait([entered, block], return_when=asyncio.FIRST_COMPLETED)
    done.pop().result()


async def acquire_by_deputy(lock: dlm.aio.Lock) -> None:
    if await lock.acquire(blocking=False):
        raise RuntimeError("the lock was free")
    deputy = threading.Thread(target=lambda: asyncio.run(lock.acquire()))
    deputy.start()
    await asyncio.to_thread(deputy.join)
    with contextlib.suppress(RuntimeError):
        await lock.release()


async def acquire_in_style(client: dlm.aio.Client, command: dict) -> dict:
    lock = objects[command["id"]] = common.new_lock(client, command)
    await (acquire_by_deputy(lock) if command["style"] == "deputy" else acquire_stubbornly(lock, command))
    return {"token": str(lock._users.latest.token)}  # the lock object may refuse this task


async def finish(lock: dlm.aio.Lock, command: dict) -> dict:
    appends = (lock.append(command["file"], text) for text in command["texts"])
    begun = asyncio.gather(*appends, return_exceptions=True)
    await lock.__aexit__(None, None, None)
    results = await begun
    reasons = [result.reason for result in results if isinstance(result, dlm.Error)]
    return {"value": reasons[0]} if reasons else {"offsets": results}


async def divide(client, command):
    async def stop():
        await asyncio.sleep(command.get("wait", 0))
        while common.work_is(command, "hangs"):  # noqa: ASYNC110 (the runner removes a file)
            await asyncio.sleep(0.02)

    async def work(partition, hold):
        common.begin_work(command, partition, hold)
        with contextlib.suppress(asyncio.CancelledError):
            await hold.lost.wait()
        stopping = asyncio.create_task(stop())
        while not stopping.done():
            with contextlib.suppress(asyncio.CancelledError):  # it ignores the abort
                await asyncio.shield(stopping)
        common.log_work(command, "end", partition, hold)

    await common.divide(client, command, work)


async def do(command):
    client, lock = objects.get(command.get("client")), objects.get(command.get("hold"))
    match command["op"]:
        case "ping":
            pass
        case "capabilities":
            return {"capabilities": common.CAPABILITIES}
        case "connect":
            objects[command["id"]] = common.new_client(dlm.aio.Client, command)
        case "close":
            await client.close()
        case "acquire" if lock:
            return await acquire_again(lock, command)
        case "acquire" if "style" in command:
            return await acquire_in_style(client, command)
        case "running":
            return {"held": not blocks[command["hold"]].done()}
        case "acquire":
            lock = objects[command["id"]] = common.new_lock(client, command)
            lock.client = client
            await (lock.acquire() if command.get("manual") else lock.__aenter__())
            return common.describe_grant(lock, command)
        case "cancel":
            tasks[command["hold"]].cancel()
        case "held":
            return {"held": lock.held()}
        case "slots":
            return {"slots": lock.slots}
        case "named_slots":
            return {"named_slots": [vars(slot) for slot in lock.named_slots]}
        case "mark_clean":
            lock.mark_clean()
        case "mark_disabled":
            lock.mark_disabled(command.get("text", ""))
        case "lost":
            await lock.lost.wait()
        case "append":
            return {"offset": await lock.append(command["file"], command["text"])}
        case "appends":
            return {
                "offsets": await asyncio.gather(*(lock.append(command["file"], t) for t in command["texts"]))
            }
        case "delete":
            await lock.delete(command["file"])
        case "extend":
            await lock.extend(command.get("hold_limit"))
        case "read" if client:
            return {"value": b"".join([piece async for piece in client.read(command["file"])]).decode()}
        case "list":
            return {"files": [file.name async for file in client.files(command.get("text", ""))]}
        case "lookup" if client:
            return common.describe_lock(await client.lookup(command["lock"]))
        case "check":
            return {"held": await client.check(command["lock"], int(command.get("token", 0)))}
        case "release" if command["hold"] in releases:
            await releases[command["hold"]]()
        case "release":
            await lock.__aexit__(None, None, None)
        case "finish":
            return await finish(lock, command)
        case "observe":
            objects[command["id"]] = client.observe(command["lock"], within=common.OBSERVE_WITHIN)
        case "next":
            return common.describe_leader(await anext(objects[command["observer"]]))
        case "divide":
            objects[command["id"]] = asyncio.create_task(divide(client, command))
            statuses[command["id"]] = lambda: client.worker_status(command["lock"])
        case "status":
            return {"value": statuses[command["hold"]]().state}
        case "leave":
            lock.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await lock
        case "divided":
            await lock
        case "block":
            return common.block(command, lock)
        case "share":
            async with lock:
                return {"token": str(lock.token)}
        case "intrude":
            try:
                await lock.acquire(timeout=0.1)
            finally:
                await lock.release()
        case _:
            return common.do(command)


async def run(command):
    try:
        fields = await do(command)
    except (Exception, asyncio.CancelledError) as e:
        fields = common.describe_error(e)
    common.reply(command, fields)
    if "then" in command:
        await run(command["then"])


def start(command):
    if command["op"] == "fork":
        fork(command)
    else:
        tasks[command["id"]] = loop.create_task(run(command))


loop = asyncio.new_event_loop()
common.read_commands(lambda command: loop.call_soon_threadsafe(start, command))
loop.run_forever()
