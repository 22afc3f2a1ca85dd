#include "features/time_zones/time_zone.h"

#include <algorithm>
#include <chrono>

#include <boost/test/unit_test.hpp>

namespace waggle::time_zone_test {
namespace {

BOOST_AUTO_TEST_SUITE(time_zone_test)

BOOST_AUTO_TEST_CASE(only_names_of_the_database_are_zones) {
  for (const char* name : {"UTC", "utc", "Europe/Berlin", "AMERICA/new_york", "Etc/GMT+8"})
    BOOST_TEST(check_time_zone(name).has_value(), name);
  for (const char* name : {"", "Europe", "localtime", "posixrules", "right/UTC", "Factory",
                           "+01:00", "Fixed/UTC+01:00:00", "libc:UTC", "file:UTC", "Europe/../UTC",
                           "Europe//Berlin", "/usr/share/zoneinfo/UTC", "tzdata.zi"})
    BOOST_TEST(!check_time_zone(name), name);
  BOOST_TEST(!check_time_zone(std::string_view("Europe/Berlin\0", 14)));
}

BOOST_AUTO_TEST_CASE(a_local_time_leads_back_to_its_first_moment) {
  for (const char* zone : {"Europe/Berlin", "Europe/Dublin", "Africa/Casablanca", "America/Nuuk",
                           "Australia/Lord_Howe", "Pacific/Apia"}) {
    // Files list changes until 2037 at most, and give a rule for later ones.
    for (std::optional<std::int64_t> change = 0;
         (change = TimeZone::find(zone)->next_change(*change)) && *change < 2'500'000'000'000;) {
      const std::int64_t before = TimeZone::find(zone)->to_local(*change - 1);
      const std::int64_t after = TimeZone::find(zone)->to_local(*change);
      BOOST_REQUIRE(TimeZone::find(zone)->from_local(before) == *change - 1);
      BOOST_REQUIRE(TimeZone::find(zone)->from_local(after) ==
                    *change - std::max<std::int64_t>(before + 1 - after, 0));
      if (after > before + 1) BOOST_REQUIRE(!TimeZone::find(zone)->from_local(after - 1));
    }
  }
}

BOOST_AUTO_TEST_CASE(civil_times_agree_with_the_standard_calendar) {
  for (int day = -800'000; day < 800'000; day += 13) {
    const std::chrono::sys_days date{std::chrono::days(day)};
    const std::chrono::year_month_day expected(date);
    const CivilTime found = to_civil_time(day * std::int64_t{86'400'000} + 86'399'999);
    BOOST_REQUIRE(found.year == int(expected.year()) && found.month == unsigned(expected.month()) &&
                  found.day == unsigned(expected.day()) &&
                  found.weekday == std::chrono::weekday(date).c_encoding() && found.hour == 23 &&
                  found.minute == 59 && found.millis == 59'999);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::time_zone_test
