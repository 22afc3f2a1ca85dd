#pragma once

// Named time zones. A local time counts milliseconds from 1970-01-01T00:00 on the zone's clock.
//
// The zones come from the system's database, in TZDIR or /usr/share/zoneinfo. It is the one thing
// that the cores read from files. Each file is read once, so results never change within a process.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <absl/time/time.h>

#include "base/status.h"

namespace waggle {

class TimeZone {
 public:
  TimeZone() = default;  // UTC
  // Ignores case. Fails with kRejected if the system lacks the zone. UTC needs no file.
  [[nodiscard]] static Result<TimeZone> find(std::string_view name);

  [[nodiscard]] std::int64_t to_local(std::int64_t time) const;
  // The first moment at which the clock shows that time. Empty if a clock change skips it.
  [[nodiscard]] std::optional<std::int64_t> from_local(std::int64_t local) const;
  // The first moment after `time` at which the zone's offset from UTC can change.
  [[nodiscard]] std::optional<std::int64_t> next_change(std::int64_t time) const;

 private:
  absl::TimeZone rules_;
};

[[nodiscard]] inline Status check_time_zone(std::string_view name) {
  return to_status(TimeZone::find(name));
}
// Of the database, such as 2026c, or "unknown".
[[nodiscard]] const std::string& time_zone_version();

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
