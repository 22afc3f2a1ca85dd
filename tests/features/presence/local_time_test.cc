#include <chrono>
#include <string>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "features/presence/checks.h"
#include "features/presence/timetable.h"
#include "features/time_zones/time_zone.h"

namespace waggle::presence::local_time_test {
namespace {

using namespace std::chrono_literals;
using enum Weekday;

constexpr const char* kBerlin = "Europe/Berlin";

std::int64_t at(std::chrono::sys_days day, Duration time = {}) {
  return (day + time).time_since_epoch().count();
}

// When the window opens and closes within three days, in hours from midnight UTC: "+8 -16 ".
std::string edges(const TimeWindow& window, std::chrono::sys_days day) {
  const Timetable timetable{window};
  BOOST_REQUIRE(check_settings({.timetable = timetable}));
  std::string found;
  for (std::int64_t time = at(day); time < at(day, 72h); time = next_change(timetable, time))
    if (const bool open = is_open(timetable, time); open != is_open(timetable, time - 1))
      found += fmt::format("{}{} ", open ? '+' : '-', static_cast<double>(time - at(day)) / 3.6e6);
  return found;
}

TimeWindow daily_in_berlin(Duration opens, Duration length) {
  return {TimeZone::find(kBerlin)->from_local(at(2020y / 1 / 1, opens)).value(), 0, 24h, length,
          kBerlin};
}

BOOST_AUTO_TEST_SUITE(local_time_test)

BOOST_AUTO_TEST_CASE(a_daily_window_keeps_its_local_time_when_the_clocks_change) {
  BOOST_TEST(edges(daily_in_berlin(9h, 8h), 2024y / 3 / 30) == "+8 -16 +31 -39 +55 -63 ");
  BOOST_TEST(edges(daily_in_berlin(9h, 8h), 2024y / 10 / 26) == "+7 -15 +32 -40 +56 -64 ");
}

BOOST_AUTO_TEST_CASE(a_window_across_midnight_belongs_to_its_first_day_and_ends_by_the_clock) {
  TimeWindow night = daily_in_berlin(22h, 6h);
  night.weekdays.push_back(kSaturday);
  BOOST_TEST(edges(night, 2024y / 3 / 30) == "+21 -26 ");
  night.every = {};
  BOOST_TEST(edges(night, 2024y / 10 / 26) == "+20 -27 ");
}

BOOST_AUTO_TEST_CASE(a_window_is_open_whenever_the_clock_shows_a_time_inside_it) {
  BOOST_TEST(edges(daily_in_berlin(2h, 30min), 2024y / 3 / 30) == "+1 -1.5 +48 -48.5 ");
  BOOST_TEST(edges(daily_in_berlin(150min, 1h), 2024y / 3 / 30) ==
             "+1.5 -2.5 +25 -25.5 +48.5 -49.5 ");
  BOOST_TEST(edges(daily_in_berlin(2h, 30min), 2024y / 10 / 26) ==
             "+0 -0.5 +24 -24.5 +25 -25.5 +49 -49.5 ");
}

BOOST_AUTO_TEST_CASE(weekdays_alone_are_whole_local_days) {
  BOOST_TEST(edges({.time_zone = kBerlin, .weekdays = {kSunday}}, 2024y / 10 / 26) == "+22 -47 ");
  // Samoa skipped Friday, 30 December 2011.
  BOOST_TEST(edges({.time_zone = "Pacific/Apia", .weekdays = {kFriday}}, 2011y / 12 / 29) == "");
}

BOOST_AUTO_TEST_CASE(a_repeating_window_stays_closed_without_its_zone) {
  const TimeWindow window{.time_zone = "Mars/Base", .weekdays = {kSunday}};
  BOOST_TEST(!check_time_zones({.timetable = Timetable{window}}));
  BOOST_TEST(!check_time_zones({.privacy = Privacy{.rules = {{.during = {window}}}}}));
  BOOST_TEST(edges(window, 2024y / 10 / 26) == "");
  BOOST_TEST(!is_open({window}, at(2024y / 10 / 27, 12h)));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence::local_time_test
