#include "features/time_zones/time_zone.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include <fmt/format.h>

#include "base/check.h"
#include "base/text.h"
#include "features/time_zones/time_zone_data.h"

namespace waggle {
namespace {

TimeZoneSource preferred_zones = nullptr;

const TimeZoneData::File* find_zone_file(std::string_view zone) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  const auto before = [&](std::string_view left, std::string_view right) {
    return std::ranges::lexicographical_compare(left, right, {}, lower, lower);
  };
  const auto files = time_zone_data().files;
  const auto found = std::ranges::lower_bound(files, zone, before, &TimeZoneData::File::name);
  return found != files.end() && !before(zone, found->name) ? &*found : nullptr;
}

const TimeZone& load_zone(std::string_view zone) {
  const TimeZoneData::File* file = find_zone_file(zone);
  WAGGLE_CHECK(file != nullptr);
  if (const TimeZone* found = preferred_zones != nullptr ? preferred_zones(file->name) : nullptr)
    return *found;
  // Never destroyed: other threads may outlive the start of the process's exit.
  static const auto& built_in = *[] {
    auto* zones = new std::vector<TimeZone>();
    for (const TimeZoneData::File& one : time_zone_data().files)
      zones->push_back(
          {ZoneRules::parse(one.bytes).value(), std::string(time_zone_data().version)});
    return zones;
  }();
  return built_in[static_cast<std::size_t>(file - time_zone_data().files.data())];
}

}  // namespace

void prefer_time_zones(TimeZoneSource source) {
  preferred_zones = source;
}

// Only the built-in names count, so that all nodes of one release accept the same stored names.
Status check_time_zone(std::string_view zone) {
  if (find_zone_file(zone) != nullptr) return {};
  return failed(Code::kRejected, fmt::format("unknown time zone '{}'; use a name of the IANA "
                                             "database ({}), such as Europe/Berlin or UTC",
                                             printable(zone, 64), time_zone_data().version));
}

std::string time_zone_version(std::string_view zone) {
  return load_zone(zone).version;
}

std::int64_t to_local_time(std::string_view zone, std::int64_t time) {
  return time + 1'000 * load_zone(zone).rules.offset_at(floor_divide(time, 1'000));
}

std::optional<std::int64_t> from_local_time(std::string_view zone, std::int64_t local) {
  const ZoneRules& rules = load_zone(zone).rules;
  const std::int64_t seconds = floor_divide(local, 1'000);
  for (std::int64_t from = seconds - ZoneRules::kLargestOffset;;) {
    const std::int64_t offset = rules.offset_at(from);
    if (seconds - offset < from) return std::nullopt;
    from = rules.next_change(from).value_or(INT64_MAX);
    if (seconds - offset < from) return local - 1'000 * offset;
  }
}

std::optional<std::int64_t> next_clock_change(std::string_view zone, std::int64_t time) {
  const auto change = load_zone(zone).rules.next_change(floor_divide(time, 1'000));
  return change ? std::optional(1'000 * *change) : std::nullopt;
}

CivilTime to_civil_time(std::int64_t local) {
  const std::int64_t day = floor_divide(local, 1'000 * ZoneRules::kDay);
  const auto millis = static_cast<unsigned>(local - day * 1'000 * ZoneRules::kDay);
  const std::int64_t year = year_of_day(day);
  unsigned month = 12;
  while (first_day_of(year, month) > day) --month;
  return {.year = year,
          .month = month,
          .day = static_cast<unsigned>(day - first_day_of(year, month) + 1),
          .weekday = static_cast<unsigned>((day % 7 + 11) % 7),
          .hour = millis / 3'600'000,
          .minute = millis / 60'000 % 60,
          .millis = millis % 60'000};
}

}  // namespace waggle
