// A dialog's list of slots, from which the user chooses. A slot may be in several groups.

import { el } from "./dom.js";
import { count } from "./format.js";
import { plain } from "./links.js";

/** @typedef {{number: number, name: string}} Item */

/** A longer list starts with its groups folded, so that all their titles are in view. */
const mostUnfolded = 8;

/** @type {(group: number, slot: Item) => string} */
const fieldName = (group, slot) => `slot-${group}-${slot.number}`;

/**
 * Lists the checked slots of each group.
 * @type {<T extends Item>(groups: {slots: T[]}[], values: Record<string, string>) => T[][]}
 */
export const checkedSlots = (groups, values) =>
  groups.map(({ slots }, i) => slots.filter((slot) => values[fieldName(i, slot)]));

/** @type {(within: Element, selector: string) => HTMLInputElement[]} */
const boxes = (within, selector) => [...within.querySelectorAll(selector)].filter((e) => e instanceof HTMLInputElement);

/** @type {(box: HTMLInputElement) => HTMLInputElement[]} */
const membersOf = (box) => boxes(box.closest("[role=group], .checklist") ?? box, "[name]");

/**
 * Lists the slots in groups. A box without a name stands for all slots of its group, or of the list.
 * @type {(groups: {title: Content, slots: Item[]}[], checked: boolean) => Content}
 */
export function checklist(groups, checked) {
  /** @type {(name: string, ...text: Content[]) => Content} */
  const box = (name, ...text) =>
    el("label", {}, el("input", { type: "checkbox", name, checked }), el("span", {}, text));
  const open = groups.flatMap(({ slots }) => slots).length <= mostUnfolded;
  const parts = groups.map(({ title, slots }, i) => {
    const head = el("b", { id: `group-${i}` }, title);
    const names = slots.map((slot) => box(fieldName(i, slot), plain(slot.name)));
    const members = el("details", { open }, el("summary", {}, count(slots.length, "slot")), el("div.names", {}, names));
    return el(
      "div",
      { role: "group", "aria-labelledby": head.id },
      slots.length > 1
        ? [box("", head), members]
        : [box(fieldName(i, slots[0]), head), el("span.muted", {}, plain(slots[0].name))],
    );
  });
  const list = el("div.checklist", {}, parts, parts.length > 2 && box("", "All of these"));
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
