#pragma once

// The target that WAGGLE_FUZZ_TARGET selects in the replay program, and its corpus.

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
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

// By name, so that no test depends on the order in which the file system lists them.
inline std::map<std::string, std::string> read_corpus() {
  std::map<std::string, std::string> files;
  for (const auto& file : std::filesystem::directory_iterator(corpus_folder())) {
    std::ifstream in(file.path(), std::ios::binary);
    files[file.path().filename().string()] = {std::istreambuf_iterator<char>(in), {}};
  }
  return files;
}

inline void replay_input(std::string_view bytes) {
  replayed_target().try_input(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
}

}  // namespace waggle::testing
