#pragma once

// Several processes can act for one agent at a time, such as two editor windows with one
// configuration. The first is "planner", the others are its instances "planner~2", "planner~3" and
// so on. Each is a member of its own, with the key and the rights of the agent.

#include <string>

#include "base/ids.h"
#include "base/limits.h"
#include "base/status.h"

namespace waggle {

// Instance 1 is the agent itself. Fails if the number does not fit into an id behind the name.
[[nodiscard]] inline Result<AgentId> instance_of(const AgentId& agent, unsigned number) {
  if (number <= 1) return agent;
  AgentId id(agent.value() + "~" + std::to_string(number));
  if (id.value().size() <= limits::kIdBytes) return id;
  return failed(Code::kConflict, "agent '" + agent.value() +
                                     "' is already running, and its name leaves no room for the "
                                     "number of another instance; use a shorter name");
}

// Returns `id` itself if it does not name an instance.
[[nodiscard]] inline AgentId owner_of_instance(const AgentId& id) {
  const std::string& text = id.value();
  const std::size_t mark = text.find_last_not_of("0123456789");
  const bool numbered =
      mark != std::string::npos && mark > 0 && mark + 1 < text.size() && text[mark] == '~';
  return numbered ? AgentId(text.substr(0, mark)) : id;
}

}  // namespace waggle
