#pragma once

// A client reaches a shard, rather than a swarm, by naming the swarm "~shard:N". It is routed like
// a swarm that does not exist, and can only be queried.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/parse_number.h"

namespace waggle {

inline constexpr std::string_view kShardNamePrefix = "~shard:";

[[nodiscard]] inline std::string shard_name(std::uint64_t shard) {
  return std::string(kShardNamePrefix) + std::to_string(shard);
}

// Returns nothing for an ordinary swarm.
[[nodiscard]] inline std::optional<std::int64_t> shard_named(const SwarmId& swarm) {
  const std::string& name = swarm.value();
  if (!name.starts_with(kShardNamePrefix)) return std::nullopt;
  return parse_number<std::uint16_t>(std::string_view(name).substr(kShardNamePrefix.size()));
}

}  // namespace waggle
