"""Runs the work of a worker in threads or in tasks, until the worker is done."""

import asyncio
import functools
import threading
from collections.abc import Awaitable, Callable

from . import _clock
from ._worker import Run, Worker

_STOP_POLL = 0.05  # a thread cannot wait for an Event and for the worker at once


def work_in_threads(worker: Worker, work: Callable[[Run], None], stop: threading.Event | None) -> None:
    """After an exception such as KeyboardInterrupt, it waits for the work. A second one ends that wait."""
    try:
        worker.start()
        while not worker.done.done and not (stop and stop.is_set()):
            news = worker.listen()
            for run in worker.news():
                if not run.hold.told_to_stop:
                    name = f"dlm {worker.name} {run.partition}"
                    threading.Thread(target=_in_thread, args=(run, work), name=name, daemon=True).start()
            if not worker.done.done:
                news.wait(_STOP_POLL if stop else _clock.TICK)
    finally:
        worker.leave()
        worker.listen()  # raises in a forked child, which would wait forever
        worker.done.wait()
    worker.done.result()


def _in_thread(run: Run, work: Callable[[Run], None]) -> None:
    if not run.claim():  # only here, because a signal can interrupt the thread that starts this one
        return
    try:
        if run.is_wanted():
            work(run)
    except BaseException as e:
        run.report(e)
    finally:
        run.end()


async def work_in_tasks(worker: Worker, work: Callable[[Run], Awaitable[object]]) -> None:
    """Like a task group, it raises a cancellation only after its tasks have ended."""
    tasks: dict[Run, asyncio.Task[None]] = {}
    cancellation: asyncio.CancelledError | None = None
    # Only code that cancels all tasks can cancel this one, as `asyncio.run` does at its end. A second
    # cancellation would then interrupt the cleanup of the work.
    witness = asyncio.ensure_future(asyncio.Event().wait())

    async def call(run: Run) -> None:
        if run.is_wanted():
            await work(run)

    def ended(run: Run, task: asyncio.Task[None]) -> None:
        del tasks[run]
        try:
            task.result()
        except (Exception, asyncio.CancelledError) as e:
            run.report(e)
        except BaseException:  # the event loop has raised it already
            pass
        finally:
            run.end()

    try:
        worker.start()
        while True:
            news = worker.listen()
            for run in worker.news():
                if run.claim():
                    tasks[run] = asyncio.create_task(call(run), name=f"dlm {worker.name} {run.partition}")
                    tasks[run].add_done_callback(functools.partial(ended, run))
                elif run in tasks and not witness.done():
                    tasks[run].cancel()
            if worker.done.done:
                break
            try:
                await news.wait_async()
            except asyncio.CancelledError as e:
                cancellation = e
                worker.leave()
    finally:
        worker.leave()
        witness.cancel()
    if cancellation:
        raise cancellation
    worker.done.result()
