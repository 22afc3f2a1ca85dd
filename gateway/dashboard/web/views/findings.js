// What is stuck, with links to the things involved.

import { h } from "../core/dom.js";
import { number, plural, words } from "../core/format.js";
import { query } from "../core/queries.js";
import { linkTo } from "../core/route.js";
import { agentLink, card, keyLink, loaded, muted, taskLink, timeAgo } from "../ui/widgets.js";

// One answer can take the coordinator tens of milliseconds.
const POLL = { every: 5000 };
const SEVERE = ["limit_reached", "deadlock", "crashed_worker", "frozen_worker", "dead_dependency"];

/** @typedef {Replies["why"]["findings"][number]} Finding */

/** @param {Finding["on"][number]} thing */
function thingLink({ type, name }) {
  /** @type {(view: string, params?: Params) => VNode} */
  const link = (view, params) => h("a", { href: linkTo(view, params) }, name);
  switch (type) {
    case "task":
      return taskLink(name);
    case "agent":
      return agentLink(name);
    case "mailbox":
      return agentLink(name, `mailbox of ${name}`);
    case "key":
      return name === "*" ? link("keys") : keyLink(name);
    case "claim":
      return link("claims", { match: name });
    case "conflict":
      return link("conflicts", { id: name });
    case "proposal":
      return link("proposals", { id: name });
    case "round":
      return link("rounds");
    default:
      return h("span.name", {}, name);
  }
}

/** @type {(label: string, things: Finding["on"], count?: number) => Content} */
const thingList = (label, things, count = things.length) =>
  things.length > 0 &&
  h(
    "div.things",
    {},
    muted(label),
    things.map(thingLink),
    count > things.length && muted(`and ${number(count - things.length)} more`),
  );

/** @param {Finding} finding */
function findingItem({ cause, text, blocked, blocked_count, on, since_ms, ...remedy }) {
  return h(
    "div.finding",
    {},
    h(
      "div.things",
      {},
      h(`span.badge.${SEVERE.includes(cause) ? "bad" : "warn"}`, {}, words(cause)),
      muted(["began ", timeAgo(since_ms)]),
    ),
    h(
      "div",
      {},
      h("p", {}, text),
      h("div.things.sides", {}, thingList("Blocked", blocked, blocked_count), thingList("On", on)),
      h("p", {}, muted(remedy.advice)),
      remedy.commands.map((command) => h("code", {}, command)),
    ),
  );
}

/** @type {(label: string, lines?: string[]) => Content} */
const notes = (label, lines = []) =>
  lines.length > 0 &&
  h(
    "div.notes",
    {},
    h("strong", {}, label),
    h(
      "div",
      {},
      lines.map((line) => h("p", {}, line)),
    ),
  );

/** @param {Replies["why"]} reply It has no findings. */
function verdict({ restricted, incomplete, facts, progress = "none" }) {
  if (restricted) return "The access rules may hide causes.";
  if (facts) return "No fault was found, but work is delayed.";
  if (incomplete) return "No cause was found.";
  return progress === "none"
    ? "No cause was found, but there is no sign of progress."
    : "Nothing is stuck.";
}

export const findings = () =>
  card(
    "What is stuck",
    loaded(query("why", {}, POLL), (reply) => [
      reply.findings.map(findingItem),
      reply.omitted > 0 && muted(`${plural(reply.omitted, "more finding")} not shown`),
      reply.rejoining && muted("The coordinator has just started, and workers may still return."),
      reply.findings.length + reply.omitted === 0 && !reply.rejoining && muted(verdict(reply)),
      notes("Delays", reply.facts),
      reply.incomplete && h("p", {}, muted("The swarm is too large to examine in full.")),
      reply.findings.every(({ cause }) => cause !== "standstill") && [
        notes("Progress", reply.summary ? [reply.summary] : []),
        notes("Oldest open work", reply.oldest),
      ],
    ]),
  );
