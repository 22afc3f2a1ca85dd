// The swarm's periodic sync rounds.

import { h } from "../core/dom.js";
import { duration, number } from "../core/format.js";
import { query } from "../core/queries.js";
import { badge, card, empty, facts, loaded, timeAgo, timeUntil } from "../ui/widgets.js";

/** @param {Schedule} schedule */
function scheduleCard({ name, keys, last_run, last_outcome, text, ...schedule }) {
  const failed = last_outcome !== null && !["resolved", "unchanged"].includes(last_outcome);
  return h(
    "section.card",
    { key: name },
    h("div.heading", {}, h("h2", {}, name), last_outcome !== null && badge(last_outcome)),
    text && h(failed ? "p.banner.warn" : "p.muted", {}, text),
    facts({
      Keys: keys.map((key, index) => [index > 0 && ", ", h("code.name", {}, key)]),
      Every: duration(schedule.every_ms),
      Priority: schedule.priority,
      "Offers needed": schedule.min_offers > 0 && schedule.min_offers,
      Runs: number(schedule.runs),
      "Last run": last_run ? timeAgo(last_run) : "never",
      "Next run": schedule.running ? "running now" : timeUntil(schedule.next_run),
    }),
  );
}

/** @param {Summary} summary */
export function schedules({ swarm }) {
  const none = empty(
    "No schedules",
    "Add a `[[schedule]]` section to the coordinator's configuration. Seeing schedules needs permission to read every key.",
  );
  return loaded(query("schedule_list"), (list) => {
    const own = list.schedules.filter((schedule) => schedule.swarm === swarm);
    return own.length ? own.map(scheduleCard) : card("", none);
  });
}
