// Text output of `waggle schedule ls`.

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/durations.h"

namespace waggle::cli {

int print_schedules(const Invocation& call) {
  const auto result = call.executor.query(SchedulesQuery{});
  if (!result) return fail(result.error(), false);
  if (result->schedules.empty()) {
    say("no schedules; add a [[schedule]] section to the coordinator's configuration");
    return kExitDone;
  }
  std::vector<std::vector<std::string>> rows = {
      {"NAME", "SWARM", "KEYS", "EVERY", "RUNS", "NEXT RUN", "LAST RESULT"}};
  for (const ScheduleInfo& info : result->schedules) {
    std::string keys;
    for (const Key& key : info.schedule.keys) keys += (keys.empty() ? "" : ",") + key.value();
    std::string last = info.runs == 0 ? "-" : info.last_outcome;
    if (!info.last_text.empty()) last += ": " + info.last_text;
    rows.push_back({printable(info.schedule.name), info.schedule.swarm.value(), printable(keys, 40),
                    duration_text(info.schedule.every_millis), std::to_string(info.runs),
                    wall_text(info.next_wall_millis) + (info.running ? " (running)" : ""),
                    printable(last)});
  }
  return print(table(rows)) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
