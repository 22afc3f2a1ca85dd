#pragma once

// Looks up a counter in a coordinator's status.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "protocol/messages/queries.h"

namespace waggle::cli {

// Returns nothing if the coordinator has no such counter.
[[nodiscard]] inline std::optional<std::uint64_t> status_counter(const QueryResult& status,
                                                                 std::string_view name) {
  const auto found = std::ranges::find(status.counters, name, &NamedCount::name);
  return found == status.counters.end() ? std::nullopt : std::optional(found->count);
}

}  // namespace waggle::cli
