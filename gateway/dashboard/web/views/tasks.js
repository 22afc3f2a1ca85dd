// The task queue.

import { h } from "../core/dom.js";
import { number } from "../core/format.js";
import { query } from "../core/queries.js";
import { linkWith, route, setParams } from "../core/route.js";
import { act, actionButton } from "../ui/actions.js";
import { filters, listing, table } from "../ui/listing.js";
import {
  agentLink,
  backLink,
  badge,
  card,
  empty,
  itemLink,
  taskLink,
  timeAgo,
  timeUntil,
} from "../ui/widgets.js";
import { taskPage } from "./task.js";

const STAGES = {
  Unfinished: "",
  Ready: "ready",
  Held: "held",
  Waiting: "waits",
  Retrying: "later",
  Dead: "dead",
  Ended: "ended",
};
const ORDERS = { "Oldest first": "", "Newest first": "newest" };
const ROWS_SHOWN = 100; // of groups and of workers

/** @type {(name: string, rows: unknown[], content: Content) => Content} */
const listCard = (name, rows, content) =>
  rows.length > 0 &&
  card(rows.length < ROWS_SHOWN ? name : `First ${ROWS_SHOWN} ${name.toLowerCase()}`, content);

function workersCard() {
  const workers = query("task_workers", { limit: ROWS_SHOWN }).data?.workers ?? [];
  const rows = table(workers, (row) => `${row.worker} ${workers.indexOf(row)}`, {
    Worker: (row) => row.worker,
    State: (row) => badge(row.state),
    Can: (row) => row.can.join(", "),
    "Waits for": (row) => row.waits && row.of.join(", "),
    Holds: (row) => row.holds.map((id, index) => [index > 0 && ", ", taskLink(id)]),
  });
  return listCard("Workers", workers, rows);
}

/** @param {Replies["task_counts"] | undefined} counts */
function stagesWith(counts) {
  if (!counts) return STAGES;
  const { waits, ready, held, later, dead } = counts;
  /** @type {Record<string, number>} */
  const all = { waits, ready, held, later, dead, "": waits + ready + held + later + dead };
  return Object.fromEntries(
    Object.entries(STAGES).map(([label, stage]) => [
      stage in all ? `${label} ${number(all[stage])}` : label,
      stage,
    ]),
  );
}

function groupsCard() {
  const groups = query("task_groups", { limit: ROWS_SHOWN }).data?.groups ?? [];
  const rows = table(groups, (row) => row.group, {
    Group: (row) => h("a", { href: linkWith({ group: row.group, after: "" }) }, row.group),
    State: (row) => badge(row.state),
    Running: (row) => `${row.running}${row.concurrency ? ` of ${row.concurrency}` : ""}`,
    Waiting: (row) => String(row.waiting),
    Rate: (row) => row.rates.join(", "),
    Opens: (row) => row.next_start_at && timeUntil(row.next_start_at),
    Action: ({ group, state }) =>
      state === "paused"
        ? actionButton("Resume group", () => act("task_resume", { group }, `Resumed ${group}.`))
        : actionButton("Pause group", () => act("task_pause", { group }, `Paused ${group}.`)),
  });
  return listCard("Groups", groups, rows);
}

export function tasks() {
  const { id, match, after, group, state = "active", order = "oldest" } = route().params;
  if (id) return [backLink("All tasks"), taskPage(id)];
  const page = query("task_page", { search: match, state, order, after, group }, { keep: true });
  const counts = query("task_counts", { search: match, group }, { keep: true }).data;
  const hidden = empty("No tasks that you may read", "The access rules hide any others.");
  const list = listing(page, {
    idOf: (row) => row.id,
    columns: {
      Task: (row) => itemLink(row.id, row.id),
      Title: (row) => row.title,
      Stage: (row) => badge(row.held_back ?? row.state),
      Group: (row) => row.group,
      "Last failure": (row) => row.why,
      Added: (row) => row.added_at && timeAgo(row.added_at),
      Worker: (row) => row.agent && agentLink(row.agent, row.holder),
    },
    none: counts?.restricted
      ? hidden
      : empty("No unfinished tasks", "Add one:", "waggle task add 'count the words'"),
  });
  const byGroup = h("input", {
    key: "group",
    type: "text",
    placeholder: "Group",
    "aria-label": "Filter by group",
    value: group ?? "",
    oninput: (event) => setParams({ group: event.target.value, after: "" }),
  });
  const retryAll = () =>
    confirm("Retry all dead tasks that match the filters, also on other pages?") &&
    act("task_retry_all", { search: match, group }, ({ retried }) =>
      retried.length
        ? `Tasks back in the queue: ${number(retried.length)}.`
        : "No dead task matches, so none was retried.",
    );
  const hasDead = page.data?.items.some((row) => row.state === "dead");
  const more = [byGroup, hasDead && actionButton("Retry all dead", retryAll)];
  return [
    filters("Filter by id or title", stagesWith(counts), ORDERS, more),
    list,
    workersCard(),
    groupsCard(),
  ];
}
