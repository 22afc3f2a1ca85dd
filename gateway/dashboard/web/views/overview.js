// What is stuck, totals, live charts, health checks and the latest rounds.

import { h } from "../core/dom.js";
import { bytes, compact, duration, number, plural, words } from "../core/format.js";
import { query } from "../core/queries.js";
import { linkTo } from "../core/route.js";
import { METRIC_NAMES, coordinatorSeries, swarmSeries } from "../core/series.js";
import { chart } from "../ui/chart.js";
import { badge, card, loaded, muted, prose } from "../ui/widgets.js";
import { agentCount } from "./agents.js";
import { findings } from "./findings.js";
import { roundTable } from "./rounds.js";

const SLOW = { every: 10_000 };

/** @type {(view: string, label: string, value: number | undefined, note: Content) => Content} */
const tile = (view, label, value, note) =>
  value !== undefined &&
  h("a.card.tile", { href: linkTo(view) }, muted(label), h("b", {}, number(value)), muted(note));

/** @param {Summary} summary */
function tiles(summary) {
  const { keys, state_bytes, conflicts, tasks, claims = 0, revision } = summary;
  const agents = agentCount(summary);
  const unhealthy = agents - summary.agents.healthy;
  const allWell = agents ? "all healthy" : "none connected";
  const size = state_bytes === undefined ? "" : `${bytes(state_bytes)} `;
  return h(
    "div.tiles",
    {},
    tile(
      "agents",
      "Agents",
      agents,
      unhealthy ? h("span.badge.bad", {}, `${unhealthy} unhealthy`) : allWell,
    ),
    tile("keys", "Keys", keys, `${size}at revision ${number(revision)}`),
    tile("tasks", "Unfinished tasks", tasks, `${plural(claims, "claim")} held`),
    tile(
      "conflicts",
      "Parked conflicts",
      conflicts,
      conflicts ? h("span.badge.warn", {}, "decision needed") : "nothing to decide",
    ),
  );
}

/** @param {HealthCheck} check */
function checkItem({ name, status, evidence, remedy }) {
  return h(
    "div.check",
    { key: name },
    badge(status),
    h(
      "div",
      {},
      h("strong", {}, words(name)),
      muted(` · ${evidence}`),
      status !== "ok" && remedy && prose(remedy),
    ),
  );
}

/** @param {Replies["health"]} health */
function healthChecks({ checks }) {
  const passed = checks.filter((check) => check.status === "ok");
  return [
    checks.filter((check) => check.status !== "ok").map(checkItem),
    h(
      "details",
      {},
      h("summary", {}, `${passed.length} of ${plural(checks.length, "check")} passed`),
      passed.map(checkItem),
    ),
  ];
}

/** @param {Summary} summary */
export function overview(summary) {
  const denied = query("metrics", { names: METRIC_NAMES }).error?.status === 403;
  return [
    findings(),
    tiles(summary),
    h(
      "div.columns",
      {},
      chart("Commits per second", swarmSeries.points, ["commits"], compact),
      !denied && [
        chart("Commit latency", coordinatorSeries.points, ["p50", "p99"], duration),
        chart("Traffic per second", coordinatorSeries.points, ["in", "out"], bytes),
      ],
      chart("Largest agent lag", swarmSeries.points, ["revisions"], compact),
      card("Health", loaded(query("health", {}, SLOW), healthChecks)),
      card(
        "Latest rounds",
        loaded(query("round_list", {}, SLOW), ({ rounds }) => roundTable(rounds.slice(0, 4))),
      ),
    ),
  ];
}
