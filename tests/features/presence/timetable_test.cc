#include "features/presence/timetable.h"

#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "base/prng.h"
#include "tests/features/presence/test_space.h"

namespace waggle::presence {
namespace {

BOOST_AUTO_TEST_SUITE(timetable_test)

BOOST_AUTO_TEST_CASE(a_timetable_matches_its_periods_laid_out_one_by_one) {
  constexpr std::int64_t kHorizon = 300;
  Prng random(1);
  for (int run = 0; run < 200; ++run) {
    Timetable timetable(1 + random.below(3));
    std::vector<bool> open(kHorizon);
    for (TimeWindow& window : timetable) {
      window.from = random.between(0, 100);
      if (random.chance(1, 2)) window.until = window.from + random.between(1, 150);
      if (random.chance(2, 3)) {
        window.length = Duration(random.between(1, 20));
        window.every = window.length + Duration(random.between(1, 20));
      }
      const std::int64_t end = window.until != 0 ? window.until : kHorizon;
      const bool once = window.every == Duration();
      for (std::int64_t start = window.from; start < end;
           start += once ? end : window.every.count())
        for (std::int64_t t = start; t < std::min(end, once ? end : start + window.length.count());
             ++t)
          open[static_cast<std::size_t>(t)] = true;
    }
    for (std::int64_t t = 0; t + 1 < kHorizon; ++t) {
      const auto index = static_cast<std::size_t>(t);
      BOOST_REQUIRE(is_open(timetable, t) == open[index]);
      BOOST_REQUIRE(next_change(timetable, t) > t);
      BOOST_REQUIRE(open[index] == open[index + 1] || next_change(timetable, t) == t + 1);
      BOOST_REQUIRE(t < end_of(timetable) || !open[index]);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_recurring_entity_comes_and_goes_and_a_temporary_one_is_removed) {
  constexpr std::int64_t kStart = TestSpace::kStart;
  TestSpace tested;
  tested.set("r", Position::xy(0, 0),
             {.timetable = Timetable{{kStart + 100, 0, Duration(1'000), Duration(300)}}});
  tested.set("t", Position::xy(0, 0), {.timetable = Timetable{{kStart + 200, kStart + 1'200}}});
  for (const auto& [time, present] : {std::pair(99, ""),
                                      {100, "r"},
                                      {200, "rt"},
                                      {399, "rt"},
                                      {400, "t"},
                                      {1'100, "rt"},
                                      {1'200, "r"},
                                      {1'400, ""}}) {
    tested.wait(kStart + time - tested.now.wall_millis);
    BOOST_TEST(tested.names() == present);
    if (time != 200) continue;
    BOOST_TEST(tested.names({.types = {"recurring"}}) == "r");
    BOOST_TEST(tested.names({.types = {"temporary"}}) == "t");
  }
  BOOST_TEST(tested.space.size() == 1U);
  BOOST_TEST(!Matcher::make(tested.space, {.around = "r"}, {AgentId("owner")}).has_value());
}

BOOST_AUTO_TEST_CASE(a_timetable_follows_the_wall_clock_when_it_steps_back) {
  TestSpace tested;
  tested.set("e", Position::xy(0, 0), {.timetable = Timetable{{TestSpace::kStart}}});
  BOOST_TEST(tested.names() == "e");
  tested.now.wall_millis -= 5'000;
  tested.space.advance(tested.now);
  BOOST_TEST(tested.names() == "");
  tested.wait(5'000);
  BOOST_TEST(tested.names() == "e");
}

BOOST_AUTO_TEST_CASE(an_invalid_timetable_is_refused_with_the_cause) {
  const Duration second(1'000);
  const std::pair<Settings, const char*> cases[] = {
      {{.timetable = Timetable{{5}, {}}}, "time window 2: give"},
      {{.timetable = Timetable{{9, 9}}}, "later than"},
      {{.timetable = Timetable{{-1}}}, "1970"},
      {{.timetable = Timetable{{1, 0, {}, second}}}, R"("for" needs "every")"},
      {{.timetable = Timetable{{1, 0, second, second}}}, "shorter"},
      {{.timetable = Timetable{{1, 0, second / 2, second / 4}}}, "one second"},
      {{.timetable = Timetable(33, TimeWindow{1})}, "too many"},
      {{.timetable = Timetable(5, TimeWindow{0, 0, second, second / 2})}, "times per second"},
      {{.type = "recurring", .durable = true}, "with a timetable"},
      {{.type = "recurring", .timetable = Timetable{{1, 2}}}, "recurring"},
      {{.type = "temporary", .timetable = Timetable{{1}}}, "temporary"}};
  TestSpace tested;
  for (const auto& [settings, cause] : cases) {
    const Result<ProfilePtr> refused = tested.profile(settings);
    BOOST_REQUIRE_MESSAGE(!refused, cause);
    BOOST_TEST(refused.error().text.contains(cause), refused.error().text);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence
