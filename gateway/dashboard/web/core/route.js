// The view and its filters live in the URL's fragment, so every screen can be bookmarked.

import { redraw } from "./dom.js";

/** @type {() => {view: string, params: Params}} */
export function route() {
  const [, view, search] = /^#\/(\w*)\??(.*)/.exec(location.hash) ?? [];
  return { view: view || "overview", params: Object.fromEntries(new URLSearchParams(search)) };
}

/**
 * The address of a view of the current swarm.
 * @type {(view: string, params?: Params) => string}
 */
export function linkTo(view, params = {}) {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries({ swarm: route().params.swarm, ...params })) {
    if (value) search.set(name, value);
  }
  return `#/${view}${search.size ? "?" : ""}${search}`;
}

/**
 * The current address with some parameters changed. An empty one is removed.
 * @param {Params} changes
 */
export function linkWith(changes) {
  const { view, params } = route();
  return linkTo(view, { ...params, ...changes });
}

/**
 * Changes parameters without adding to the browser's history.
 * @param {Params} changes
 */
export function setParams(changes) {
  history.replaceState(null, "", linkWith(changes));
  redraw();
}
