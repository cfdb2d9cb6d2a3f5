/** Named slots: their descriptions, and the selectors that choose them. */

import { InvalidArgumentError } from "./errors.js";

/** A slot of a named pool. */
export interface Slot {
  readonly number: number;
  readonly name: string;
  readonly attributes: Readonly<Record<string, string>>;
  /** True unless its previous holder called `markClean`. Enabling it, or changing its attributes, makes it dirty again. */
  readonly dirty: boolean;
}

/** The slot that work in a pool's fleet gets. In a pool without names, it has an empty name and no attributes. */
export type PartitionSlot = Omit<Slot, "dirty">;

export interface Term {
  readonly key: string;
  readonly operator: "=" | "!=" | ">=" | "<";
  readonly value: string;
}

const MOST_TERMS = 8;
const MOST_SELECTOR_BYTES = 1024;
const DOTTED_NUMBER = /^\d+(\.\d+)*$/;

export function checkAttribute(key: string, value: unknown): void {
  if (!/^[a-z][a-z0-9_]*$/.test(key)) throw new InvalidArgumentError(`the key "${key}" must begin with a-z, and have only a-z, 0-9 and _`);
  if (key === "dirty" || key === "number") throw new InvalidArgumentError(`the key "${key}" is reserved`);
  if (typeof value !== "string" || /[,\p{Control}\p{Surrogate}]/u.test(value)) {
    throw new InvalidArgumentError(`"${key}" must be a string without commas or control characters, not "${String(value)}"`);
  }
}

export function parseSelector(selector: unknown): Term[] {
  if (!selector) throw new InvalidArgumentError("the selector is empty; to take any slot, pass pool instead");
  if (typeof selector !== "string") throw new InvalidArgumentError('select must be a string such as "os=android"');
  const terms = selector.split(",").map(parseTerm);
  if (terms.length > MOST_TERMS || Buffer.byteLength(selector) > MOST_SELECTOR_BYTES) {
    throw new InvalidArgumentError(`a selector has at most ${MOST_TERMS} terms and ${MOST_SELECTOR_BYTES} bytes`);
  }
  return terms;
}

function parseTerm(text: string): Term {
  // The operator directly follows the key, so the value of "note=a<b" is "a<b".
  const [, key = "", operator, value = ""] = /^([^=!<>]*)(=|!=|>=|<)(.*)$/s.exec(text) ?? [];
  if (!operator) throw new InvalidArgumentError(`the selector's term "${text}" is neither KEY=VALUE nor KEY!=VALUE, KEY>=NUMBER or KEY<NUMBER`);
  checkAttribute(key, value);
  const term = { key, operator: operator as Term["operator"], value };
  if (operator === "<" && value.startsWith("=")) {
    throw new InvalidArgumentError(`the selector's term "${text}" has <=, but the only comparisons are >= and <`);
  }
  if (isComparison(term) && !DOTTED_NUMBER.test(value)) {
    throw new InvalidArgumentError(`the bound in "${text}" must be numbers separated by dots, such as 13 or 17.5`);
  }
  return term;
}

function isComparison({ operator }: Term): boolean {
  return operator === ">=" || operator === "<";
}

export function matches(slot: Slot, term: Term): boolean {
  const { key, operator, value } = term;
  const attribute = Object.hasOwn(slot.attributes, key) ? slot.attributes[key]! : "";
  const found = key === "name" ? slot.name : attribute;
  if (!isComparison(term)) return (found === value) === (operator === "=");
  return DOTTED_NUMBER.test(found) && isBelow(found, value) === (operator === "<");
}

/** Compares dotted numbers part by part. A missing part counts as 0. */
function isBelow(number: string, bound: string): boolean {
  const own = number.split(".").map(BigInt);
  for (const [index, other] of bound.split(".").map(BigInt).entries()) {
    const part = own[index] ?? 0n;
    if (part !== other) return part < other;
  }
  return false;
}
