#include "features/tasks/ready_tasks.h"

#include <algorithm>
#include <string>

#include <boost/test/unit_test.hpp>

#include "base/glob.h"
#include "base/prng.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(ready_tasks)

struct ReadyFixture {
  void add(const std::string& prefix, std::uint64_t count, std::int64_t rank = 0) {
    for (; count > 0; --count) {
      last = last.next();
      ready.insert({rank, last, prefix + std::to_string(last.value())});
    }
  }

  ReadyTasks ready;
  Revision last;
};

BOOST_FIXTURE_TEST_CASE(draining_by_glob_passes_the_other_tasks_only_once, ReadyFixture) {
  add("other", 2'000);
  add("wanted", 100);
  for (int i = 0; i < 200; ++i) {
    if (i % 2 == 0) add("wanted", 1, -1);
    const auto* first = ready.first_match("wanted*");
    BOOST_REQUIRE(first != nullptr);
    BOOST_TEST(first->priority_downwards == (i % 2 == 0 ? -1 : 0));
    ready.erase(ReadyTasks::Place(*first));
  }
  BOOST_TEST((ready.first_match("wanted*") == nullptr));
  BOOST_TEST(ready.skipped() == 2'000U);
}

BOOST_FIXTURE_TEST_CASE(a_resumed_search_finds_what_a_full_scan_finds, ReadyFixture) {
  Prng random(1);
  add("other", 200);
  for (int round = 0; round < 60; ++round) {
    add(std::to_string(random.below(4)), random.below(round % 4 == 0 ? 400 : 20),
        random.between(-1, 1));
    const std::string glob = round % 7 == 0 ? "?*5" : std::to_string(random.below(4)) + "*";
    for (std::uint64_t left = random.below(500); left > 0; --left) {
      const auto expected = std::ranges::find_if(
          ready.places(), [&](const auto& place) { return glob_match(glob, place.id); });
      const auto* first = ready.first_match(glob);
      BOOST_REQUIRE(first == (expected == ready.places().end() ? nullptr : &*expected));
      if (first == nullptr) break;
      ready.erase(ReadyTasks::Place(*first));
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
