#include "coordinator/schedules/cron.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <ranges>
#include <utility>
#include <vector>

#include <absl/time/civil_time.h>
#include <fmt/format.h>

#include "base/parse_number.h"
#include "base/text.h"
#include "features/time_zones/time_zone.h"

namespace waggle {
namespace {

constexpr std::size_t kCronBytes = 512;
constexpr std::int64_t kCronMinute = 60'000;
constexpr std::pair<std::string_view, std::string_view> kCronAliases[] = {
    {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},   {"@midnight", "0 0 * * *"},
    {"@weekly", "0 0 * * 0"},  {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"},
    {"@annually", "0 0 1 1 *"}};

struct CronField {
  std::string_view name;
  unsigned low;
  unsigned high;
  unsigned period;
  std::string_view words = {};  // for the values from `low`
};
constexpr CronField kCronFields[] = {
    {"minute", 0, 59, 60},
    {"hour", 0, 23, 24},
    {"day of month", 1, 31, 31},
    {"month", 1, 12, 12,
     "january february march april may june july august september october november december"},
    {"day of week", 0, 7, 7, "sunday monday tuesday wednesday thursday friday saturday"}};

std::vector<std::string> cron_words(std::string_view given) {
  std::string text = lower_case(given);
  for (char& c : text) {
    if (c == '\t') c = ' ';
    if (c == '?') c = '*';
  }
  std::vector<std::string> words;
  for (const auto word : std::views::split(text, ' '))
    if (!word.empty()) words.emplace_back(word.begin(), word.end());
  return words;
}

Result<unsigned> read_cron_value(const CronField& field, std::string_view text) {
  const std::optional<unsigned> number = parse_number<unsigned>(text);
  if (number && *number >= field.low && *number <= field.high) return *number;
  const std::vector<std::string> words = cron_words(field.words);
  for (unsigned index = 0; index < words.size(); ++index)
    if (text.size() >= 3 && words[index].starts_with(text)) return field.low + index;
  return failed(Code::kRejected,
                fmt::format("cron {}: expected {} to {}{}, got '{}'", field.name, field.low,
                            field.high, words.empty() ? "" : " or a name", printable(text)));
}

// An item is `*`, a value or a range, with an optional step. A range may wrap, as in fri-mon.
Status add_cron_item(const CronField& field, std::string_view item, Cron::Values& values) {
  const std::string_view range = item.substr(0, item.find('/'));
  const bool stepped = range != item;
  const unsigned step =
      stepped ? parse_number<unsigned>(item.substr(range.size() + 1)).value_or(0) : 1;
  if (step == 0 || step > field.period)
    return failed(Code::kRejected, fmt::format("cron {}: the step in '{}' must be 1 to {}",
                                               field.name, printable(item), field.period));
  const std::string_view start = range.substr(0, range.find('-'));
  const Result<unsigned> first = range == "*" ? field.low : read_cron_value(field, start);
  if (!first) return std::unexpected(first.error());
  Result<unsigned> last = range == "*" || stepped ? field.high : *first;
  if (start != range) last = read_cron_value(field, range.substr(start.size() + 1));
  if (!last) return std::unexpected(last.error());
  if (*last < *first) *last += field.period;
  for (unsigned value = *first; value <= *last; value += step)
    values.set(field.low + (value - field.low) % field.period);
  return {};
}

}  // namespace

std::string Cron::take_zone(std::string& expression) {
  const std::vector<std::string> words = cron_words(expression.substr(0, kCronBytes));
  if (words.empty() || !(words[0].starts_with("cron_tz=") || words[0].starts_with("tz=")))
    return {};
  const std::size_t start = expression.find('=') + 1;
  const std::size_t end = std::min(expression.find_first_of(" \t", start), expression.size());
  std::string zone = expression.substr(start, end - start);
  if (!zone.empty()) expression.erase(0, expression.find_first_not_of(" \t", end));
  return zone;
}

Result<Cron> Cron::parse(std::string_view expression, std::string_view zone) {
  if (const Status valid = check_length("cron", expression, kCronBytes); !valid)
    return std::unexpected(valid.error());
  std::vector<std::string> words = cron_words(expression);
  for (const auto& [alias, meaning] : kCronAliases)
    if (words.size() == 1 && words[0] == alias) words = cron_words(meaning);
  Cron cron;
  const std::array fields{&cron.minutes_, &cron.hours_, &cron.days_, &cron.months_,
                          &cron.weekdays_};
  if (!words.empty() && (check_time_zone(words.front()) || check_time_zone(words.back())))
    return failed(Code::kRejected,
                  "cron: give the time zone separately, or begin with CRON_TZ=ZONE");
  if (words.size() != fields.size())
    return failed(Code::kRejected,
                  fmt::format("cron: expected 5 fields (minute, hour, day of month, month, day of "
                              "week) or @hourly, @daily, @weekly, @monthly or @yearly, got '{}'{}",
                              printable(expression),
                              words.size() > fields.size() ? "; for seconds, use `every`" : ""));
  for (std::size_t index = 0; index < fields.size(); ++index)
    for (const auto item : std::views::split(words[index], ','))
      if (Status added =
              add_cron_item(kCronFields[index], {item.begin(), item.end()}, *fields[index]);
          !added)
        return std::unexpected(std::move(added.error()));
  cron.either_day_ = !words[2].starts_with('*') && !words[4].starts_with('*');
  cron.zone_ = zone;
  if (cron.matches_a_date()) return cron;
  return failed(Code::kRejected,
                fmt::format("cron: '{}' never matches: none of its months has such a day",
                            printable(expression)));
}

// Every date falls on each day of the week in some year.
bool Cron::matches_a_date() const {
  for (absl::CivilDay day(2000); day.year() == 2000; ++day)  // a leap year
    if (months_[day.month()] && days_[day.day()]) return true;
  return either_day_;
}

std::int64_t Cron::next_local_after(std::int64_t local) const {
  local += kCronMinute - to_civil_time(local).millis;
  while (true) {
    const CivilTime at = to_civil_time(local);
    const bool day = either_day_ ? days_[at.day] || weekdays_[at.weekday]
                                 : days_[at.day] && weekdays_[at.weekday];
    if (!day || !months_[at.month])
      local += kCronMinute * ((24 - at.hour) * 60 - at.minute);
    else if (!hours_[at.hour])
      local += kCronMinute * (60 - at.minute);
    else if (!minutes_[at.minute])
      local += kCronMinute;
    else
      return local;
  }
}

std::int64_t Cron::next_fixed_after(std::int64_t wall_millis, std::int64_t local) const {
  const TimeZone zone = TimeZone::find(zone_).value();
  local = std::max(local, zone.to_local(wall_millis));
  std::optional<std::int64_t> due = wall_millis;
  while (*due <= wall_millis) {
    local = next_local_after(local);
    due = zone.from_local(local);
    while (!due) due = zone.from_local(local += kCronMinute);
  }
  return *due;
}

std::int64_t Cron::next_after(std::int64_t wall_millis, std::int64_t served_local) const {
  if (hours_.count() < 24) return next_fixed_after(wall_millis, served_local);
  const TimeZone zone = TimeZone::find(zone_).value();
  for (std::int64_t from = wall_millis + 1;;) {
    const std::int64_t offset = zone.to_local(from) - from;
    const std::int64_t due = next_local_after(from + offset - 1) - offset;
    from = zone.next_change(from).value_or(INT64_MAX);
    if (due < from) return due;
  }
}

}  // namespace waggle
