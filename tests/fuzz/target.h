#pragma once

// The registry of fuzz targets. A fuzzer links one target, and the replay program links all.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace waggle::testing {

// Inputs by file name, one of each form that the target knows. A fuzzer finds inputs near them much
// sooner than from nothing.
using Seeds = std::map<std::string, std::string>;

struct FuzzTarget {
  std::string_view name;  // of its source file and its corpus
  void (*try_input)(const std::uint8_t* data, std::size_t size) = nullptr;
  Seeds (*seeds)() = nullptr;
  // For a target that drives a core: the states that its corpus must reach.
  std::vector<std::string> (*to_reach)() = nullptr;
};

inline std::vector<FuzzTarget>& fuzz_targets() {
  static std::vector<FuzzTarget> targets;
  return targets;
}

// Returns a value so that it can initialize a constant.
inline bool add_fuzz_target(const FuzzTarget& target) noexcept {
  fuzz_targets().push_back(target);
  return true;
}

// How often the inputs so far have reached each state.
using Reached = std::map<std::string, std::uint64_t>;
inline Reached& reached() {
  static Reached counts;
  return counts;
}

}  // namespace waggle::testing
