#pragma once

// A client reaches a shard, rather than a swarm, by naming the swarm "~shard:N". It is routed like
// a swarm that does not exist, and can only be queried.

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace waggle {

inline constexpr std::string_view kShardNamePrefix = "~shard:";

[[nodiscard]] inline std::string shard_name(std::uint64_t shard) {
  return std::string(kShardNamePrefix) + std::to_string(shard);
}

// Returns nothing for an ordinary swarm.
[[nodiscard]] inline std::optional<std::int64_t> shard_named(const SwarmId& swarm) {
  const std::string& name = swarm.value();
  if (!name.starts_with(kShardNamePrefix)) return std::nullopt;
  const char* const end = name.data() + name.size();
  std::uint16_t shard = 0;
  const auto [rest, error] = std::from_chars(name.data() + kShardNamePrefix.size(), end, shard);
  if (error != std::errc() || rest != end) return std::nullopt;
  return shard;
}

}  // namespace waggle
