// Explains why a filter finds other slots than its user probably means, and suggests a selector.

import { parseSelector, parseTerm, valueOf } from "./selector.js";

/** @typedef {{hint: string, suggestions: string[]}} NearMiss */

const mostValues = 8;
/** A comma, or a space that precedes another term. */
const termBoundary = /\s*,\s*|\s+(?=\w+\s*(?:=|!=|>=|<))/;

/** @type {(slots: NamedSlot[], key: string) => string[]} */
const valuesOf = (slots, key) => [...new Set(slots.map((slot) => valueOf(slot, key)))].filter(Boolean);

/** @type {(values: string[], text: string) => string | undefined} */
const inAnyCase = (values, text) =>
  values.includes(text) ? text : values.find((value) => value.toLowerCase() === text.toLowerCase());

/**
 * Corrects spaces and letter case.
 * @type {(text: string, slots: NamedSlot[]) => string}
 */
function corrected(text, slots) {
  const terms = text.trim().split(termBoundary).filter(Boolean).map(parseTerm);
  return terms
    .map((term) => {
      const [key, value] = [term.key.trim().toLowerCase(), term.value.trim()];
      return key + term.operator + (inAnyCase(valuesOf(slots, key), value) ?? value);
    })
    .join();
}

/**
 * Describes the first term whose key or value no slot has. It returns "" if there is none.
 * @type {(text: string, slots: NamedSlot[]) => string}
 */
function strangeTerm(text, slots) {
  for (const { key, operator, value } of text.split(",").map(parseTerm)) {
    if (!value) continue;
    const values = valuesOf(slots, key);
    if (values.length === 0) return `No slot has the attribute "${key}".`;
    if (!["=", "!="].includes(operator) || values.includes(value)) continue;
    const known = values.length <= mostValues ? ` Its values are: ${values.sort().join(", ")}.` : "";
    return `No slot has exactly "${value}" as its ${key}.${known}`;
  }
  return "";
}

/** @type {(text: string, slots: NamedSlot[]) => NearMiss | undefined} */
export function missOfSelector(text, slots) {
  const hint = parseSelector(text).problem || strangeTerm(text, slots);
  if (!hint) return undefined;
  const better = corrected(text, slots);
  const usable = better !== "" && !parseSelector(better).problem && !strangeTerm(better, slots);
  return { hint, suggestions: usable ? [better] : [] };
}

/**
 * Recognizes a text such as "android 13", whose words are values of attributes, and one a number.
 * @type {(text: string, slots: NamedSlot[]) => NearMiss | undefined}
 */
export function missOfText(text, slots) {
  const words = text.split(/\s+/).filter(Boolean);
  /** @param {string} word */
  const isNumber = (word) => /^\d+(\.\d+)*$/.test(word);
  if (words.length < 2 || words.filter(isNumber).length !== 1) return undefined;
  const keys = [...new Set(slots.flatMap((slot) => Object.keys(slot.attributes)))];
  const attributes = keys.map((key) => ({ key, values: valuesOf(slots, key) }));
  const terms = words.flatMap((word) => {
    const exact = attributes.find(({ values }) => inAnyCase(values, word));
    const found = exact ?? attributes.find(({ values }) => isNumber(word) && values.every(isNumber));
    return found ? [{ key: found.key, value: inAnyCase(found.values, word) ?? word }] : [];
  });
  if (terms.length < words.length) return undefined;
  const selectors = ["=", ">="].map((operator) =>
    terms.map(({ key, value }) => key + (isNumber(value) ? operator : "=") + value).join(),
  );
  const suggestions = selectors.filter((selector) => slots.some(parseSelector(selector).matches));
  const hint = "A text matches anywhere, also in names, and does not compare numbers.";
  return suggestions.length > 0 ? { hint, suggestions } : undefined;
}
