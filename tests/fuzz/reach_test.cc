// The corpus of a target that drives a core comes to every part of it: one that only ever hears "no
// session" would pass all other tests. And chance does not trip it, however it goes on: the bytes
// of such a target are choices, so any will do. WAGGLE_RUNS: so many inputs instead of a few.
//
// With WAGGLE_WRITE_CORPUS=1, each input that reaches a part which the corpus missed is added to
// it.

#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/prng.h"
#include "tests/fuzz/replay.h"

namespace waggle::testing::reach_test {
namespace {

std::vector<std::string> not_reached() {
  std::vector<std::string> parts = replayed_target().to_reach();
  std::erase_if(parts, [](const std::string& what) { return reached().contains(what); });
  return parts;
}

}  // namespace

BOOST_AUTO_TEST_CASE(corpus_and_chance_reach_every_part_of_the_core) {
  const char* const wanted = std::getenv("WAGGLE_RUNS");
  const std::uint64_t runs = wanted == nullptr ? 200 : std::strtoull(wanted, nullptr, 10);
  const char* const kept = std::getenv("WAGGLE_KEEP");  // a file: the input that is run
  std::vector<std::string> all;
  for (const auto& [name, bytes] : read_corpus()) replay_input(all.emplace_back(bytes));
  Prng prng(wanted == nullptr ? 9 : runs);
  for (std::uint64_t i = 0; i < runs; ++i) {
    // Half of the time it goes on from somewhere in the corpus.
    std::string bytes;
    if (prng.below(2) == 1) {
      const std::string& begun = all[prng.below(all.size())];
      bytes = begun.substr(0, prng.below(begun.size() + 1));
    }
    for (std::uint64_t more = prng.below(3'000); more > 0; --more)
      bytes.push_back(static_cast<char>(prng.next()));
    if (kept != nullptr) std::ofstream(kept, std::ios::binary | std::ios::trunc) << bytes;
    const std::vector<std::string> missed = not_reached();
    replay_input(bytes);
    if (std::getenv("WAGGLE_WRITE_CORPUS") == nullptr) continue;
    for (const std::string& what : missed)
      if (reached().contains(what))
        std::ofstream(corpus_folder() / what, std::ios::binary) << bytes;
  }
  for (const auto& [name, count] : reached()) BOOST_TEST_MESSAGE(name << " " << count);
  BOOST_CHECK_MESSAGE(
      not_reached().empty(),
      fmt::format("no input comes to {}; run this test with WAGGLE_WRITE_CORPUS=1 WAGGLE_RUNS=5000",
                  fmt::join(not_reached(), ", ")));
}

}  // namespace waggle::testing::reach_test
