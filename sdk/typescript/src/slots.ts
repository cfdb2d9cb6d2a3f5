/** Named slots: their descriptions, and the selectors that choose them. */

import { InvalidArgumentError } from "./errors.js";

/** A slot of a named pool. */
export interface Slot {
  readonly number: number;
  readonly name: string;
  readonly attributes: Readonly<Record<string, string>>;
  /** True unless its previous holder called `markClean`. */
  readonly dirty: boolean;
}

export interface Term {
  readonly key: string;
  readonly value: string;
  readonly negated: boolean;
}

const MOST_TERMS = 8;
const MOST_SELECTOR_BYTES = 1024;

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
  const [, key = "", operator, value = ""] = /^(.*?)(!?=)(.*)$/s.exec(text) ?? [];
  if (!operator) throw new InvalidArgumentError(`the selector's term "${text}" is neither KEY=VALUE nor KEY!=VALUE`);
  checkAttribute(key, value);
  return { key, value, negated: operator === "!=" };
}

export function matches(slot: Slot, { key, value, negated }: Term): boolean {
  const attribute = Object.hasOwn(slot.attributes, key) ? slot.attributes[key] : "";
  const found = key === "name" ? slot.name : attribute;
  return (found === value) !== negated;
}
