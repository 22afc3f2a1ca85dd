// Runs write operations and reports their outcomes.

import { call } from "../core/api.js";
import { h, redraw } from "../core/dom.js";
import { refreshQueries } from "../core/queries.js";
import { route } from "../core/route.js";

/** @type {{tone: string, text: string} | undefined} */
let notice;
let busy = false;

/**
 * Resolves to true if the write succeeded. `success` is the notice, or makes it from the reply.
 * @type {<Name extends keyof Replies>(name: Name, args: Args, success: string | ((reply: Replies[Name]) => string)) => Promise<boolean>}
 */
export async function act(name, args, success) {
  if (busy) return false;
  busy = true;
  notice = { tone: "info", text: "Waiting for the coordinator…" };
  redraw();
  const { data, error } = await call(name, route().params.swarm, args);
  busy = false;
  const uncertain = error?.status === 0 ? " The change may still have been applied." : "";
  notice = error
    ? { tone: "bad", text: error.message + uncertain }
    : {
        tone: "good",
        text: typeof success === "string" ? success : success(/** @type {never} */ (data)),
      };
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
    { "aria-disabled": busy && "true", onclick: (event) => event.detail < 2 && run() },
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
