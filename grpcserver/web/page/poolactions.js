// What dlm pools can do.

import { Failure, getLock, post } from "./api.js";
import { affected, field, named, nameField, reasonField } from "./confirm.js";
import { el } from "./dom.js";
import { count, slotList } from "./format.js";
import { wishOf } from "./holds.js";
import { plain } from "./links.js";
import { covers } from "./permissions.js";
import { textsOf } from "./reasons.js";
import { addReason, reasonChoices, rejections, removeReasons } from "./service.js";
import { muted, notice } from "./widgets.js";

const mostSlots = 1000;

/** @type {(label: string, name: string, value: number | undefined, max: number) => Content} */
const numberField = (label, name, value, max) =>
  field(label, name, { type: "number", min: "0", max: String(max), value: String(value ?? ""), required: true });

/** @param {LockState} lock */
const disabledSlots = (lock) => lock.pool?.disabled.map(({ slot }) => slot) ?? [];

/** @type {(size: number, disabled: number[]) => number[]} */
const inService = (size, disabled) =>
  Array.from({ length: Math.min(size, mostSlots) }, (_, slot) => slot).filter((slot) => !disabled.includes(slot));

/** @param {Waiter} waiter */
const waiterLine = (waiter) => [named(waiter), muted(` ${wishOf(waiter)}`)];

/**
 * Predicts whether these slots could never serve a waiter. Any change but enabling then rejects it.
 * @type {(waiter: Waiter, slots: number[]) => boolean}
 */
function unservable({ mode, weight, slots_below = mostSlots }, slots) {
  if (mode === "exclusive") return false;
  if (!weight) return true;
  return slots.length > 0 && weight > slots.filter((slot) => slot < slots_below).length;
}

/**
 * Says who is affected if the pool gets this size and these disabled slots.
 * @type {(lock: LockState, change: {size?: number, disabled?: number[], enabling?: boolean}) => Content}
 */
function effectOf(lock, { size = lock.pool?.size ?? 0, disabled = disabledSlots(lock), enabling = false }) {
  const before = inService(lock.pool?.size ?? lock.permits ?? 0, disabledSlots(lock));
  const after = inService(size, disabled);
  /** @type {(from: number[], to: number[]) => Content[]} */
  const holdersOnlyIn = (from, to) =>
    lock.holders
      .filter((hold) => hold.slots?.some((slot) => from.includes(slot) && !to.includes(slot)))
      .map((hold) => [named(hold), muted(` ${slotList(hold.slots ?? [])}`)]);
  const unserved = lock.waiters.filter((waiter) => unservable(waiter, after));
  const staying = lock.waiters.filter((waiter) => !unserved.includes(waiter));
  const fate = enabling
    ? "These waiters need more slots. They keep their places, unless an upgrade is unfinished"
    : "These waiters are rejected, because the pool could not serve them";
  const first = lock.waiters.indexOf(unserved[0]);
  const behind = enabling && first >= 0 ? staying.filter((waiter) => lock.waiters.indexOf(waiter) > first) : [];
  const moving = staying.filter((waiter) => !behind.includes(waiter));
  const outlook = after.length > before.length ? "may get a slot sooner" : "may wait longer";
  const groups = [
    affected("These holders keep their slots until they release them", holdersOnlyIn(before, after)),
    affected("The slots of these holders stop draining", holdersOnlyIn(after, before)),
    affected(fate, unserved.map(waiterLine)),
    affected("These waiters stay behind them", behind.map(waiterLine)),
    after.length !== before.length &&
      affected(`These waiters ${outlook}`, moving.map(waiterLine), Boolean(lock.unlisted_waiters)),
  ];
  return [
    el("p", {}, after.length > 0 ? `${count(after.length, "slot")} will be in service.` : "The pool will be paused."),
    groups.some(Boolean) ? groups : el("p", {}, "No holder or waiter is affected."),
  ];
}

/** @type {(lock: LockState, verb: string, body: import("./api.js").Fields, done: string) => Promise<string>} */
async function change(lock, verb, body, done) {
  const { rejected_waiters: rejected = 0 } = await post(`pools/${verb}`, lock.lock, body);
  return `${done} ${rejections(rejected)}`;
}

/**
 * Asks for the name first, because a lock of that name may have holders and waiters.
 * @type {(permitted: string[]) => Action}
 */
export const definePool = (permitted) => ({
  title: "Define a pool",
  verb: "Continue",
  fields: field("Name", "pool", { required: true, spellcheck: "false", autocapitalize: "off" }),
  effect: () => el("p", {}, "A pool is a lock with numbered slots, which you can resize while it is in use."),
  async run({ pool }) {
    if (!covers(permitted, pool)) throw new Failure(`You may define only these pools: ${permitted.join(", ")}`, 403);
    return setSize(await getLock(pool));
  },
});

/** @type {(lock: LockState) => Action} */
export const setSize = (lock) => ({
  title: [lock.pool ? "Resize " : "Define the pool ", plain(lock.lock), "?"],
  verb: lock.pool ? "Resize" : "Define",
  fields: [
    numberField("Number of slots (0 pauses the pool)", "size", lock.pool?.size ?? lock.permits, mostSlots),
    nameField(),
  ],
  effect: ({ size }) => size && effectOf(lock, { size: Number(size) }),
  run: ({ size, by }) =>
    change(lock, "set", { size: Number(size), by }, `The pool has ${count(Number(size), "slot")}.`),
});

/** @type {(lock: LockState, number: number) => import("./service.js").Target} */
const targetOf = ({ pool }, number) => ({
  number,
  name: `Slot ${number}`,
  disabled: pool?.disabled.find(({ slot }) => slot === number),
});

/** @type {(lock: LockState, slot: number) => string} */
const beyondSize = ({ pool }, slot) =>
  pool && slot >= pool.size
    ? `Slot ${slot} is beyond the pool's size of ${pool.size}, so this matters only if the pool grows.`
    : "";

/** @type {(lock: LockState, slot: number) => Content} */
function effectOfDisabling(lock, slot) {
  const reasons = textsOf(targetOf(lock, slot).disabled).map((why) => plain(why || "No reason given"));
  return [
    beyondSize(lock, slot) && notice("amber", beyondSize(lock, slot)),
    affected("It is already disabled, and keeps these reasons", reasons),
    effectOf(lock, { disabled: [...disabledSlots(lock), slot] }),
  ];
}

/** @type {(lock: LockState, chosen?: number) => Action} */
export const disableSlot = (lock, chosen) => ({
  title: ["Disable a slot of ", plain(lock.lock), "?"],
  verb: "Disable",
  dangerous: true,
  fields: [reasonField("Reason"), numberField("Slot", "slot", chosen, mostSlots - 1), nameField()],
  effect: ({ slot }) => slot && effectOfDisabling(lock, Number(slot)),
  run(values) {
    const slot = Number(values.slot);
    return addReason(lock, [targetOf(lock, slot)], values, beyondSize(lock, slot));
  },
});

/** @type {(lock: LockState, slot: number) => Action} */
export function enableSlot(lock, slot) {
  const { choices, onlyReason, removals, freed } = reasonChoices([targetOf(lock, slot)]);
  const disabled = disabledSlots(lock).filter((other) => other !== slot);
  return {
    title: [`Enable slot ${slot} of `, plain(lock.lock), "?"],
    verb: "Enable",
    choices,
    fields: nameField(),
    effect: (values) => [
      onlyReason(),
      freed(values).length > 0 ? effectOf(lock, { disabled, enabling: true }) : el("p", {}, "It stays disabled."),
    ],
    run: (values) => removeReasons(lock, removals(values), values.by),
  };
}

/** @type {(lock: LockState) => Action} */
export const removePool = (lock) => ({
  title: ["Remove the pool ", plain(lock.lock), "?"],
  verb: "Remove",
  dangerous: true,
  fields: nameField(),
  effect: () => [
    el("p", {}, "Nobody holds or awaits it. Jobs that ask for this pool will fail until it is defined again."),
    lock.pool?.named && el("p", {}, "Its inventory is deleted, with the marks of its slots."),
  ],
  run: ({ by }) => change(lock, "remove", { by }, "The pool is removed."),
});
