#pragma once

// `./dev test --all` runs the long tier, which has further seeds, combinations and sizes. A case
// that belongs only to it has the decorator `*boost::unit_test::label("long")`.

#include <cstdint>
#include <cstdlib>
#include <string_view>

namespace waggle::tier {

inline bool is_long() {
  const char* const tier = std::getenv("WAGGLE_TEST_TIER");
  return tier != nullptr && std::string_view(tier) == "long";
}

inline std::uint64_t pick(std::uint64_t in_short_tier, std::uint64_t in_long_tier) {
  return is_long() ? in_long_tier : in_short_tier;
}

}  // namespace waggle::tier
