// One task: its times, attempts and dependencies.

import { h } from "../core/dom.js";
import { duration, number } from "../core/format.js";
import { ONCE, query } from "../core/queries.js";
import { act, actionButton } from "../ui/actions.js";
import { table } from "../ui/listing.js";
import { titledValue, valueBlock } from "../ui/values.js";
import {
  agentLink,
  badge,
  card,
  facts,
  loaded,
  meter,
  muted,
  taskLink,
  timeAgo,
  timeUntil,
  toneOf,
} from "../ui/widgets.js";
import { treeCard } from "./task_tree.js";

/** @type {(task: TaskDetail, links: Replies["task_links"]) => VNode} */
function actions({ id, state, stage, priority = 0 }, { dependent_count, tree_open }) {
  const args = { task_id: id };
  const retry = () => act("task_retry", args, `Task ${id} is back in the queue.`);
  const dependents = dependent_count > 0 || tree_open;
  const others = tree_open ? "its descendants and all tasks" : "all tasks";
  const cancel = () =>
    confirm(
      `Cancel task ${id}${dependents ? `, and ${others} that cannot run without it` : ""}?`,
    ) && act("task_cancel", { ...args, dependents }, `Cancelled task ${id}.`);
  /** @param {Args} fields */
  const change = (fields) => act("task_change", { ...args, ...fields }, `Changed task ${id}.`);
  const askPriority = () => {
    const given = prompt("Priority, from -1000 to 1000", String(priority));
    return given && change({ priority: Number(given) });
  };
  return h(
    "div.toolbar",
    {},
    state === "dead" && actionButton("Retry", retry, true),
    stage === "later" && actionButton("Start now", () => change({ not_before: "0s" }), true),
    state === "open" && stage !== "held" && actionButton("Change priority", askPriority),
    actionButton("Cancel task", cancel),
  );
}

/** @type {(task: TaskDetail, links: Replies["task_links"]) => boolean} */
const isUnfinished = (task, links) => ["open", "dead"].includes(task.state) || links.tree_open;

/** @type {(task: TaskDetail, links: Replies["task_links"]) => VNode} */
function summary(task, links) {
  const stage = links.held_back ?? links.stage;
  const { added_at, ended_at, retry_at } = task;
  return card(
    task.title,
    facts({
      Id: task.id,
      Stage: badge(stage),
      "Added by": agentLink(task.by),
      Added: timeAgo(added_at),
      "Next attempt": stage === "later" && retry_at && timeUntil(retry_at),
      "Ended by": task.ended_by && agentLink(task.ended_by),
      Ended: ended_at && timeAgo(ended_at),
      "Total time": ended_at && duration(ended_at - added_at),
      "Failed attempts": `${task.attempts ?? 0} of at most ${task.retries + 1}`,
      Priority: task.priority ?? 0,
      Parent: task.parent && taskLink(task.parent),
      Customer: task.fair,
      Group: task.group,
      Rate: task.rate,
      Needs: task.needs?.join(", "),
    }),
    titledValue("Body", task.body),
    titledValue("Result", task.result),
    titledValue("Steps", task.steps),
    isUnfinished(task, links) && actions(task, links),
  );
}

/**
 * The bar spans the task's life, so its empty parts are time spent in the queue.
 * @type {(attempt: Attempt, task: TaskDetail) => VNode}
 */
function attemptItem({ worker, outcome, why, output, started_ms, ended_ms }, task) {
  const end = ended_ms ?? Math.max(Date.now(), started_ms ?? 0);
  const life = Math.max(1, (task.ended_at ?? Math.max(Date.now(), end)) - task.added_at);
  return h(
    "div.answer.attempt",
    {},
    h("div.heading", {}, agentLink(worker), badge(outcome)),
    facts({
      Started: started_ms && timeAgo(started_ms),
      Ended: ended_ms && timeAgo(ended_ms),
      [ended_ms ? "Took" : "Running for"]: started_ms && duration(end - started_ms),
    }),
    started_ms &&
      meter((end - started_ms) / life, toneOf(outcome), (started_ms - task.added_at) / life),
    why && valueBlock(why),
    output && [h("h3", {}, "Output"), valueBlock(output)],
  );
}

/** @param {TaskDetail} task */
function attempts(task) {
  const options = { ...ONCE, version: `${task.version} ${task.token}` };
  const earlier = (task.attempts ?? 0) - (task.failures?.length ?? 0);
  return loaded(query("task_attempts", { task_id: task.id }, options), ({ items }) => [
    earlier > 0 && muted(`Earlier failures that are no longer kept: ${number(earlier)}`),
    items.length ? items.map((item) => attemptItem(item, task)) : muted("No attempts so far."),
  ]);
}

/** @type {(tasks: Task[], none: string) => VNode} */
const relatedTasks = (tasks, none) =>
  tasks.length
    ? table(tasks, (row) => row.id, {
        Task: (row) => taskLink(row.id),
        Title: (row) => row.title,
        Stage: (row) => badge(row.held_back ?? row.state),
      })
    : muted(none);

/** @type {(task: TaskDetail, links: Replies["task_links"]) => VNode} */
function dependencies(task, { after, dependents, dependent_count }) {
  const named = [...(task.after ?? []), ...(task.after_tree ?? [])];
  const missing = named.filter((id) => !after.some((other) => other.id === id));
  return h(
    "div.stack",
    {},
    card(
      task.always ? "Runs after these, even if they fail" : "Runs after",
      (after.length > 0 || !missing.length) && relatedTasks(after, "It depends on no task."),
      missing.length > 0 && muted(`No longer kept, or not readable: ${missing.join(", ")}`),
    ),
    card(
      "Needed by",
      relatedTasks(dependents, "No unfinished task depends on it."),
      dependent_count > dependents.length &&
        muted(`${number(dependent_count - dependents.length)} more not shown`),
    ),
  );
}

/** @param {string} id */
export function taskPage(id) {
  const related = query("task_links", { task_id: id });
  return loaded(query("task_show", { task_id: id }), (task) =>
    loaded(related, (links) => [
      summary(task, links),
      treeCard(id, isUnfinished(task, links)),
      h("div.columns.top", {}, card("Attempts", attempts(task)), dependencies(task, links)),
    ]),
  );
}
