// Describes elements as values and updates the page in place, which preserves focus, selection and
// scroll positions. Strings only ever become text nodes or attribute values, never markup.
// Invisible characters are replaced here, so that no view can forget to.

import { escapeInvisible, splitInvisible } from "./invisible.js";

const SVG_NAMESPACE = "http://www.w3.org/2000/svg";
const TEXT = "#text";
// Characters below this range never reorder the text around them.
const MAY_REORDER = /[\u0590-\uffff]/;
// Beyond this, the marks are plain text.
const MAX_PARTS = 400;

/** @type {WeakMap<Node, {id: string, props: Props}>} */
const rendered = new WeakMap();

/** @type {(content: Content) => VNode[]} */
function flatten(content) {
  if (Array.isArray(content)) return content.flatMap(flatten);
  if (content === false || content === undefined || content === "") return [];
  if (typeof content === "object") return [content];
  return [{ tag: TEXT, props: { text: String(content) }, children: [] }];
}

/**
 * Describes an element. The selector is a tag with optional classes, such as "p.muted".
 * @type {(selector: string, props?: Props, ...children: Content[]) => VNode}
 */
export function h(selector, props = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  if (classes.length) props = { ...props, class: classes.join(" ") };
  return { tag, props, children: flatten(children) };
}

/**
 * Marks the invisible characters of a text, and isolates it from the direction of its neighbours.
 * @type {(parent: Element, text: string) => Content}
 */
function displayed(parent, text) {
  // An editor must hold the exact value, and the content of a bdi has been through here.
  if (parent.matches("textarea, bdi")) return text;
  if (parent.matches("option, svg *")) return escapeInvisible(text);
  const kind = parent.closest("pre") ? "block" : parent.matches("a, h2, .name") ? "name" : "line";
  const parts = splitInvisible(text, kind);
  if (parts.length === 1 && !MAY_REORDER.test(text)) return text;
  if (parts.length > MAX_PARTS) return h("bdi", { dir: "ltr" }, escapeInvisible(text, kind));
  // Right-to-left folder names would otherwise swap places.
  const inOrder = (/** @type {string} */ part) =>
    kind === "name"
      ? part.split(/(?<=\/)/).map((folder) => h("bdi", { dir: "ltr" }, folder))
      : part;
  const marked = parts.map((part, index) => (index % 2 ? h("mark", {}, part) : inOrder(part)));
  return h("bdi", { dir: "ltr" }, marked);
}

/** @type {(parent: Element, tag: string) => ChildNode} */
function create(parent, tag) {
  if (tag === TEXT) return document.createTextNode("");
  return document.createElementNS(tag === "svg" ? SVG_NAMESPACE : parent.namespaceURI, tag);
}

/** @type {(node: Node, name: string, value: unknown) => void} */
function setProp(node, name, value) {
  if (!(node instanceof Element)) node.nodeValue = String(value);
  else if (/^(on.*|value|style)$/.test(name)) Reflect.set(node, name, value ?? "");
  else if (value === undefined || value === false) node.removeAttribute(name);
  else if (/^(title|aria-label)$/.test(name)) node.setAttribute(name, escapeInvisible(`${value}`));
  else node.setAttribute(name, String(value));
}

/** @type {(children: VNode[]) => Map<string, VNode>} */
function identify(children) {
  const seen = new Map();
  return new Map(
    children.map((child) => {
      const kind = `${child.tag} ${child.props.key ?? child.props.class}`;
      seen.set(kind, (seen.get(kind) ?? 0) + 1);
      return [`${kind} ${seen.get(kind)}`, child];
    }),
  );
}

/** @type {(parent: Element, content: Content) => void} */
export function patch(parent, content) {
  const safe = flatten(content).map((child) =>
    child.tag === TEXT ? displayed(parent, String(child.props.text)) : child,
  );
  const wanted = identify(flatten(safe));
  /** @type {Map<string, ChildNode>} */
  const kept = new Map();
  for (const node of [...parent.childNodes]) {
    const id = rendered.get(node)?.id;
    if (id && wanted.has(id)) kept.set(id, node);
    else node.remove();
  }
  let position = parent.firstChild;
  for (const [id, { tag, props, children }] of wanted) {
    const node = kept.get(id) ?? create(parent, tag);
    if (node === position) position = node.nextSibling;
    else parent.insertBefore(node, position);
    if (node instanceof Element) patch(node, children);
    const old = rendered.get(node)?.props ?? {};
    for (const name of Object.keys({ ...old, ...props })) {
      if (name !== "key" && old[name] !== props[name]) setProp(node, name, props[name]);
    }
    rendered.set(node, { id, props });
  }
}

let draw = () => {};
let scheduled = false;

/** Renders the page again after the current event. */
export function redraw() {
  if (scheduled) return;
  scheduled = true;
  queueMicrotask(() => {
    scheduled = false;
    draw();
  });
}

/** @type {(root: Element, view: () => Content) => void} */
export function mount(root, view) {
  draw = () => {
    const focused = document.activeElement;
    patch(root, view());
    if (focused === document.activeElement || !(focused instanceof HTMLElement)) return;
    // The focused element was moved or removed.
    (focused.isConnected ? focused : root.querySelector("main"))?.focus({ preventScroll: true });
  };
  redraw();
}
