// A task and its descendants on a timeline, with their costs.

import { h } from "../core/dom.js";
import { duration, number } from "../core/format.js";
import { query } from "../core/queries.js";
import { act, actionButton } from "../ui/actions.js";
import { table } from "../ui/listing.js";
import { badge, card, facts, loaded, muted, taskLink, toneOf } from "../ui/widgets.js";

const TASKS_SHOWN = 200;

/** @type {(task: TreeTask, from: number, length: number) => VNode} */
function timeline(task, from, length) {
  /** @type {(start: number, end: number | undefined, tone: string, title: string) => VNode} */
  const bar = (start, end, tone, title) => {
    const share = (/** @type {number} */ millis) => `${Math.min((100 * millis) / length, 100)}%`;
    const width = share(Math.max((end ?? Date.now()) - start, 0));
    return h(`span.${tone}`, { title, style: `left: ${share(start - from)}; width: ${width}` });
  };
  return h(
    "span.timeline",
    {},
    bar(task.added_at ?? from, task.ended_at, "queued", "In the queue"),
    task.runs.map(({ worker, outcome, started_ms, ended_ms }) =>
      bar(started_ms ?? ended_ms ?? from, ended_ms, toneOf(outcome), `${worker}: ${outcome}`),
    ),
  );
}

/** @param {TreeTask} task */
const workTime = ({ runs }) =>
  runs.reduce((sum, { started_ms, ended_ms = Date.now() }) => {
    return sum + Math.max(ended_ms - (started_ms ?? ended_ms), 0);
  }, 0);

/** @param {TreeTask} top */
function budgetButton({ id, budget }) {
  const ask = () => {
    const amount = prompt("New budget", String(budget));
    return amount && act("task_budget", { task_id: id, amount }, `Changed the budget of ${id}.`);
  };
  return budget !== undefined && h("div.toolbar", {}, actionButton("Change budget", ask));
}

/**
 * Nothing is shown for a task without children, costs or a budget.
 * @type {(id: string, isOpen: boolean) => Content}
 */
export function treeCard(id, isOpen) {
  return loaded(query("task_tree", { task_id: id, limit: TASKS_SHOWN }), ({ tasks }) => {
    const [top] = tasks;
    if (top.tasks === 1 && top.spent === 0 && top.budget === undefined) return false;
    const from = top.added_at ?? 0;
    const length = Math.max(...tasks.map((task) => task.ended_at ?? Date.now()), from + 1) - from;
    return card(
      "Tree",
      facts({
        Tasks: number(top.tasks),
        Time: tasks.length === top.tasks && duration(length),
        Spent: `${top.spent}${top.budget === undefined ? "" : ` of ${top.budget}`}`,
        Descendants: top.tree_cancelled && badge("cancelled"),
      }),
      table(tasks, (row) => row.id, {
        Task: (row) => h("span", { style: `padding-left: ${row.depth}em` }, taskLink(row.id)),
        Title: (row) => row.title,
        Stage: (row) => badge(row.held_back ?? row.state),
        Worked: (row) => row.runs.length > 0 && duration(workTime(row)),
        Cost: (row) => String(row.cost),
        Timeline: (row) => timeline(row, from, length),
      }),
      top.tasks > tasks.length && muted(`${number(top.tasks - tasks.length)} more not shown`),
      isOpen && budgetButton(top),
    );
  });
}
