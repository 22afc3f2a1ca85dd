#include <cstdint>
#include <memory>

#include <boost/test/unit_test.hpp>

#include "tests/coordinator/bench_of_core.h"

namespace waggle::retention_test {
namespace {

// Two commits, 20 s apart, under a retention period of 100 s.
struct AgingSwarm {
  CoordinatorOptions options = CoreBench::defaults();
  std::unique_ptr<CoreBench> bench;
  CoordinatorState stored;

  AgingSwarm() {
    options.tombstone_millis = 100'000;
    bench = std::make_unique<CoreBench>(options);
    const Welcome welcome = bench->join("a");
    bench->submit("a", welcome, {CoreBench::put(1, "k", "one", welcome)});
    bench->wait(20'000);
    bench->submit("a", welcome, {CoreBench::put(2, "k", "two", welcome, 1)});
    stored = bench->stored();
    stored.swarms = {*bench->rows<SwarmRow>().at(0)};
  }

  // Starts another coordinator from the stored rows, and lets it run until that time.
  std::uint64_t floor_after_restart(std::int64_t wall_millis) {
    bench = std::make_unique<CoreBench>(options, stored);
    bench->now.wall_millis = wall_millis - 2'000;
    bench->wait(0);
    bench->wait(2'000);
    for (const SwarmRow* row : bench->rows<SwarmRow>()) stored.swarms = {*row};
    return stored.swarms.at(0).floor.value();
  }
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(revisions_keep_their_age_across_restarts, AgingSwarm) {
  BOOST_TEST(floor_after_restart(1'100'000) == 0U);
  BOOST_TEST(floor_after_restart(1'100'001) == 1U);
  BOOST_TEST(floor_after_restart(1'120'000) == 1U);
  BOOST_TEST(floor_after_restart(1'120'001) == 2U);
}

BOOST_FIXTURE_TEST_CASE(a_clock_that_was_set_back_delays_retention_by_one_period, AgingSwarm) {
  BOOST_TEST(floor_after_restart(500'000) == 0U);
  BOOST_TEST(floor_after_restart(600'001) == 2U);
}

}  // namespace waggle::retention_test
