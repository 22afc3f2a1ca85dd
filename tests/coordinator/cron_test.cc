#include "coordinator/schedules/cron.h"

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "features/time_zones/time_zone.h"

namespace waggle::cron_test {
namespace {

constexpr std::int64_t kMinute = 60'000;
constexpr std::int64_t kDay = 1'440 * kMinute;
constexpr std::int64_t kYear2011 = 1'293'840'000'000;

struct Example {
  const char* expression;
  bool every_hour;
  bool (*matches)(const std::tm&);
};
constexpr Example kExamples[] = {
    {"*/20 * * * *", true, [](const std::tm& t) { return t.tm_min % 20 == 0; }},
    {"5/30 0-23 ? * 7", true,
     [](const std::tm& t) { return t.tm_min % 30 == 5 && t.tm_wday == 0; }},
    {"15 2 * * *", false, [](const std::tm& t) { return t.tm_min == 15 && t.tm_hour == 2; }},
    {"0 */2 * * *", false, [](const std::tm& t) { return t.tm_min == 0 && t.tm_hour % 2 == 0; }},
    {" @Daily", false, [](const std::tm& t) { return t.tm_min + t.tm_hour == 0; }},
    {"0,45 23-3 * * FRI-sunday", false,
     [](const std::tm& t) {
       return t.tm_min % 45 == 0 && (t.tm_hour + 1) % 24 < 5 && (t.tm_wday + 2) % 7 < 3;
     }},
    {"0\t0 13,30 mar-oct sat", false,
     [](const std::tm& t) {
       return t.tm_min + t.tm_hour == 0 && t.tm_mon >= 2 && t.tm_mon <= 9 &&
              (t.tm_mday == 13 || t.tm_mday == 30 || t.tm_wday == 6);
     }},
    {"0 0 */2 * 0", false,
     [](const std::tm& t) { return t.tm_min + t.tm_hour + t.tm_wday == 0 && t.tm_mday % 2 == 1; }}};

// Looks at the clock every minute. A fixed time is due when the clock first reaches or passes it.
std::vector<std::int64_t> scan(const Example& example, const char* zone, std::int64_t from,
                               std::int64_t to) {
  std::vector<std::int64_t> times;
  std::int64_t reached = TimeZone::find(zone)->to_local(from);
  for (std::int64_t time = from + kMinute; time <= to; time += kMinute) {
    const std::int64_t local = TimeZone::find(zone)->to_local(time);
    if (example.every_hour) reached = local - kMinute;
    bool due = false;
    while (reached < local) {
      reached += kMinute;
      const std::time_t seconds = reached / 1'000;
      std::tm fields{};
      due = due || example.matches(*gmtime_r(&seconds, &fields));
    }
    if (due) times.push_back(time);
  }
  return times;
}

void compare_around(const Example& example, const char* zone, std::int64_t change) {
  const Cron cron = Cron::parse(example.expression, zone).value();
  const std::int64_t start = change - 180 * kMinute;
  const std::int64_t end = change + kDay;
  const std::vector<std::int64_t> times = scan(example, zone, start - kMinute, end);
  for (std::int64_t time = start; time < change + 180 * kMinute; time += 15 * kMinute)
    for (const std::int64_t after : {time - 1, time}) {
      const auto expected = std::ranges::upper_bound(times, after);
      const std::int64_t due = cron.next_after(after);
      if (expected == times.end() ? due <= end : due != *expected)
        BOOST_FAIL(example.expression << " in " << zone << " after " << after << ": " << due);
    }
}

}  // namespace

// Havana changes at midnight, Lord Howe by half an hour, and Apia skipped a day in 2011.
BOOST_AUTO_TEST_CASE(cron_agrees_with_a_scan_of_every_minute_around_clock_changes) {
  for (const char* zone : {"UTC", "Europe/Berlin", "America/New_York", "America/Havana",
                           "Australia/Lord_Howe", "Pacific/Apia", "Asia/Kathmandu"})
    for (std::int64_t change : {kYear2011, kYear2011 + 11'000 * kDay})
      for (int count = 0; count < 3; ++count) {
        change = TimeZone::find(zone)->next_change(change).value_or(change + 90 * kDay);
        for (const Example& example : kExamples) compare_around(example, zone, change);
      }
}

BOOST_AUTO_TEST_CASE(cron_finds_a_leap_day) {
  BOOST_TEST(Cron::parse("0 0 29 2 *", "UTC")->next_after(kYear2011) == kYear2011 + 424 * kDay);
}

BOOST_AUTO_TEST_CASE(a_wrong_cron_expression_is_refused_with_its_reason) {
  const std::pair<const char*, const char*> cases[] = {{"0 0 9 * * *", "for seconds"},
                                                       {"@reboot", "5 fields"},
                                                       {"60 * * * *", "minute"},
                                                       {"1, * * * *", "minute"},
                                                       {"* 1- * * *", "hour"},
                                                       {"* * 0 * *", "day of month"},
                                                       {"* * * ju *", "or a name"},
                                                       {"* * * * 8", "day of week"},
                                                       {"*/0 * * * *", "step"},
                                                       {"*/90 * * * *", "step"},
                                                       {"0 0 31 feb,apr *", "never matches"}};
  for (const auto& [expression, reason] : cases) {
    const Result<Cron> cron = Cron::parse(expression, "UTC");
    BOOST_TEST((!cron && cron.error().text.contains(reason)), expression);
  }
}

}  // namespace waggle::cron_test
