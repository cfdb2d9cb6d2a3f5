// A dialog's list of slots, from which the user chooses.

import { el } from "./dom.js";
import { count } from "./format.js";
import { plain } from "./links.js";
import { muted } from "./widgets.js";

/** @param {NamedSlot} slot */
const fieldName = (slot) => `slot-${slot.number}`;

/** @type {<T extends NamedSlot>(slots: T[], values: Record<string, string>) => T[]} */
export const checkedSlots = (slots, values) => slots.filter((slot) => values[fieldName(slot)]);

/** @type {(within: Element, selector: string) => HTMLInputElement[]} */
const boxes = (within, selector) => [...within.querySelectorAll(selector)].filter((e) => e instanceof HTMLInputElement);

/** @type {(box: HTMLInputElement) => HTMLInputElement[]} */
const membersOf = (box) => boxes(box.closest("[role=group]") ?? box, "[name]");

/**
 * Lists the slots in groups. A box without a name stands for all slots of its group.
 * @type {(groups: {title: Content, slots: NamedSlot[]}[], checked: boolean) => Content}
 */
export function checklist(groups, checked) {
  /** @type {(name: string, ...text: Content[]) => Content} */
  const box = (name, ...text) =>
    el("label", {}, el("input", { type: "checkbox", name, checked }), el("span", {}, text));
  /** @type {(id: string, title: Content, n: number, content: Content) => HTMLElement} */
  const group = (id, title, n, content) =>
    el(
      "div",
      { role: "group", "aria-labelledby": id },
      box("", el("b", { id }, title), muted(` ${count(n, "slot")}`)),
      content,
    );
  const parts = groups.map(({ title, slots }, i) => {
    const names = slots.map((slot) => box(fieldName(slot), plain(slot.name)));
    return group(`group-${i}`, title, slots.length, el("div.names", {}, names));
  });
  const total = groups.flatMap(({ slots }) => slots).length;
  const list = el("div.checklist", {}, parts.length > 1 ? group("all-groups", "All", total, parts) : parts);
  list.oninput = ({ target }) => {
    const heads = boxes(list, "input:not([name])");
    const used = heads.find((head) => head === target);
    if (used) membersOf(used).forEach((member) => (member.checked = used.checked));
    for (const head of heads) {
      const members = membersOf(head);
      head.checked = members.every((member) => member.checked);
      head.indeterminate = !head.checked && members.some((member) => member.checked);
    }
  };
  return list;
}
