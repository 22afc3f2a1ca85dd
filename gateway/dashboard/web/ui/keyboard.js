// Page-wide shortcuts.

import { linkTo, setParams } from "../core/route.js";

/** @type {(link: Element, down: boolean) => void} */
function focusNeighbor(link, down) {
  const row = link.closest("tr");
  (down ? row?.nextElementSibling : row?.previousElementSibling)?.querySelector("a")?.focus();
}

/** The key that opens each view, in the order of the menu. */
export const VIEW_KEYS = [..."123456789tsr"];

/** @type {(event: KeyboardEvent, views: string[]) => void} */
export function onShortcut(event, views) {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || !(target instanceof Element)) return;
  if (target.matches("input, textarea, select")) return;
  const view = views[VIEW_KEYS.indexOf(key)];
  if (view) location.hash = linkTo(view);
  else if (key === "/") document.querySelector("input")?.focus();
  else if (key === "Escape") setParams({ id: "" });
  else if (/^Arrow(Up|Down)$/.test(key) && target.matches("td a"))
    focusNeighbor(target, key === "ArrowDown");
  else return;
  event.preventDefault();
}
