#include "features/tasks/rate.h"

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

namespace waggle {

BOOST_AUTO_TEST_SUITE(rates)

BOOST_AUTO_TEST_CASE(a_rate_has_several_spellings) {
  for (const char* text : {"60/m", "60/1m", "60/minute", "60/min", "60/60s"})
    BOOST_TEST(to_text(parse_rate(text).value()) == "60/m");
  for (const char* text : {"", "60", "60/", "60/5", "/m", "0/m", "-1/m", "1/0s", "1/32d", "1/x"})
    BOOST_TEST(!parse_rate(text).has_value(), text);
}

BOOST_AUTO_TEST_CASE(a_start_is_never_early_and_at_most_a_hundredth_late) {
  for (const std::uint32_t limit : {1U, 7U, 60U, 2'000U}) {
    std::mt19937 random(limit);
    RecentStarts recent;
    std::vector<Instant> all;
    Instant now{1};
    for (int n = 0; n < 5'000; ++n) {
      const Instant room = recent.room_at({limit, 60'000});
      const Instant exact = all.size() < limit ? now : all[all.size() - limit] + Millis{60'000};
      now = std::max(room, now + Millis{static_cast<std::int64_t>(random() % 50)});
      BOOST_REQUIRE((now >= exact && room <= exact + Millis{600}));
      recent.add(all.emplace_back(now), Millis{60'000});
    }
    BOOST_TEST(recent.encode(now, 0).size() < 512U);
  }
}

BOOST_AUTO_TEST_CASE(starts_count_for_a_longer_window_at_most_a_quarter_too_long) {
  constexpr std::int64_t kHour = 3'600'000;
  RecentStarts recent;
  for (std::int64_t at = 0; at <= 5 * kHour; at += 1'000) recent.add(Instant{at}, Millis{1'000});
  const std::int64_t room = recent.room_at({3'601, 2 * kHour}).millis;
  BOOST_TEST((room >= 6 * kHour && room <= 6 * kHour + kHour / 4), room);
  BOOST_TEST(recent.encode(recent.last(), 0).size() < 512U);
}

BOOST_AUTO_TEST_CASE(a_restart_counts_the_downtime_beyond_a_margin) {
  RecentStarts recent;
  recent.add(Instant{7}, Millis{60'000});
  const std::string stored = recent.encode(Instant{7}, 1'000'000);
  const auto wait_at = [&](std::int64_t wall) {
    return RecentStarts::decode(stored, Instant{0}, wall).value().room_at({1, 60'000}).millis;
  };
  BOOST_TEST(wait_at(0) == 60'000);
  BOOST_TEST(wait_at(1'010'000) == 60'000);
  BOOST_TEST(wait_at(1'050'000) == 20'000);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
