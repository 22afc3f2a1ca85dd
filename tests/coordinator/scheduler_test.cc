#include "coordinator/rounds/scheduler.h"

#include <boost/test/unit_test.hpp>

namespace waggle {

BOOST_AUTO_TEST_CASE(a_schedule_skips_the_start_times_that_pass_during_a_run) {
  Scheduler scheduler({{"jobs", SwarmId("s"), {Key("*")}, 100}});
  BOOST_TEST(scheduler.start_due(Instant{0}).empty());
  BOOST_TEST(scheduler.start_due(Instant{99}).empty());
  BOOST_TEST(scheduler.start_due(Instant{100}).size() == 1U);
  BOOST_TEST(scheduler.start_due(Instant{300}).empty());
  BOOST_TEST((scheduler.next_wake() == Instant::never()));

  SyncReport report;
  report.outcome = RoundOutcome::kTimeout;
  scheduler.finish(0, report, Instant{350}, 1350);
  BOOST_TEST((scheduler.next_wake() == Instant{400}));
  const ScheduleInfo info = scheduler.status(Instant{360}, 1360).at(0);
  BOOST_TEST(info.runs == 1U);
  BOOST_TEST(info.last_outcome == "timeout");
  BOOST_TEST(info.next_wall_millis == 1400);
}

}  // namespace waggle
