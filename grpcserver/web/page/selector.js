// Selectors, as in package inventory. The tests run the cases of sdk/testdata/selectors.json.

const mostTerms = 8;
const mostBytes = 1024;
const termPattern = /^([^=!<>]*)(=|!=|>=|<)(.*)$/s;
const keyPattern = /^[a-z][a-z0-9_]*$/;
const numberPattern = /^[0-9]+(\.[0-9]+)*$/;

/** @typedef {{key: string, operator: string, value: string}} Term */
/** @typedef {{problem: string, matches: (slot: NamedSlot) => boolean}} Selector */

/**
 * An invalid selector has a problem, and matches nothing. The empty one matches every slot.
 * @type {(text: string) => Selector}
 */
export function parseSelector(text) {
  const parts = text === "" ? [] : text.split(",");
  const problem = sizeProblem(text, parts) || parts.map(termProblem).find(Boolean);
  if (problem) return { problem, matches: () => false };
  const terms = parts.map(parseTerm);
  return { problem: "", matches: (slot) => terms.every((term) => accepts(term, valueOf(slot, term.key))) };
}

/**
 * A missing attribute counts as empty.
 * @type {(slot: NamedSlot, key: string) => string}
 */
export function valueOf({ name, attributes }, key) {
  if (key === "name") return name;
  return Object.hasOwn(attributes, key) ? attributes[key] : "";
}

/** @type {(text: string) => Term} */
export function parseTerm(text) {
  const [, key = "", operator = "", value = ""] = termPattern.exec(text) ?? [];
  return { key, operator, value };
}

/** @type {(text: string, parts: string[]) => string} */
function sizeProblem(text, parts) {
  if (new TextEncoder().encode(text).length > mostBytes) return `A selector has at most ${mostBytes} bytes.`;
  return parts.length > mostTerms ? `A selector has at most ${mostTerms} terms.` : "";
}

/** @param {string} text */
function termProblem(text) {
  const { key, operator, value } = parseTerm(text);
  if (!operator) return `The term "${text}" is not KEY=VALUE, KEY!=VALUE, KEY>=NUMBER or KEY<NUMBER.`;
  if (key !== key.trim()) return `Remove the space ${/^\s/.test(key) ? "before" : "after"} "${key.trim()}".`;
  if (!keyPattern.test(key)) return `The key "${key}" must begin with a-z, and have only a-z, 0-9 and _.`;
  if (key === "dirty" || key === "number") return `The key "${key}" is reserved.`;
  if (/[\p{Cc}\p{Cs}]/u.test(value)) return `The value of "${key}" has a control character, or is not valid text.`;
  if (operator === "=" || operator === "!=") return "";
  if (operator === "<" && value.startsWith("=")) return 'The only comparisons are ">=" and "<".';
  if (numberPattern.test(value)) return "";
  return `The bound of "${key}" must be numbers separated by dots, such as 13 or 17.5.`;
}

/** @type {(term: Term, actual: string) => boolean} */
function accepts({ operator, value }, actual) {
  if (operator === "=") return actual === value;
  if (operator === "!=") return actual !== value;
  if (!numberPattern.test(actual)) return false;
  return operator === "<" ? isBelow(actual, value) : !isBelow(actual, value);
}

/**
 * Compares part by part. A missing part counts as 0.
 * @type {(number: string, bound: string) => boolean}
 */
function isBelow(number, bound) {
  const [left, right] = [number, bound].map((text) => text.split(".").map(BigInt));
  for (let i = 0; i < Math.max(left.length, right.length); i++) {
    const [x, y] = [left[i] ?? 0n, right[i] ?? 0n];
    if (x !== y) return x < y;
  }
  return false;
}
