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

inline std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// The random cases of a property test: WAGGLE_SCHEDULES=1 WAGGLE_SEED=7 repeats one.
inline std::uint64_t first_seed() {
  return from_environment("WAGGLE_SEED", 1);
}

inline std::uint64_t schedules(std::uint64_t in_short_tier = 500,
                               std::uint64_t in_long_tier = 20'000) {
  return from_environment("WAGGLE_SCHEDULES", pick(in_short_tier, in_long_tier));
}

}  // namespace waggle::tier
