// When an agent in interval mode syncs.

#include "agent/following/interval_schedule.h"

#include <boost/test/unit_test.hpp>

namespace waggle {

BOOST_AUTO_TEST_SUITE(interval_syncs)

BOOST_AUTO_TEST_CASE(a_catch_up_behind_a_stalled_pull_does_not_wait_for_the_backoff) {
  using enum IntervalSchedule::Action;
  IntervalSchedule schedule{IntervalOptions{}};
  IntervalSchedule::Situation agent{.now = Instant{1'000}, .attached = true};
  const auto time_out = [&] {
    agent.now = schedule.next_wake();
    BOOST_REQUIRE(schedule.advance(agent) == kNone);
    BOOST_REQUIRE(schedule.backing_off());
  };
  BOOST_REQUIRE(schedule.advance(agent) == kPush);
  BOOST_REQUIRE(schedule.advance(agent) == kPull);
  agent.pulling = true;
  time_out();

  // The catch-up starts a sync, which fails too, because the first pull is still running.
  agent.catch_ups = 1;
  BOOST_REQUIRE(schedule.advance(agent) == kPush);
  time_out();
  BOOST_CHECK(schedule.advance(agent) == kNone);

  agent.pulling = false;
  BOOST_CHECK(schedule.advance(agent) == kPush);
  BOOST_CHECK(schedule.advance(agent) == kPull);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
