#pragma once

// The offsets from UTC of one time zone, from a file in the TZif format (RFC 9636).
// Times and offsets are in seconds.

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace waggle {

// Days since 1970-01-01. `month` counts from 1.
[[nodiscard]] std::int64_t first_day_of(std::int64_t year, std::int64_t month);
[[nodiscard]] std::int64_t year_of_day(std::int64_t day);
[[nodiscard]] constexpr std::int64_t floor_divide(std::int64_t value, std::int64_t unit) {
  return value / unit - (value % unit < 0 ? 1 : 0);
}

class ZoneRules {
 public:
  static constexpr std::int64_t kDay = 86'400;
  static constexpr std::int64_t kLargestOffset = 2 * kDay;

  // Empty if the file is damaged, has only version 1, or counts leap seconds.
  [[nodiscard]] static std::optional<ZoneRules> parse(std::string_view file);

  [[nodiscard]] std::int64_t offset_at(std::int64_t time) const;
  // The first moment after `time` at which the offset can change.
  [[nodiscard]] std::optional<std::int64_t> next_change(std::int64_t time) const;

 private:
  struct Change {
    std::int64_t at = 0;
    std::int64_t offset = 0;  // from then on
  };
  // A change that recurs each year, on a weekday of a month, or a number of days after its first.
  struct YearlyChange {
    std::int64_t month = 0;
    std::int64_t week = 0;  // 5 is the last; 0: `day` is that number of days
    std::int64_t day = 0;   // otherwise 0 is Sunday
    std::int64_t time = 0;  // from that day's midnight in UTC
    std::int64_t offset = 0;

    [[nodiscard]] Change in_year(std::int64_t year) const;
  };
  class Reader;

  [[nodiscard]] bool read_yearly_changes(Reader& footer);
  // In order, with at least one before `time` and one after it.
  [[nodiscard]] std::array<Change, 10> yearly_changes_around(std::int64_t time) const;

  std::vector<Change> changes_;           // in order; the first is at the earliest time
  std::vector<YearlyChange> yearly_;      // none or two
  std::int64_t yearly_from_ = INT64_MIN;  // the last time that the file lists
};

}  // namespace waggle
