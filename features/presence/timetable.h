#pragma once

// Evaluates timetables that have passed validation. Times are wall-clock milliseconds.

#include <cstdint>

#include <waggle/presence_types.h>

namespace waggle::presence {

inline constexpr std::int64_t kNever = INT64_MAX;

// An empty timetable is always open.
[[nodiscard]] bool is_open(const Timetable& timetable, std::int64_t time);
// The first moment after `time` at which a window opens, closes or ends, or kNever.
[[nodiscard]] std::int64_t next_change(const Timetable& timetable, std::int64_t time);
// The moment at which its last window ends, or kNever.
[[nodiscard]] std::int64_t end_of(const Timetable& timetable);
[[nodiscard]] bool repeats(const Timetable& timetable);

}  // namespace waggle::presence
