// The task queue.

import { query } from "../core/queries.js";
import { route } from "../core/route.js";
import { filters, listing } from "../ui/listing.js";
import { agentLink, backLink, badge, empty, itemLink, timeAgo } from "../ui/widgets.js";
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

export function tasks() {
  const { id, match, after, state = "active", order = "oldest" } = route().params;
  if (id) return [backLink("All tasks"), taskPage(id)];
  const args = { search: match, state, order, after };
  const list = listing(query("task_page", args, { keep: true }), {
    idOf: (row) => row.id,
    columns: {
      Task: (row) => itemLink(row.id, row.id),
      Title: (row) => row.title,
      Stage: (row) => badge(row.state),
      Added: (row) => row.added_at && timeAgo(row.added_at),
      Worker: (row) => row.agent && agentLink(row.agent, row.holder),
    },
    none: empty("No unfinished tasks", "Add one:", "waggle task add 'count the words'"),
  });
  return [filters("Filter by id or title", STAGES, ORDERS), list];
}
