// Sorts and groups the rows that are loaded.

/**
 * An attribute's key may equal another column's title, so it is marked.
 * @param {Column<unknown>} column
 */
export const sortName = ({ title, kind }) =>
  kind === "value" ? `.${title}` : title.toLowerCase().replaceAll(" ", "-");

/**
 * @template T
 * @param {T[]} items
 * @param {Column<T>[]} columns
 * @param {string} sort a column's sortName, after "-" for descending order
 */
export function sorted(items, columns, sort) {
  const order = columns.find((column) => sortName(column) === sort.replace(/^-/, ""))?.order;
  if (!order) return items;
  const sign = sort.startsWith("-") ? -1 : 1;
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  return items
    .map((item) => ({ item, key: order(item) }))
    .sort(({ key: x }, { key: y }) => sign * (typeof x === "number" ? x - Number(y) : compare(x, String(y))))
    .map(({ item }) => item);
}

/**
 * Groups items by their names, up to the first slash at which they differ.
 * @type {(items: unknown[], nameOf: (item: unknown) => string) => Map<string, unknown[]>}
 */
export function grouped(items, nameOf) {
  const folders = items.map((item) => nameOf(item).match(/[^/]*\//gy) ?? []);
  let shared = 0;
  while (folders.at(0)?.[shared] && folders.every((path) => path[shared] === folders[0][shared])) shared++;
  const groups = new Map();
  items.forEach((item, i) => {
    const prefix = folders[i].slice(0, shared + 1).join("");
    if (!groups.has(prefix)) groups.set(prefix, []);
    groups.get(prefix).push(item);
  });
  return groups;
}

/**
 * Groups items by a text, the largest group first.
 * @type {<T>(items: T[], textOf: (item: T) => string) => [string, T[]][]}
 */
export function groupedBy(items, textOf) {
  const groups = new Map();
  for (const item of items) {
    const text = textOf(item);
    if (!groups.has(text)) groups.set(text, []);
    groups.get(text).push(item);
  }
  return [...groups].sort(([, a], [, b]) => b.length - a.length);
}
