#include "runtime/inherited_attempt.h"

#include <cstdlib>
#include <set>
#include <string>

#include <fmt/ranges.h>

#include "runtime/io/addresses/endpoint.h"

namespace waggle {

std::string canonical_coordinator(std::string_view addresses) {
  const Result<std::vector<Endpoint>> parsed = parse_dial_list(coordinator_or_default(addresses));
  if (!parsed) return std::string(addresses);
  std::set<std::string> texts;
  for (const Endpoint& one : *parsed) texts.insert(one.text());
  return fmt::format("{}", fmt::join(texts, ","));
}

TaskAttempt inherited_attempt(std::string_view swarm, std::string_view coordinator) {
  const auto variable = [](const char* name) {
    const char* const text = std::getenv(name);
    return std::string(text != nullptr ? text : "");
  };
  if (variable("WAGGLE_FENCE_TOKEN").empty() || swarm != variable(kTaskSwarmVariable) ||
      (!coordinator.empty() &&
       canonical_coordinator(coordinator) != canonical_coordinator(variable("WAGGLE_COORDINATOR"))))
    return {};
  return parse_attempt(variable(kTaskVariable) + '@' + variable(kTaskTokenVariable))
      .value_or(TaskAttempt());
}

}  // namespace waggle
