"""Draws programs whose threads and tasks share Lock objects, and checks what a rival client can get.

The steps of a program run one at a time, so a failure repeats. No outcome depends on how long a step takes.
"""

import asyncio
import contextlib
import inspect
import os
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis import strategies as st

import dlm

SEED = int(os.environ.get("SEED", "1"))
PROGRAMS = int(os.environ.get("PROGRAMS", "200"))
SHRINK = [] if os.environ.get("DLM_TEST_UNSHRUNK") else [Phase.shrink]
HOW = settings(
    max_examples=PROGRAMS,
    deadline=None,
    database=None,
    phases=[Phase.generate, *SHRINK],
    suppress_health_check=list(HealthCheck),
)
NAME = "gpus"
# scripts/regressions also runs this test with a released library, which may lack take().
TAKE = ["take"] if hasattr(dlm.Lock, "take") else []


@dataclass(frozen=True)
class Begin:
    """An actor asks for a permit, and begins a job if it gets one."""

    actor: int
    lock: int
    how: str
    reads_slots: bool
    hands_over: bool  # whether a worker ends the job
    cleanup: str  # what it does after a failure


@dataclass(frozen=True)
class Finish:
    job: int
    shielded: bool


begins = st.builds(
    Begin,
    actor=st.integers(0, 3),
    lock=st.sampled_from([0, 0, 0, 1]),
    how=st.sampled_from(["try", "timeout", "wait_for", "cancel", "cancel at once", "with", *TAKE]),
    reads_slots=st.booleans(),
    hands_over=st.booleans(),
    cleanup=st.sampled_from(["release", "release if held", "shielded release", "nothing"]),
)
finishes = st.builds(Finish, job=st.integers(0, 3), shielded=st.booleans())


async def outcome(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


class Thread:
    def __init__(self, stack: contextlib.AsyncExitStack) -> None:
        self._executor = stack.enter_context(ThreadPoolExecutor(1))

    async def run(self, step: Callable[[], Any]) -> Any:
        def complete() -> Any:
            try:
                step().send(None)  # with the blocking API, a step never suspends
            except StopIteration as end:
                return end.value
            raise AssertionError("the step has suspended")

        return self._executor.submit(complete).result()


class Task:
    def __init__(self, stack: contextlib.AsyncExitStack) -> None:
        self._steps: asyncio.Queue[Any] = asyncio.Queue()
        stack.callback(asyncio.create_task(self._serve()).cancel)

    async def _serve(self) -> None:
        while True:
            step, result = await self._steps.get()
            try:
                result.set_result(await step())
            except Exception as e:
                result.set_exception(e)

    async def run(self, step: Callable[[], Any]) -> Any:
        result = asyncio.get_running_loop().create_future()
        self._steps.put_nowait((step, result))
        return await result


@dataclass(eq=False)
class Job:
    begin: Begin
    release: Callable[[], Any]
    slots: tuple[int, ...]

    def is_loose(self) -> bool:
        return self.begin.how not in ("with", "take")


class Program:
    def __init__(self, stack: contextlib.AsyncExitStack, tasks: bool, permits: int) -> None:
        """Without permits, the lock is exclusive."""
        self.fake, self.tasks, self.permits = dlm.testing.Fake(), tasks, permits
        client = self.fake.aio_client() if tasks else self.fake.client()
        self.locks = [self._new_lock(client) for _ in range(2)]
        self.rival = self.fake.client("rival")
        *self.actors, self.worker = [(Task if tasks else Thread)(stack) for _ in range(5)]
        self.jobs: list[Job] = []
        self.owners: set[tuple[int, int]] = set()  # the actors that may still have a hold of an object

    def _new_lock(self, client: Any) -> Any:
        return client.semaphore(NAME, self.permits, wait=0) if self.permits else client.lock(NAME, wait=0)

    async def begin(self, step: Begin) -> None:
        own = [job for job in self.jobs if (job.begin.actor, job.begin.lock) == (step.actor, step.lock)]
        if any(not job.begin.hands_over for job in own) or (own and not self.permits):
            return  # it is busy
        if job := await self.actors[step.actor].run(lambda: self._ask(step)):
            self.jobs.append(job)
            if step.how != "take":
                self.owners.add((step.actor, step.lock))

    async def _ask(self, step: Begin) -> Job | None:
        lock = self.locks[step.lock]
        holder, release = await self._acquire(lock, step.how)
        if holder:
            return Job(step, release, holder.slots if step.reads_slots else ())
        if step.how != "take" and (step.actor, step.lock) not in self.owners:
            await self._clean_up(lock, step.cleanup)
        return None

    async def _acquire(self, lock: Any, how: str) -> tuple[Any, Any]:
        if how == "take":
            hold = await outcome(lock.take())
            return hold, hold and hold.release
        if how == "with":
            stack: Any = contextlib.AsyncExitStack() if self.tasks else contextlib.ExitStack()
            enter = stack.enter_async_context if self.tasks else stack.enter_context
            with contextlib.suppress(dlm.NotAcquired):
                return await outcome(enter(lock)), stack.aclose if self.tasks else stack.close
            return None, None
        if how in ("try", "timeout") or not self.tasks:
            granted = await outcome(lock.acquire(timeout=0 if how == "try" else 0.001))
        else:
            granted = await self._acquire_in_task(lock, how)
        return granted and lock, lock.release

    async def _acquire_in_task(self, lock: Any, how: str) -> bool:
        """Does what a `wait_for` around a task does, without its timer."""
        is_full = len(self.fake.holders(NAME)) >= (self.permits or 1)
        task = asyncio.ensure_future(lock.acquire(timeout=3600))
        if how != "cancel at once":
            await asyncio.sleep(0)
        if is_full or how != "wait_for":
            task.cancel()
        await asyncio.wait([task])
        return not task.cancelled() and task.result()

    async def _clean_up(self, lock: Any, how: str) -> None:
        if how == "nothing" or (how == "release if held" and not lock.held()):
            return
        with contextlib.suppress(RuntimeError):
            await self._call(lock.release, shielded=how == "shielded release")

    async def _call(self, release: Callable[[], Any], shielded: bool) -> None:
        await outcome(asyncio.shield(release()) if shielded and self.tasks else release())

    async def finish(self, step: Finish) -> None:
        if not self.jobs:
            return
        job = self.jobs.pop(step.job % len(self.jobs))
        actor = self.worker if job.begin.hands_over else self.actors[job.begin.actor]
        await actor.run(lambda: self._call(job.release, step.shielded))  # a correct release never raises
        if not any(other.begin.lock == job.begin.lock for other in self.jobs):
            self.owners = {owner for owner in self.owners if owner[1] != job.begin.lock}

    def check(self) -> None:
        with contextlib.ExitStack() as stack, contextlib.suppress(dlm.NotAcquired):
            slots, workers = [slot for job in self.jobs for slot in job.slots], len(self.jobs)
            while True:
                assert workers <= (self.permits or 1), "more workers than permits"
                assert len(set(slots)) == len(slots), "two jobs share a slot"
                slots += stack.enter_context(self._new_lock(self.rival)).slots
                workers += 1
        if not self.jobs:
            assert self.fake.holders(NAME) + self.fake.waiters(NAME) == [], "a permit stays taken"


async def play(tasks: bool, permits: int, steps: list[Begin | Finish]) -> None:
    async with contextlib.AsyncExitStack() as stack:
        program = Program(stack, tasks, permits)
        for step in [*steps, *[Finish(0, shielded=False)] * 3]:
            await (program.begin(step) if isinstance(step, Begin) else program.finish(step))
            program.check()


def drawn(test: Callable[..., None]) -> Callable[..., None]:
    steps = st.lists(st.one_of(begins, begins, finishes), min_size=6, max_size=20)
    return seed(SEED)(HOW(given(permits=st.integers(0, 3), steps=steps)(test)))


async def play_pool(tasks: bool, steps: list[tuple[str, int]]) -> None:
    """Holds wait in a pool, where they may be lost. A worker runs each job any number of times."""
    fake = dlm.testing.Fake()
    gpus: Any = (fake.aio_client() if tasks else fake.client()).semaphore(NAME, len(steps) + 1)
    holds = [await outcome(gpus.take())]
    errors: dict[Any, type[Exception]] = {}  # of the holds that have ended
    for step, number in steps:
        hold = holds[number % len(holds)]
        if step == "take":
            holds.append(await outcome(gpus.take()))
        elif step == "run":
            assert await error_at_entry(hold, tasks) is errors.get(hold)
            assert all(one.token != hold.token for one in fake.client().lookup(NAME).holders)
            errors[hold] = RuntimeError
        elif fake.holders(NAME):
            getattr(fake, step)(NAME)
            errors = dict.fromkeys(holds, dlm.LockLost) | errors


async def error_at_entry(hold: Any, tasks: bool) -> type[Exception] | None:
    async with contextlib.AsyncExitStack() as stack:
        try:
            await outcome((stack.enter_async_context if tasks else stack.enter_context)(hold))
        except Exception as e:
            return type(e)
    return None


pool_steps = st.tuples(st.sampled_from(["take", "run", "run", "lose", "revoke"]), st.integers(0, 5))


class Pools(unittest.TestCase):
    @seed(SEED)
    @settings(HOW, max_examples=1 + PROGRAMS // 4)
    @given(tasks=st.booleans(), steps=st.lists(pool_steps, min_size=4, max_size=12))
    def test_no_job_starts_on_an_ended_hold(self, tasks: bool, steps: list[tuple[str, int]]) -> None:
        asyncio.run(play_pool(tasks, steps))


class Programs(unittest.TestCase):
    @drawn
    def test_threads(self, permits: int, steps: list[Begin | Finish]) -> None:
        asyncio.run(play(False, permits, steps))

    @drawn
    def test_tasks(self, permits: int, steps: list[Begin | Finish]) -> None:
        asyncio.run(play(True, permits, steps))
