#include "coordinator/admission/older_agents.h"

#include <fmt/format.h>

#include "base/limits.h"
#include "crdt/extensions.h"

namespace waggle::coord {
namespace {

constexpr std::string_view kNewValues =
    "a decimal counter inside a map, or a JSON element of more than 1 KiB";

}  // namespace

Violation check_no_older_agent(StepContext& step, const SwarmId& swarm, const Key& key) {
  for (const Session* session : step.sessions().of_swarm(swarm))
    if ((session->features & kFeatureTeams) == 0 &&
        session->rights->allows(Act::kRead, key.value()))
      return fmt::format("agent '{}' is too old to read {}; upgrade or stop it first",
                         session->agent.value(), kNewValues);
  return std::nullopt;
}

Violation check_older_reader(const Session& session, const std::vector<Change>& changes,
                             bool copies) {
  if ((session.features & kFeatureTeams) != 0) return std::nullopt;
  for (const Change& change : changes) {
    if (!change.record || !change.record->live()) continue;
    const Value& value = *change.record->value;
    const bool unreadable = excludes_older_agents(value);
    if (unreadable || (copies && decimal_total(value)))
      return fmt::format("this client is too old to read '{}', which holds {}; upgrade it",
                         change.key.value(),
                         unreadable ? kNewValues : std::string_view("a decimal counter"));
  }
  return std::nullopt;
}

Violation OlderAgents::check_can_join(const Rights& rights) {
  while (scanned_ < ledger_.head()) {
    const SwarmState::Scan scan = ledger_.state().changed_since(scanned_, {}, limits::kChunkBytes);
    for (const Change& change : scan.changes) {
      if (change.record->live() && excludes_older_agents(*change.record->value)) {
        unreadable_.insert(change.key);
      } else {
        unreadable_.erase(change.key);
      }
    }
    scanned_ = scan.to;
  }
  // A compaction or a clear removes keys without leaving a change.
  std::erase_if(unreadable_, [this](const Key& key) { return !ledger_.find(key); });
  for (const Key& key : unreadable_)
    if (rights.allows(Act::kRead, key.value()))
      return fmt::format("this agent is too old to read '{}', which holds {}; upgrade it",
                         key.value(), kNewValues);
  return std::nullopt;
}

}  // namespace waggle::coord
