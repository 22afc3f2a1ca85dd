#include "runtime/inherited_attempt.h"

#include <cstdlib>
#include <string>

namespace waggle {

TaskAttempt inherited_attempt(std::string_view swarm, std::string_view coordinator) {
  const auto variable = [](const char* name) {
    const char* const text = std::getenv(name);
    return std::string(text != nullptr ? text : "");
  };
  if (variable("WAGGLE_FENCE_TOKEN").empty() || swarm != variable(kTaskSwarmVariable) ||
      (!coordinator.empty() && coordinator != variable("WAGGLE_COORDINATOR")))
    return {};
  return parse_attempt(variable(kTaskVariable) + '@' + variable(kTaskTokenVariable))
      .value_or(TaskAttempt());
}

}  // namespace waggle
