#include "features/presence/timetable.h"

#include <algorithm>

namespace waggle::presence {
namespace {

std::int64_t window_end(const TimeWindow& window) {
  return window.until != 0 ? window.until : kNever;
}

bool is_periodic(const TimeWindow& window) {
  return window.every != Duration();
}

// The time since the current period began. REQUIRES: is_periodic(window), time >= window.from.
std::int64_t phase_at(const TimeWindow& window, std::int64_t time) {
  return (time - window.from) % window.every.count();
}

std::int64_t next_edge(const TimeWindow& window, std::int64_t time) {
  if (time >= window_end(window)) return kNever;
  if (time < window.from) return window.from;
  if (!is_periodic(window)) return window_end(window);
  const std::int64_t phase = phase_at(window, time);
  const Duration edge = phase < window.length.count() ? window.length : window.every;
  return std::min(time - phase + edge.count(), window_end(window));
}

}  // namespace

bool is_open(const Timetable& timetable, std::int64_t time) {
  return timetable.empty() || std::ranges::any_of(timetable, [time](const TimeWindow& window) {
           return time >= window.from && time < window_end(window) &&
                  (!is_periodic(window) || phase_at(window, time) < window.length.count());
         });
}

std::int64_t next_change(const Timetable& timetable, std::int64_t time) {
  std::int64_t next = kNever;
  for (const TimeWindow& window : timetable) next = std::min(next, next_edge(window, time));
  return next;
}

std::int64_t end_of(const Timetable& timetable) {
  if (timetable.empty()) return kNever;
  return window_end(*std::ranges::max_element(timetable, {}, window_end));
}

bool repeats(const Timetable& timetable) {
  return std::ranges::any_of(timetable, is_periodic);
}

}  // namespace waggle::presence
