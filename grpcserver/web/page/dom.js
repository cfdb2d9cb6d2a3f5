// Builds and updates elements. A string only ever becomes a text node.

/**
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} type
 */
export function byId(id, type) {
  const element = document.getElementById(id);
  if (!(element instanceof type)) throw new Error(`#${id} is not a ${type.name}`);
  return element;
}

/** @type {(content: Content) => Node[]} */
function nodesOf(content) {
  if (!content) return [];
  if (Array.isArray(content)) return content.flatMap(nodesOf);
  return [content instanceof Node ? content : new Text(content)];
}

/** @type {(element: HTMLElement, name: string, value: string) => void} */
function setAttribute(element, name, value) {
  // The content security policy allows styles only through the object model.
  if (name === "style") element.style.cssText = value;
  else element.setAttribute(name, value);
}

/**
 * Creates an element. The attribute data-key identifies it among its siblings, for update.
 * @param {string} selector a tag with its classes, such as "p.notice.red"
 * @param {Record<string, string | boolean | undefined | ((event: Event) => void)>} attributes a function
 *   is onclick or oninput
 * @param {Content[]} content
 */
export function el(selector, attributes = {}, ...content) {
  const [tag, ...classes] = selector.split(".").filter(Boolean);
  const element = document.createElement(tag);
  if (classes.length > 0) element.className = classes.join(" ");
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element[name === "oninput" ? name : "onclick"] = value;
    else if (value) setAttribute(element, name, value === true ? "" : value);
  }
  element.append(...nodesOf(content));
  return element;
}

/**
 * Gives an element new content. It changes only what differs, so focus, selection and scrolling stay.
 * @param {string} id
 * @param {Content[]} content
 */
export function update(id, ...content) {
  const element = byId(id, HTMLElement);
  const restoreFocus = element.contains(document.activeElement) ? rememberFocus() : undefined;
  mergeChildren(element, nodesOf(content));
  restoreFocus?.();
}

const tabStop = ":is(a[href], button, input):not([tabindex='-1'])";

/** Returns a function that returns a lost focus to its element, or to the nearest control if that is gone. */
export function rememberFocus() {
  const focused = document.activeElement;
  /** @type {(Element | null)[]} */
  const surroundings = [];
  for (let element = focused; element?.closest("#sheet, main"); element = element.parentElement) {
    surroundings.push(element);
    if (!element.matches("main")) surroundings.push(element.nextElementSibling, element.previousElementSibling);
  }
  return () => {
    if (document.activeElement !== document.body) return;
    for (const element of surroundings.filter((candidate) => candidate?.isConnected)) {
      const control = element?.matches(tabStop) ? element : element?.querySelector(tabStop);
      if (control instanceof HTMLElement) control.focus({ preventScroll: true });
      if (document.activeElement === control) return;
    }
  };
}

/** @param {Node} node */
const keyOf = (node) => `${node.nodeName} ${node instanceof HTMLElement && node.getAttribute("data-key")}`;

/**
 * Is faster than iterating over childNodes.
 * @param {Node} parent
 */
function childrenOf(parent) {
  const children = [];
  for (let child = parent.firstChild; child; child = child.nextSibling) children.push(child);
  return children;
}

/**
 * Indexes siblings by their keys. Those without one are numbered within their tag.
 * @param {Node[]} nodes
 */
function indexed(nodes) {
  const seen = /** @type {Map<string, number>} */ (new Map());
  return new Map(
    nodes.map((node) => {
      const key = keyOf(node);
      seen.set(key, (seen.get(key) ?? 0) + 1);
      return [`${seen.get(key)} ${key}`, node];
    }),
  );
}

/** @type {(parent: HTMLElement, children: Node[]) => void} */
function mergeChildren(parent, children) {
  const olds = childrenOf(parent);
  const inPlace = olds.length === children.length && olds.every((old, i) => keyOf(old) === keyOf(children[i]));
  if (inPlace) return olds.forEach((old, i) => merge(old, children[i])); // the usual case, which needs no index
  const present = indexed(olds);
  const wanted = indexed(children);
  for (const [key, node] of present) {
    if (!wanted.has(key)) parent.removeChild(node);
  }
  const focused = document.activeElement;
  let next = parent.firstChild;
  for (const [key, fresh] of wanted) {
    const old = present.get(key);
    if (old) merge(old, fresh);
    if (old === next) next = old.nextSibling;
    else parent.insertBefore(old ?? fresh, next);
  }
  const movedFocus = focused !== document.activeElement;
  if (movedFocus && focused instanceof HTMLElement) focused.focus({ preventScroll: true });
}

/** @type {(old: Node, fresh: Node) => void} */
function merge(old, fresh) {
  if (!(old instanceof HTMLElement && fresh instanceof HTMLElement)) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const name of fresh.getAttributeNames()) {
    const value = fresh.getAttribute(name) ?? "";
    if (old.getAttribute(name) !== value) setAttribute(old, name, value);
  }
  old.onclick = fresh.onclick;
  old.oninput = fresh.oninput;
  if (old instanceof HTMLInputElement && old.value !== old.defaultValue) old.value = old.defaultValue;
  mergeChildren(old, childrenOf(fresh));
}
