// Agents with their health and lag.

import { h } from "../core/dom.js";
import { ago, number } from "../core/format.js";
import { query } from "../core/queries.js";
import { linkTo, route } from "../core/route.js";
import { filters, listing, pageArgs, table } from "../ui/listing.js";
import { backLink, badge, card, empty, itemLink, meter, timeAgo } from "../ui/widgets.js";
import { agentPage } from "./agent.js";

// Keeps a lag of a few revisions from filling the bar.
const MIN_LAG_SCALE = 100;

/** @param {Summary} summary */
export const agentCount = (summary) => Object.values(summary.agents).reduce((a, b) => a + b, 0);

/**
 * The relays of the coordinator or shard that has the swarm.
 * @param {string} swarm
 */
function relaysOf(swarm) {
  const status = query("coordinator_status", {}, { every: 15_000 }).data;
  const shard = status?.swarms.find((one) => one.swarm === swarm)?.shard;
  return (status?.shards?.find((one) => one.shard === shard) ?? status)?.relays;
}

/** @param {string} address */
const relayLink = (address) => h("a", { href: linkTo("agents", { match: address }) }, address);

/** @param {NonNullable<ReturnType<typeof relaysOf>>} relays */
const relayTable = (relays) =>
  table(relays, (row) => `${row.address} ${row.since_ms}`, {
    Address: (row) => relayLink(row.address),
    Name: (row) => row.name,
    State: (row) => (row.full ? badge("full") : badge(row.connected ? "connected" : "lost")),
    "Agents in all swarms": (row) => (row.connected ? number(row.agents) : "–"),
    Since: (row) => timeAgo(row.since_ms),
  });

/** @param {Summary} summary */
export function agents(summary) {
  const { id } = route().params;
  if (id) return [backLink("All agents"), agentPage(id)];
  const { healthy, degraded, critical, failed } = summary.agents;
  const lagScale = Math.max(MIN_LAG_SCALE, summary.max_lag);
  const relays = relaysOf(summary.swarm);
  return [
    filters("Filter by name", {
      All: "",
      [`Healthy ${number(healthy)}`]: "healthy",
      [`Degraded ${number(degraded)}`]: "degraded",
      [`Critical ${number(critical)}`]: "critical",
      [`Failed ${number(failed)}`]: "failed",
    }),
    listing(query("agent_page", pageArgs(), { keep: true }), {
      idOf: (row) => row.agent,
      columns: {
        Agent: (row) => itemLink(row.agent, row.agent),
        Health: (row) => badge(row.health),
        Role: (row) =>
          row.role + (row.attached ? "" : `, ${row.connected ? "not attached" : "disconnected"}`),
        ...(relays && { Relay: (row) => row.relay && relayLink(row.relay) }),
        Status: (row) => row.status,
        Unread: (row) => row.unread !== undefined && number(row.unread),
        "Lag at last heartbeat": (row) => [meter(row.lag / lagScale, "warn"), number(row.lag)],
        "Last heard": (row) => ago(row.heard_ms_ago),
        "Rate limited": (row) => number(row.over_limit),
      },
      none: empty("No agents are connected", "Start one:", "waggle agent run --id scout"),
    }),
    relays && card("Relays", relayTable(relays)),
  ];
}
