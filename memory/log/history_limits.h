#pragma once

// How much of the operation log a coordinator's store keeps.

#include <cstdint>

namespace waggle {

struct HistoryLimits {
  std::uint64_t bytes = std::uint64_t{128} << 20;  // of all swarms together
  std::int64_t age_millis = std::int64_t{7} * 24 * 3600 * 1000;
};

}  // namespace waggle
