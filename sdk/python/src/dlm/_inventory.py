"""The fake's inventory of a named pool. It numbers the slots as a server does."""

import dataclasses
from collections.abc import Iterable, Mapping

from ._errors import InvalidArgument
from ._request import MOST_POOL_SLOTS
from ._slots import Slot, check_attribute

Devices = Mapping[str, Mapping[str, str]]  # attributes by name


def check_devices(devices: Devices) -> None:
    if not isinstance(devices, Mapping) or not 1 <= len(devices) <= MOST_POOL_SLOTS:
        raise InvalidArgument(f"an inventory must map 1 to {MOST_POOL_SLOTS} names to their attributes")
    for name, attributes in devices.items():
        check_attribute("name", name)
        if not name.strip("0123456789"):
            raise InvalidArgument(f"the name {name!r} is empty or a number; add a letter")
        if not isinstance(attributes, Mapping) or "name" in attributes:
            raise InvalidArgument(f"the attributes of {name!r} must be a mapping without the key 'name'")
        for key, value in attributes.items():
            check_attribute(key, value)


class Inventory:
    def __init__(self) -> None:
        self.slots: dict[int, Slot] = {}
        self.size = 0  # one more than the highest number that has ever been in use

    def altered_by(self, devices: Devices) -> list[Slot]:
        """Returns the slots that `apply` would change or remove."""
        return [slot for slot in self.slots.values() if devices.get(slot.name) != slot.attributes]

    def apply(self, devices: Devices) -> set[int]:
        """Returns the numbers of the removed slots."""
        staying = {slot.name: slot for slot in self.slots.values() if slot.name in devices}
        taken = {slot.number for slot in staying.values()}
        removed = self.slots.keys() - taken
        unused_first = (*range(self.size, MOST_POOL_SLOTS), *range(self.size))
        numbers = (number for number in unused_first if number not in taken)
        self.slots = {}
        for name, attributes in devices.items():
            slot = staying.get(name) or Slot(next(numbers), name, {}, dirty=True)
            dirty = slot.dirty or slot.attributes != attributes
            self.slots[slot.number] = Slot(slot.number, name, dict(attributes), dirty)
        self.size = max(self.size, max(self.slots) + 1)
        return removed

    def describe(self, numbers: Iterable[int]) -> tuple[Slot, ...]:
        """Returns copies, so that a holder cannot change the inventory."""
        slots = (self.slots[number] for number in numbers)
        return tuple(dataclasses.replace(slot, attributes=dict(slot.attributes)) for slot in slots)

    def mark(self, numbers: Iterable[int], dirty: bool) -> None:
        for number in numbers:
            self.slots[number] = dataclasses.replace(self.slots[number], dirty=dirty)
