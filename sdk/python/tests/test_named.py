"""Named slots. Drawn programs must have the same results on the fake and on a server."""

import asyncio
import itertools
import unittest
from typing import Any
from unittest import mock

import test_pools
from test_pools import outcome_of

import dlm
from dlm import _placer

setUpModule = test_pools.setUpModule

PHONES = {"pixel": {"os": "android"}, "iphone": {"os": "ios"}}
VERSIONS = {"a": "2", "b": "2.10", "c": "1.9"}


class Operator(test_pools.Operator):
    def client(self) -> dlm.Client:
        return dlm.Client(test_pools.server.address)

    def apply_inventory(self, name: str, slots: dict[str, dict[str, str]]) -> int:
        inventory = [{"name": slot, "attributes": attributes} for slot, attributes in slots.items()]
        return self._change(name, "apply", inventory=inventory, prune=True)


class Program(test_pools.Program):
    async def take(self) -> None:
        select = self.random.choice([None, None, "os=x", "os!=x", "name=a", "name!=b,os!=", "v>=2", "v<2.1"])
        if select is None:
            await super().take()
            return
        lock = self.client.pool(self.name, select=select, weight=self.random.choice([1, 1, 2]))
        self.takes.append(asyncio.ensure_future(lock.take()))

    async def release(self) -> object:
        if not (granted := [take for take in self.takes if isinstance(outcome_of(take), tuple)]):
            return None
        self.takes.remove(take := self.random.choice(granted))
        async with take.result() as hold:
            if hold.named_slots and self.random.random() < 0.6:
                hold.mark_clean()
            if hold.named_slots and self.random.random() < 0.2:
                hold.mark_disabled("\ud800\n")
            return hold.named_slots

    async def change(self) -> object:
        if self.random.random() < 0.6:
            return await super().change()
        names = self.random.sample("abcd", self.random.choice([3, 4, 4]))
        slots = {name: {"os": self.random.choice("xy") if name == "d" else "x"} for name in names}
        for name in slots.keys() & VERSIONS.keys():
            slots[name]["v"] = VERSIONS[name]
        try:
            return self.world.apply_inventory(self.name, slots)
        except dlm.Error as e:
            return e.reason


class NamedSlots(unittest.TestCase):
    maxDiff = None

    @mock.patch.object(_placer, "_MOST_EXCLUSIVE_WAITERS", 256)  # no lookup shows a waiter in the process
    def test_fake_agrees_with_the_server(self) -> None:
        seen = ""
        for seed in range(test_pools.SEEDS):
            worlds = dlm.testing.Fake(), Operator()
            with worlds[1].client() as client, client.lock("probe") as probe:
                worlds[0]._table.tokens = itertools.count(probe.token + 1)  # they choose the slots
            fake, real = (asyncio.run(Program(world, seed).play()) for world in worlds)
            for step, want in enumerate(real):
                self.assertEqual(fake[step], want, f"seed {seed}, step {step}")
            seen += repr(real)
        for outcome in "dirty=False", "dirty=True", "other_permits", "in_use", "waiting":
            self.assertIn(outcome, seen)

    @mock.patch.object(_placer, "_MOST_SHARED_WAITERS", 1)
    def test_nobody_waits_in_the_process_behind_another_selector(self) -> None:
        async def play() -> None:
            async with Operator().aio_client("me") as client:
                ios = client.pool("crowded", select="os=ios")
                async with await ios.take():
                    waiters = [asyncio.ensure_future(ios.take()) for _ in range(3)]
                    await asyncio.sleep(0)
                    for select in "os=android", None:
                        async with client.pool("crowded", select=select, wait=60) as other:
                            self.assertEqual(other.named_slots[0].name, "pixel")
                for waiter in waiters:
                    await (await waiter).release()

        Operator().apply_inventory("crowded", PHONES)
        asyncio.run(play())

    def test_exclusive_try_passes_own_waiters_for_disabled_slots(self) -> None:
        async def play(world: dlm.testing.Fake | Operator, name: str, count: int) -> None:
            world.apply_inventory(name, PHONES)
            world.disable_slot(name, 0)
            async with world.aio_client("me") as client:
                kinds = client.semaphore(name, 2, weight=2), client.pool(name, weight=2)
                waiters = [asyncio.ensure_future(kinds[i % 2].take()) for i in range(count)]
                queued = 0
                while queued < count:
                    await asyncio.sleep(0.001)
                    queued = len((await client.lookup(name)).waiters)
                await (await client.lock(name + "/other").take()).release()  # it has heard of them by now
                hold = await client.lock(name, wait=0).take()
                self.assertIsNotNone(hold, f"behind {count} waiters")
                self.assertIsNone(await client.lock(name, wait=0).take())
                await hold.release()
                world.enable_slot(name, 0)
                for waiter in asyncio.as_completed(waiters):
                    await (await waiter).release()

        for world in dlm.testing.Fake(), Operator():
            for count in 2, 2 * _placer._MOST_EXCLUSIVE_WAITERS:
                asyncio.run(play(world, f"blocked/{count}", count))

    def test_close_releases_only_a_marked_hold(self) -> None:
        for world in dlm.testing.Fake(), Operator():
            world.apply_inventory("closed", PHONES)
            with world.client() as client:
                unmarked, marked = client.pool("closed", ttl=600), client.pool("closed", ttl=600)
                unmarked.acquire()
                marked.acquire()
                marked.mark_clean()
            with world.client() as client, client.pool("closed", wait=60) as hold:
                self.assertEqual((hold.slots, hold.named_slots[0].dirty), (marked.slots, False))
            self.assertRaises(dlm.LockLost, marked.release)
            self.assertRaises(dlm.LockLost, unmarked.release)

    def test_lost_hold_leaves_its_slot_dirty(self) -> None:
        fake = dlm.testing.Fake()
        fake.apply_inventory("phones", PHONES)
        phones = fake.client().pool("phones", select="os=ios")
        with self.assertRaises(dlm.LockLost), phones:
            phones.mark_clean()
            fake.lose("phones")
            self.assertRaises(dlm.LockLost, phones.mark_disabled)
        with phones:
            self.assertTrue(phones.named_slots[0].dirty)

    def test_fake_spreads_only_named_slots(self) -> None:
        fake = dlm.testing.Fake()
        fake.apply_inventory("named", {name: {} for name in "abcde"})
        fake.set_pool("plain", 5)
        for name, want in ("named", [(3, 4), (1, 2), (0, 4), (2, 3), (0, 1)]), ("plain", [(0, 1)] * 5):
            for slots in want:
                with fake.client().pool(name, weight=2) as hold:
                    self.assertEqual(hold.slots, slots)

    def test_bad_input(self) -> None:
        fake = dlm.testing.Fake()
        inventories: list[Any] = [{}, ["a"], {"7": {}}, {"a": None}, {"a": {"name": "b"}}, {"a": {"n": 1}}]
        for slots in inventories:
            self.assertRaises(dlm.InvalidArgument, fake.apply_inventory, "phones", slots)
        for select in "", {"os": "ios"}, "os=" + "é" * 600, "os=\ud800":
            self.assertRaises(dlm.InvalidArgument, fake.client().pool, "phones", select=select)
