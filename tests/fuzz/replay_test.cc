// Runs a fuzz target without a fuzzer: over its corpus and over damaged copies of it.
//
// With WAGGLE_WRITE_CORPUS=1 in the environment the seeds are written anew first.

#include "tests/fuzz/replay.h"

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

#include <boost/test/unit_test.hpp>

#include "base/prng.h"
#include "tests/tier.h"

namespace waggle::testing::replay_test {
namespace {

std::string damaged(std::string bytes, Prng& prng) {
  for (std::uint64_t times = 1 + prng.below(4); times > 0; --times) {
    if (bytes.empty()) return bytes;
    const std::size_t at = prng.below(bytes.size());
    switch (prng.below(6)) {
      case 0:
        bytes.resize(at);
        break;
      case 1:
        bytes.insert(at, 8, static_cast<char>(prng.next()));
        break;
      case 2:
        bytes.erase(at, 8);
        break;
      case 3:
        bytes[at] = static_cast<char>(prng.next());
        break;
      case 4:
        bytes.append(bytes.substr(at, 64));
        break;
      default:
        bytes[at] ^= static_cast<char>(1U << prng.below(8));
        break;
    }
  }
  return bytes;
}

struct WriteSeeds {
  WriteSeeds() {
    if (std::getenv("WAGGLE_WRITE_CORPUS") == nullptr) return;
    std::filesystem::create_directories(corpus_folder());
    for (const auto& [name, bytes] : replayed_target().seeds())
      std::ofstream(corpus_folder() / name, std::ios::binary) << bytes;
  }
};
BOOST_TEST_GLOBAL_FIXTURE(WriteSeeds);

BOOST_AUTO_TEST_SUITE(replay_test)

BOOST_AUTO_TEST_CASE(the_corpus_has_a_seed_of_each_kind_and_passes) {
  const auto corpus = read_corpus();
  for (const auto& [name, bytes] : replayed_target().seeds())
    BOOST_CHECK_MESSAGE(corpus.contains(name),
                        name << " is missing; run this test with WAGGLE_WRITE_CORPUS=1");
  for (const auto& [name, bytes] : corpus) {
    BOOST_TEST_CONTEXT(name) {
      replay_input(bytes);
    }
  }
}

BOOST_AUTO_TEST_CASE(damaged_copies_of_the_corpus_pass) {
  Prng prng(7);
  for (const auto& [name, bytes] : read_corpus()) {
    BOOST_TEST_CONTEXT(name) {
      for (std::uint64_t i = 0; i < tier::pick(15, 150); ++i) replay_input(damaged(bytes, prng));
    }
  }
}

BOOST_AUTO_TEST_CASE(short_inputs_pass) {
  Prng prng(8);
  for (std::size_t size = 0; size < 200; size += size < 16 ? 1 : tier::pick(13, 1)) {
    std::string bytes(size, '\0');
    replay_input(bytes);
    for (char& byte : bytes) byte = static_cast<char>(prng.next());
    replay_input(bytes);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::testing::replay_test
