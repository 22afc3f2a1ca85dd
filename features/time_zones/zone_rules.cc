#include "features/time_zones/zone_rules.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <iterator>

namespace waggle {

// Counts from March, so that a leap day is the last of its year.
std::int64_t first_day_of(std::int64_t year, std::int64_t month) {
  if (month <= 2) --year;
  return year * 365 + floor_divide(year, 4) - floor_divide(year, 100) + floor_divide(year, 400) +
         (153 * ((month + 9) % 12) + 2) / 5 - 719'468;
}

std::int64_t year_of_day(std::int64_t day) {
  std::int64_t year = 1971 + floor_divide(day * 400, 146'097);  // at most two too late
  while (first_day_of(year, 1) > day) --year;
  return year;
}

// After a failure, every result is within its range, and `good` stays false.
class ZoneRules::Reader {
 public:
  std::string_view rest;
  bool good = true;

  std::string_view take(std::int64_t size) {
    good = good && size >= 0 && size <= std::ssize(rest);
    const std::string_view taken = rest.substr(0, good ? static_cast<std::size_t>(size) : 0);
    rest.remove_prefix(taken.size());
    return taken;
  }
  bool skip(char expected) { return rest.starts_with(expected) && !take(1).empty(); }

  std::int64_t big_endian(int bytes) {
    std::uint64_t bits = 0;
    for (const char byte : take(bytes)) bits = bits << 8 | static_cast<unsigned char>(byte);
    return bytes == 4 ? static_cast<std::int32_t>(bits) : static_cast<std::int64_t>(bits);
  }

  std::int64_t decimal(std::int64_t low, std::int64_t high) {
    std::int64_t value = 0;
    const std::string_view digits = take(length_of("0123456789"));
    for (const char digit : digits) value = std::min(value * 10 + (digit - '0'), high + 1);
    good = good && !digits.empty() && value >= low && value <= high;
    return good ? value : low;
  }

  // [+-]HOURS[:MINUTES[:SECONDS]]
  std::int64_t duration() {
    const bool negative = !skip('+') && skip('-');
    std::int64_t seconds = 3'600 * decimal(0, 167);
    if (skip(':')) seconds += 60 * decimal(0, 59);
    if (skip(':')) seconds += decimal(0, 59);
    return negative ? -seconds : seconds;
  }

  void skip_abbreviation() {
    const std::size_t size =
        rest.starts_with('<') ? rest.find('>') + 1 : rest.find_first_of("+-0123456789,\n");
    good = !take(static_cast<std::int64_t>(size)).empty();
  }

 private:
  [[nodiscard]] std::int64_t length_of(std::string_view characters) const {
    return static_cast<std::int64_t>(std::min(rest.find_first_not_of(characters), rest.size()));
  }
};

std::optional<ZoneRules> ZoneRules::parse(std::string_view file) {
  Reader in{file};
  Reader times, kinds;
  std::string_view types;
  // The data comes twice: with times of 4 bytes, and then of 8.
  for (const std::int64_t width : {4, 8}) {
    if (in.take(4) != "TZif" || in.take(16) < "2") return std::nullopt;
    std::array<std::int64_t, 6> counts{};
    for (std::int64_t& count : counts) count = in.big_endian(4);
    const auto [utc_flags, standard_flags, leap_seconds, changes, type_count, letters] = counts;
    times.rest = in.take(changes * width);
    kinds.rest = in.take(changes);
    types = in.take(type_count * 6);
    in.take(letters + standard_flags + utc_flags);
    if (leap_seconds != 0) return std::nullopt;
  }
  ZoneRules rules;
  for (std::int64_t at = INT64_MIN, kind = 0;; kind = kinds.big_endian(1)) {
    Reader type{types};
    type.take(kind * 6);
    const std::int64_t offset = type.big_endian(4);
    if (!type.good || std::abs(offset) > kLargestOffset) return std::nullopt;
    if (rules.changes_.empty() || offset != rules.changes_.back().offset)
      rules.changes_.push_back({at, offset});
    rules.yearly_from_ = at;
    if (kinds.rest.empty()) break;
    at = times.big_endian(8);
    if (at <= rules.yearly_from_ || at > INT64_MAX / 2'000) return std::nullopt;
  }
  if (!in.skip('\n') || !rules.read_yearly_changes(in)) return std::nullopt;
  return rules;
}

// The footer is a value of POSIX's TZ, such as CET-1CEST,M3.5.0,M10.5.0/3. It counts westward.
bool ZoneRules::read_yearly_changes(Reader& footer) {
  if (footer.skip('\n')) return true;
  footer.skip_abbreviation();
  const std::int64_t standard = -footer.duration();
  if (footer.skip('\n')) return true;
  footer.skip_abbreviation();
  const std::int64_t summer = footer.rest.starts_with(',') ? standard + 3'600 : -footer.duration();
  for (const std::int64_t offset : {summer, standard}) {
    if (!footer.skip(',') || std::abs(offset) > kLargestOffset) return false;
    YearlyChange& change = yearly_.emplace_back(YearlyChange{.offset = offset});
    if (footer.skip('M')) {
      change.month = footer.decimal(1, 12);
      change.week = footer.skip('.') ? footer.decimal(1, 5) : 0;
      if (!footer.skip('.')) return false;
      change.day = footer.decimal(0, 6);
    } else if (footer.skip('J')) {  // does not count February 29
      const std::int64_t day = footer.decimal(1, 365);
      change.month = day < 60 ? 1 : 3;
      change.day = day - (day < 60 ? 1 : 60);
    } else {
      change.month = 1;
      change.day = footer.decimal(0, 365);
    }
    change.time = (footer.skip('/') ? footer.duration() : 7'200) - (summer + standard - offset);
  }
  return footer.skip('\n');
}

ZoneRules::Change ZoneRules::YearlyChange::in_year(std::int64_t year) const {
  const std::int64_t first = first_day_of(year, month);
  std::int64_t date = first + day;
  if (week > 0) {
    date = first + (day + 10 - first % 7) % 7 + 7 * (week - 1);  // day 0 was a Thursday
    if (date >= first_day_of(year + month / 12, month % 12 + 1)) date -= 7;
  }
  return {date * kDay + time, offset};
}

std::array<ZoneRules::Change, 10> ZoneRules::yearly_changes_around(std::int64_t time) const {
  std::array<Change, 10> changes;
  const std::int64_t first = year_of_day(floor_divide(time, kDay)) - 2;
  for (std::size_t index = 0; index < changes.size(); ++index)
    changes[index] = yearly_[index % 2].in_year(first + static_cast<std::int64_t>(index / 2));
  // With summer time all year, it ends and begins again at the same moment.
  std::ranges::stable_sort(changes, {}, &Change::at);
  return changes;
}

std::int64_t ZoneRules::offset_at(std::int64_t time) const {
  const auto last_of = [time](const auto& changes) {
    return std::prev(std::ranges::upper_bound(changes, time, {}, &Change::at))->offset;
  };
  return yearly_.empty() || time < yearly_from_ ? last_of(changes_)
                                                : last_of(yearly_changes_around(time));
}

std::optional<std::int64_t> ZoneRules::next_change(std::int64_t time) const {
  const auto listed = std::ranges::upper_bound(changes_, time, {}, &Change::at);
  if (listed != changes_.end()) return listed->at;
  if (yearly_.empty()) return std::nullopt;
  time = std::max(time, yearly_from_);
  const auto changes = yearly_changes_around(time);
  return std::ranges::upper_bound(changes, time, {}, &Change::at)->at;
}

}  // namespace waggle
