#include "features/time_zones/zone_rules.h"

#include <chrono>
#include <cstdlib>
#include <ctime>
#include <string>

#include <boost/test/unit_test.hpp>

#include "features/time_zones/time_zone.h"
#include "features/time_zones/time_zone_data.h"

namespace waggle::zone_rules_test {
namespace {

// A file that lists no change, so that its footer decides.
std::string file_with(const std::string& footer) {
  std::string block = "TZif2" + std::string(39, '\0') + std::string("\0\0\0\0\0\0X\0", 8);
  block[39] = 1;
  block[43] = 2;
  return block + block + "\n" + footer + "\n";
}

BOOST_AUTO_TEST_SUITE(zone_rules_test)

BOOST_AUTO_TEST_CASE(yearly_changes_agree_with_the_c_library) {
  for (const char* footer :
       {"CET-1CEST,M3.5.0,M10.5.0/3", "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0",
        "IST-1GMT0,M10.5.0,M3.5.0/1", "<-02>2<-01>,M3.5.0/-1,M10.5.0/0", "AAA3BBB,J60,J300/1:02:03",
        "EET-2EEST,M3.4.4/50,M12.4.4/50", "AAA+3BBB,59,300"}) {
    setenv("TZ", footer, 1);
    tzset();
    const auto offset_of = [](std::time_t time) {
      std::tm fields{};
      return localtime_r(&time, &fields)->tm_gmtoff;
    };
    const ZoneRules rules = ZoneRules::parse(file_with(footer)).value();
    for (std::int64_t time = 0; time < 5'000'000'000;) {
      const std::int64_t next = rules.next_change(time).value();
      if (time > 0) BOOST_REQUIRE_EQUAL(rules.offset_at(time), offset_of(time));
      BOOST_REQUIRE_EQUAL(rules.offset_at(next - 1), offset_of(next - 1));
      BOOST_REQUIRE_NE(offset_of(next - 1), offset_of(next));
      time = next;
    }
  }
  unsetenv("TZ");
  tzset();
}

BOOST_AUTO_TEST_CASE(summer_time_can_last_all_year) {
  const ZoneRules rules = ZoneRules::parse(file_with("XXX3EDT4,0/0,J365/23")).value();
  for (std::int64_t time = 0; time < 200'000'000; time += 3'600)
    BOOST_REQUIRE_EQUAL(rules.offset_at(time), -4 * 3'600);
}

BOOST_AUTO_TEST_CASE(a_damaged_file_is_refused) {
  const std::string whole = file_with("CET-1CEST,M3.5.0,M10.5.0/3");
  for (std::size_t size = 0; size < whole.size(); ++size)
    BOOST_TEST(!ZoneRules::parse(whole.substr(0, size)), size);
  for (const char* footer : {"CET", "CET-1CEST", "CET-1CEST,M13.5.0,M10.5.0", "A-99B,1,2", "<A-1"})
    BOOST_TEST(!ZoneRules::parse(file_with(footer)), footer);
}

BOOST_AUTO_TEST_CASE(a_local_time_leads_back_to_its_first_moment_in_every_built_in_zone) {
  for (const auto& file : time_zone_data().files) {
    std::optional<std::int64_t> change = 2'100'000'000'000;  // the listed changes end in 2037
    for (int count = 0; count < 6 && (change = next_clock_change(file.name, *change)); ++count) {
      const std::int64_t before = to_local_time(file.name, *change - 1);
      const std::int64_t after = to_local_time(file.name, *change);
      BOOST_REQUIRE(from_local_time(file.name, before) == *change - 1);
      BOOST_REQUIRE(from_local_time(file.name, after) ==
                    *change - std::max<std::int64_t>(before + 1 - after, 0));
      if (after > before + 1) BOOST_REQUIRE(!from_local_time(file.name, after - 1));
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
}  // namespace waggle::zone_rules_test
