#pragma once

// A write can give its key a time to live. The duration travels and is stored as reserved metadata,
// so it survives restarts and snapshots and is replaced by the next write of the whole value.

#include <cstdint>
#include <optional>

#include "base/parse_number.h"
#include "protocol/values/record.h"

namespace waggle {

inline constexpr const char* kTtlMetadata = "~ttl_ms";
inline constexpr std::int64_t kMaxTtlMillis = std::int64_t{100} * 365 * 24 * 3600 * 1000;

// Returns nothing if the entry is missing or is not an integer from 1 to kMaxTtlMillis.
[[nodiscard]] inline std::optional<std::int64_t> ttl_millis_of(const Metadata& metadata) {
  if (metadata.empty()) return std::nullopt;
  const auto found = metadata.find(kTtlMetadata);
  if (found == metadata.end()) return std::nullopt;
  const std::int64_t millis = parse_number<std::int64_t>(found->second).value_or(0);
  if (millis < 1 || millis > kMaxTtlMillis) return std::nullopt;
  return millis;
}

}  // namespace waggle
