// Text output of `waggle schedule`.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/input/durations.h"

namespace waggle::cli {

int print_schedules(const Invocation& /*call*/, const Arguments& reply) {
  TableRows rows = {{"NAME", "SWARM", "KEYS", "EVERY", "RUNS", "NEXT RUN", "LAST RESULT"}};
  for (const Arguments& schedule : items_of(reply, "schedules")) {
    std::string last = schedule.text("last_outcome");
    if (last == "null") last = "-";
    if (!schedule.text("text").empty()) last += ": " + schedule.text("text");
    std::string work = fmt::format("{}", fmt::join(schedule.texts("keys"), ","));
    if (const Json* title = schedule.find("task_title"); title != nullptr && !title->is_null())
      work = "task: " + schedule.text("task_title");
    const std::string every =
        schedule.integer("every_ms") > 0
            ? duration_text(schedule.integer("every_ms"))
            : fmt::format("{} ({})", schedule.text("cron"), schedule.text("time_zone"));
    if (schedule.flag("stalled")) last += " (stalled)";
    std::string next = schedule.flag("paused") ? "paused" : schedule.text("next_run");
    if (next == "null") next = "-";
    rows.push_back({printable(schedule.text("name")), schedule.text("swarm"), printable(work, 40),
                    printable(every), schedule.text("runs"),
                    next + (schedule.flag("running") ? " (running)" : ""), printable(last)});
  }
  if (reply.has("text")) say(reply.text("text"));
  if (reply.has("text") && rows.size() == 1) return kExitDone;
  return print_table(rows, "no schedules; add one with `waggle schedule add`");
}

// The reply quotes the id of the task, if one was added.
int print_schedule_run(const Invocation& /*call*/, const Arguments& reply) {
  const std::string text = reply.text("text");
  const std::size_t start = text.find('\'') + 1;
  return start == 0 || print(text.substr(start, text.rfind('\'') - start) + '\n') ? kExitDone
                                                                                  : kExitFailure;
}

}  // namespace waggle::cli
