// The states of a pool's slots.

import { el } from "./dom.js";

export const slotStates = /** @type {const} */ (["held", "free", "draining", "disabled"]);

/** @typedef {{number: number, state: (typeof slotStates)[number], disabled?: DisabledSlot}} Slot */

/**
 * Lists the slots below the size, and those beyond it that are held or disabled.
 * @type {(pool: Pool) => Slot[]}
 */
export function slotsOf(pool) {
  const held = new Set(pool.held);
  const records = new Map(pool.disabled.map((record) => [record.slot, record]));
  const numbers = new Set([...Array(pool.size).keys(), ...held, ...records.keys()]);
  for (const number of pool.vacant ?? []) numbers.delete(number);
  return [...numbers]
    .sort((a, b) => a - b)
    .map((number) => {
      const disabled = records.get(number);
      const inService = number < pool.size && !disabled;
      if (inService) return { number, state: held.has(number) || pool.exclusive ? "held" : "free" };
      return { number, state: held.has(number) ? "draining" : "disabled", disabled };
    });
}

/** @param {Pool} pool */
export const sizeOf = (pool) => pool.size - (pool.vacant?.length ?? 0);

/** @param {Pool} pool */
export function tallyOf(pool) {
  const slots = slotsOf(pool);
  return slotStates.map((state) => ({ state, n: slots.filter((slot) => slot.state === state).length }));
}

/** @param {Pool} pool */
export const freeSlots = (pool) => (pool.exclusive ? 0 : pool.in_service - pool.taken + pool.draining);

/** @param {Pool} pool */
export function usageOf(pool) {
  if (pool.exclusive) return "held exclusively";
  const parts = tallyOf(pool)
    .filter(({ n }) => n > 0)
    .map(({ state, n }) => `${n} ${state}`);
  if (pool.in_service === 0) parts.unshift("paused");
  if (pool.blocked) parts.unshift("blocked");
  return parts.join(", ");
}

/**
 * Draws a segment for each slot, or for each state if the pool is large.
 * @param {Pool} pool
 */
export function slotMeter(pool) {
  const slots = slotsOf(pool);
  const segments = slots.length > 32 ? tallyOf(pool) : slots.map(({ state }) => ({ state, n: 1 }));
  return el(
    "span.meter",
    { "aria-hidden": "true" },
    segments.map(({ state, n }) => n > 0 && el(`span.swatch.${state}`, { style: `flex: ${n}` })),
  );
}
