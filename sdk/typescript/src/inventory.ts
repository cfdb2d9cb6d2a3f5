/** The fake's inventory of a named pool. It numbers the slots as a server does. */

import { isDeepStrictEqual } from "node:util";
import { check, MOST_POOL_SLOTS } from "./request.js";
import { checkAttribute, type Slot } from "./slots.js";

/** Attributes by name. */
export type Devices = ReadonlyMap<string, Slot["attributes"]>;

function isRecord(value: unknown): boolean {
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** Checks and copies an inventory. */
export function devicesOf(given: Readonly<Record<string, Slot["attributes"]>>): Devices {
  const entries = isRecord(given) ? Object.entries(given) : [];
  check(entries.length >= 1 && entries.length <= MOST_POOL_SLOTS, `an inventory must be an object with 1 to ${MOST_POOL_SLOTS} names`);
  for (const [name, attributes] of entries) {
    checkAttribute("name", name);
    check(/\D/.test(name), `the name "${name}" is empty or a number; add a letter`);
    check(isRecord(attributes) && !("name" in attributes), `the attributes of "${name}" must be an object without the key "name"`);
    for (const [key, value] of Object.entries(attributes)) checkAttribute(key, value);
  }
  return new Map(entries.map(([name, attributes]) => [name, { ...attributes }]));
}

export class Inventory {
  /** In the order of their numbers. */
  slots: Slot[] = [];
  /** One more than the highest number that has ever been in use. */
  size = 0;

  /** Returns the slots that `apply` would change or remove. */
  alteredBy(devices: Devices): Slot[] {
    return this.slots.filter(({ name, attributes }) => !isDeepStrictEqual(devices.get(name), attributes));
  }

  /** Returns the numbers of the removed slots. */
  apply(devices: Devices): number[] {
    const staying = this.slots.filter(({ name }) => devices.has(name));
    const removed = this.slots.filter(({ name }) => !devices.has(name));
    const unusedFirst = Array.from({ length: MOST_POOL_SLOTS }, (_, index) => (this.size + index) % MOST_POOL_SLOTS);
    const numbers = unusedFirst.filter((number) => !staying.some((slot) => slot.number === number));
    this.slots = [...devices].map(([name, attributes]) => {
      const before = staying.find((slot) => slot.name === name);
      if (before && isDeepStrictEqual(before.attributes, attributes)) return before;
      return { number: before?.number ?? numbers.shift()!, name, attributes, dirty: true };
    });
    this.slots.sort((a, b) => a.number - b.number);
    this.size = Math.max(this.size, this.slots.at(-1)!.number + 1);
    return removed.map(({ number }) => number);
  }

  /** Returns copies, so that a holder cannot change the inventory. */
  describe(numbers: readonly number[]): Slot[] {
    return this.slots.filter(({ number }) => numbers.includes(number)).map((slot) => ({ ...slot, attributes: { ...slot.attributes } }));
  }

  mark(numbers: readonly number[], { dirty }: { dirty: boolean }): void {
    this.slots = this.slots.map((slot) => (numbers.includes(slot.number) ? { ...slot, dirty } : slot));
  }
}
