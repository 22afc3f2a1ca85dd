// The task queue.

import { query } from "../core/queries.js";
import { route } from "../core/route.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { agentLink, backLink, badge, empty, itemLink } from "../ui/widgets.js";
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

export function tasks() {
  const { id, state = "active" } = route().params;
  if (id) return [backLink("All tasks"), taskPage(id)];
  const list = listing(query("task_page", { ...pageArgs(), state }, { keep: true }), {
    idOf: (row) => row.id,
    columns: {
      Task: (row) => itemLink(row.id, row.id),
      Title: (row) => row.title,
      Stage: (row) => badge(row.state),
      Worker: (row) => row.agent && agentLink(row.agent, row.holder),
    },
    none: empty("No unfinished tasks", "Add one:", "waggle task add 'count the words'"),
  });
  return [filters("Filter by id", STAGES), list];
}
