#pragma once

// The target that WAGGLE_FUZZ_TARGET selects in the replay program, and its corpus.

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <string_view>

#include "base/check.h"
#include "tests/fuzz/target.h"

namespace waggle::testing {

inline const FuzzTarget& replayed_target() {
  const char* const name = std::getenv("WAGGLE_FUZZ_TARGET");
  const auto found = std::ranges::find(
      fuzz_targets(), std::string_view(name != nullptr ? name : ""), &FuzzTarget::name);
  WAGGLE_CHECK(found != fuzz_targets().end(), "set WAGGLE_FUZZ_TARGET, for example to fuzz_codec");
  return *found;
}

inline std::filesystem::path corpus_folder() {
  return std::filesystem::path(WAGGLE_TEST_DIR) / "corpus" / replayed_target().name;
}

inline void replay_input(std::string_view bytes) {
  replayed_target().try_input(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
}

}  // namespace waggle::testing
