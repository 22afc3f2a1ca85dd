// Small building blocks of the views.

import { h } from "../core/dom.js";
import { ago, roughDuration, words } from "../core/format.js";
import { linkTo, linkWith, route } from "../core/route.js";

const TONES = {
  good: "ok healthy connected resolved done approved for won live active added",
  warn: "warning degraded partial moved parked later no_quorum paused throttled over_budget busy refused full not_refreshing",
  bad: "critical failed dead rejected timeout timed_out no_agents against disconnected lost writes_failed",
  info: "held open current",
};

/** @param {string} state */
export const toneOf = (state) =>
  Object.entries(TONES).find(([, states]) => states.split(" ").includes(state))?.[0] ?? "plain";

/** @param {string} state */
export const badge = (state) => h(`span.badge.${toneOf(state)}`, {}, words(state));

/** @param {Content} text */
export const muted = (text) => h("span.muted", {}, text);

/**
 * A message from the server, in which backticks mark commands.
 * @param {string} text
 */
export const prose = (text) =>
  h(
    "p",
    {},
    text.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part)),
  );

/** @type {(title: string, ...content: Content[]) => VNode} */
export const card = (title, ...content) =>
  h("section.card", {}, title && h("h2", {}, title), content);

/** @type {(title: string, hint?: string, command?: string) => VNode} */
export const empty = (title, hint, command) =>
  h(
    "div.empty",
    {},
    h("strong", {}, title),
    hint && prose(hint),
    command && h("code", {}, command),
  );

/** @type {<Data>(result: Loading<Data>, render: (data: Data) => Content) => Content} */
export function loaded({ data, error }, render) {
  if (data) return render(data);
  if (!error) return h("div.empty.loading", {}, "Loading…");
  const title = { 403: "No permission", 404: "Not found" }[error.status];
  return empty(title ?? "Not available", error.message);
}

/**
 * Some locales use spaces that would be marked as invisible characters.
 * @param {Date} date
 */
const exactTime = (date) =>
  date
    .toLocaleString()
    .replace(/\s/g, " ")
    .replace(/\p{Cf}/gu, "");

/** @param {string | number} when */
export function timeAgo(when) {
  const date = new Date(when);
  return h("span.nowrap", { title: exactTime(date) }, ago(Date.now() - date.getTime()));
}

/** @param {string | number} when */
export function timeUntil(when) {
  const date = new Date(when);
  const left = date.getTime() - Date.now();
  return h(
    "span.nowrap",
    { title: exactTime(date) },
    left < 1000 ? "now" : `in ${roughDuration(left)}`,
  );
}

/**
 * A definition list. Facts without content are left out.
 * @param {Record<string, Content>} named
 */
export function facts(named) {
  const present = Object.entries(named).filter(([, value]) => value || value === 0);
  return h(
    "dl",
    {},
    present.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))),
  );
}

/** @type {(share: number, tone: string, start?: number) => VNode} */
export const meter = (share, tone, start = 0) =>
  h(
    `span.meter.${tone}`,
    {},
    h("span", { style: `width: ${100 * share}%; margin-left: ${100 * start}%` }),
  );

/**
 * A client's random id may end in the agent that it acts for. The others share the page "~client".
 * @type {(agent: string, label?: string) => Content}
 */
export function agentLink(agent, label) {
  const id = agent.replace(/^~client-[0-9a-f]{16}:(?=[^~])/, "").replace(/^~client-.*/, "~client");
  return id === "~coordinator"
    ? muted(id)
    : h("a", { href: linkTo("agents", { id }) }, label ?? id);
}

/** @type {(id: string, label?: string) => VNode} */
export const taskLink = (id, label = id) => h("a", { href: linkTo("tasks", { id }) }, label);

/**
 * Leads from an item's page back to its list, with the list's filters.
 * @param {string} label
 */
export const backLink = (label) =>
  h("div.tabs", {}, h("a", { href: linkWith({ id: "", older: "" }) }, `← ${label}`));

/** @type {(key: string, version?: number) => VNode} */
export function keyLink(key, version) {
  const prefix = key.slice(0, key.lastIndexOf("/") + 1);
  return h("a", { href: linkTo("keys", { prefix, id: key, version: String(version || "") }) }, key);
}

/**
 * A link that opens an item's details next to its list.
 * @type {(id: string, label: Content, selected?: string) => VNode}
 */
export function itemLink(id, label, selected = route().params.id) {
  const href = linkWith({ id, version: "", older: "", scan: "" });
  return h("a.item", { href, "aria-current": id === selected }, label);
}

/** @type {(list: Content, details: Content) => VNode} */
export const split = (list, details) =>
  h("div.split", {}, list, details && h("div.stack.details", {}, details));

/**
 * A form with one field, named "text".
 * @type {(submit: (text: string) => unknown, ...content: Content[]) => VNode}
 */
export function textForm(submit, ...content) {
  /** @type {Props["onsubmit"]} */
  const onsubmit = (event) => {
    event.preventDefault();
    submit(String(new FormData(event.target).get("text")));
  };
  return h("form", { onsubmit }, content);
}

/** @type {(label: string, options: string[], value: string, choose: (value: string) => void) => VNode} */
export function select(label, options, value, choose) {
  const choices = [...new Set([...options, value])].map((name) =>
    h("option", { key: name, value: name }, name),
  );
  return h(
    "label.select",
    {},
    muted(label),
    h("select", { value, oninput: (event) => choose(event.target.value) }, choices),
  );
}
