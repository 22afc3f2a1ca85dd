// Runs write operations and reports their outcomes.

import { call } from "../core/api.js";
import { h, redraw } from "../core/dom.js";
import { refreshQueries } from "../core/queries.js";
import { route } from "../core/route.js";

/** @type {{tone: string, text: string} | undefined} */
let notice;
let busy = false;

/**
 * Resolves to true if the write succeeded.
 * @type {(name: string, args: Args, success: string) => Promise<boolean>}
 */
export async function act(name, args, success) {
  if (busy) return false;
  busy = true;
  const { error } = await call(name, route().params.swarm, args);
  busy = false;
  const uncertain = error?.status === 0 ? " The change may still have been applied." : "";
  notice = error
    ? { tone: "bad", text: error.message + uncertain }
    : { tone: "good", text: success };
  refreshQueries();
  return !error;
}

/**
 * Ignores the second click of a double click, which could land on the next item's button.
 * @type {(label: string, run: () => unknown, primary?: boolean) => VNode}
 */
export const actionButton = (label, run, primary) =>
  h(
    primary ? "button.primary" : "button",
    { onclick: (event) => event.detail < 2 && run() },
    label,
  );

export function clearNotice() {
  notice = undefined;
  redraw();
}

export function noticeArea() {
  const close = h("button", { onclick: clearNotice }, "Close");
  return h(
    "div.notices",
    { role: "status" },
    notice && h(`div.banner.${notice.tone}`, {}, notice.text, close),
  );
}
