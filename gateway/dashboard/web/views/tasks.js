// The task queue.

import { h } from "../core/dom.js";
import { query } from "../core/queries.js";
import { route } from "../core/route.js";
import { act, actionButton } from "../ui/actions.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { titledValue } from "../ui/values.js";
import { badge, card, empty, facts, itemLink, loaded, split } from "../ui/widgets.js";

const STAGES = {
  Unfinished: "",
  Ready: "ready",
  Held: "held",
  Waiting: "waits",
  Retrying: "later",
  Dead: "dead",
  Ended: "ended",
};

/** @param {TaskDetail} task */
function actions({ id, state }) {
  const args = { task_id: id };
  const retry = () => act("task_retry", args, `Task ${id} is back in the queue.`);
  const cancel = () =>
    confirm(`Cancel task ${id}?`) && act("task_cancel", args, `Cancelled task ${id}.`);
  return h(
    "div.toolbar",
    {},
    state === "dead" && actionButton("Retry", retry, true),
    actionButton("Cancel task", cancel),
  );
}

/** @param {TaskDetail} task */
function details(task) {
  return card(
    task.title,
    facts({
      Id: task.id,
      State: badge(task.holder ? "held" : task.state),
      Worker: task.label ?? task.holder,
      "Added by": task.by,
      Priority: task.priority ?? 0,
      "Failed attempts": task.attempts,
      Needs: task.needs?.join(", "),
      After: task.after?.map((id) => [itemLink(id, id), " "]),
    }),
    task.failures?.map(({ by, why }) => h("p.banner.bad", {}, `${by}: ${why || "failed"}`)),
    titledValue("Body", task.body),
    titledValue("Result", task.result),
    ["open", "dead"].includes(task.state) && actions(task),
  );
}

export function tasks() {
  const { id, state = "active" } = route().params;
  const list = listing(query("task_page", { ...pageArgs(), state }, { keep: true }), {
    idOf: (row) => row.id,
    columns: {
      Task: (row) => itemLink(row.id, row.id),
      Title: (row) => row.title,
      Stage: (row) => badge(row.state),
      Worker: (row) => row.holder,
    },
    none: empty("No unfinished tasks", "Add one:", "waggle task add 'count the words'"),
  });
  return [
    filters("Filter by id", STAGES),
    split(list, id && loaded(query("task_show", { task_id: id }), details)),
  ];
}
