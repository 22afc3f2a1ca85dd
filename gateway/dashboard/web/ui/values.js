// Shows stored values and their differences.

import { diffLines } from "../core/diff.js";
import { h } from "../core/dom.js";
import { jsonText, plural } from "../core/format.js";
import { muted } from "./widgets.js";

const CONTEXT_LINES = 8;
const MAX_DIFF_LINES = 2000;
const LINE_TAGS = { same: "span", added: "ins.good", removed: "del.bad" };

/** @param {string} text */
export const valueBlock = (text) => h("pre", { tabindex: 0 }, text || muted("(empty)"));

/** @type {(title: string, value: unknown) => Content} */
export const titledValue = (title, value) =>
  value !== undefined && [h("h3", {}, title), valueBlock(jsonText(value))];

/** @type {(before: string, after: string) => VNode} */
export function diffBlock(before, after) {
  if (before === after) return valueBlock(after);
  const lines = diffLines(before, after);
  /** @param {number} index */
  const nearChange = (index) =>
    lines
      .slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1)
      .some((line) => line.kind !== "same");
  const shown = [];
  let next = 0;
  for (const [index, { kind, text }] of lines.entries()) {
    if (shown.length >= MAX_DIFF_LINES) break;
    if (!nearChange(index)) continue;
    if (index > next) shown.push(muted(`… ${plural(index - next, "unchanged line")}`));
    shown.push(h(LINE_TAGS[kind], {}, text));
    next = index + 1;
  }
  if (next < lines.length) shown.push(muted(`… ${plural(lines.length - next, "more line")}`));
  return h("pre.diff", { tabindex: 0 }, shown);
}
