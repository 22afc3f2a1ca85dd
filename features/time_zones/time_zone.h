#pragma once

// Named time zones. A local time counts milliseconds from 1970-01-01T00:00 on the zone's clock.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "features/time_zones/zone_rules.h"

namespace waggle {

struct TimeZone {
  ZoneRules rules;
  std::string version;  // of its database, such as 2026c
};
// Returns null to use the built-in zone. Every call for a name has the same result, in any thread.
using TimeZoneSource = const TimeZone* (*)(std::string_view name);
// Call it before the process starts a thread.
void prefer_time_zones(TimeZoneSource source);

// Ignores case. Fails with kRejected. The other functions require a name that has passed.
[[nodiscard]] Status check_time_zone(std::string_view zone);
[[nodiscard]] std::string time_zone_version(std::string_view zone);

[[nodiscard]] std::int64_t to_local_time(std::string_view zone, std::int64_t time);
// The first moment at which the clock shows that time. Empty if a clock change skips it.
[[nodiscard]] std::optional<std::int64_t> from_local_time(std::string_view zone,
                                                          std::int64_t local);
// The first moment after `time` at which the zone's offset from UTC can change.
[[nodiscard]] std::optional<std::int64_t> next_clock_change(std::string_view zone,
                                                            std::int64_t time);

struct CivilTime {
  std::int64_t year = 0;
  unsigned month = 0;    // from 1
  unsigned day = 0;      // from 1
  unsigned weekday = 0;  // 0 is Sunday
  unsigned hour = 0;
  unsigned minute = 0;
  unsigned millis = 0;  // of the minute
};
[[nodiscard]] CivilTime to_civil_time(std::int64_t local);

}  // namespace waggle
