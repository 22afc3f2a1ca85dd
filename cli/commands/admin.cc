// `waggle status`, `waggle agent ls`, `waggle compact`.

#include <fmt/format.h>

#include "cli/commands/documents.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/durations.h"
#include "ops/record_json.h"

namespace waggle::cli {

int print_status(const Invocation& call) {
  const auto found = call.executor.query(StatusQuery{});
  if (!found) return fail(found.error(), false);
  std::string text = fmt::format("waggle {} at {}, up {}, epoch {}, level {}{}\n", found->version,
                                 call.options.coordinator, duration_text(found->uptime_millis),
                                 to_hex(found->at.epoch.value()), to_text(found->level),
                                 found->writable ? "" : ", REFUSES WRITES: the disk is full");
  std::vector<std::vector<std::string>> rows = {
      {"SWARM", "REVISION", "FLOOR", "KEYS", "DELETED", "STATE", "AGENTS", "ROUNDS", "DIGEST"}};
  for (const SwarmInfo& swarm : found->swarms)
    rows.push_back({swarm.swarm.value(), std::to_string(swarm.head.value()),
                    std::to_string(swarm.floor.value()), std::to_string(swarm.keys),
                    std::to_string(swarm.tombstones),
                    is_hidden(swarm) ? "hidden" : size_text(swarm.state_bytes),
                    std::to_string(swarm.agents), std::to_string(swarm.open_rounds),
                    is_hidden(swarm) ? "hidden" : to_hex(swarm.digest)});
  text += rows.size() > 1 ? table(rows) : std::string("no swarm yet\n");
  if (call.line.arguments.flag("counters")) {
    rows = {{"COUNTER", "VALUE"}};
    for (const NamedCount& counter : found->counters)
      rows.push_back({counter.name, std::to_string(counter.count)});
    text += '\n' + table(rows);
  }
  return print(text) ? kExitDone : kExitFailure;
}

int print_agents(const Invocation& call) {
  const auto found = call.client.query(AgentsQuery{}, call.options.timeout_millis);
  if (!found) return fail(found.error(), false);
  if (found->agents.empty()) {
    say(fmt::format("no agents in swarm '{}'", call.options.swarm));
    return kExitDone;
  }
  std::vector<std::vector<std::string>> rows = {
      {"AGENT", "ROLE", "HEALTH", "ATTACHED", "REVISION", "HEARD", "OVER LIMIT"}};
  for (const AgentInfo& agent : found->agents)
    rows.push_back({agent.agent.value(), std::string(to_text(agent.role)),
                    std::string(to_text(agent.health)), agent.attached ? "yes" : "no",
                    std::to_string(agent.cursor.revision.value()),
                    duration_text(agent.heard_millis_ago) + " ago",
                    agent.over_limit == 0 ? std::string("-") : std::to_string(agent.over_limit)});
  return print(table(rows)) ? kExitDone : kExitFailure;
}

int print_compaction(const Invocation& call) {
  const auto done =
      call.client.compact(Revision(call.arguments.natural("floor")), call.options.timeout_millis);
  if (!done) return fail(done.error(), false);
  return print_line(fmt::format("floor {}, forgot {}", done->floor.value(),
                                counted(done->forgotten, "deletion")))
             ? kExitDone
             : kExitFailure;
}

}  // namespace waggle::cli
