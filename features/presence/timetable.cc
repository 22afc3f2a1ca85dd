#include "features/presence/timetable.h"

#include <algorithm>

#include "features/time_zones/time_zone.h"

namespace waggle::presence {
namespace {

std::int64_t window_end(const TimeWindow& window) {
  return window.until != 0 ? window.until : kNever;
}

bool is_periodic(const TimeWindow& window) {
  return period_of(window) != Duration();
}

Result<TimeZone> zone_of(const TimeWindow& window) {
  return window.time_zone.empty() ? TimeZone() : TimeZone::find(window.time_zone);
}

std::int64_t floor_remainder(std::int64_t time, Duration period) {
  return (time % period.count() + period.count()) % period.count();
}

bool is_chosen_day(const TimeWindow& window, std::int64_t local) {
  constexpr std::int64_t kFirstMonday = 4 * kOneDay.count();
  const auto day =
      static_cast<Weekday>(floor_remainder(local - kFirstMonday, 7 * kOneDay) / kOneDay.count());
  return window.weekdays.empty() || std::ranges::count(window.weekdays, day) > 0;
}

struct WindowPhase {
  bool open;
  std::int64_t remaining;  // for at least this long, unless the clocks change
};

// The state depends only on what the window's clock shows. REQUIRES: is_periodic(window).
WindowPhase phase_at(const TimeWindow& window, const TimeZone& zone, std::int64_t time) {
  const bool whole_days = window.length == Duration();
  const Duration period = period_of(window);
  const Duration length = whole_days ? period : window.length;
  const std::int64_t origin = whole_days || window.from == 0 ? 0 : zone.to_local(window.from);
  const std::int64_t local = zone.to_local(time);
  const std::int64_t elapsed = floor_remainder(local - origin, period);
  const bool open = elapsed < length.count() && is_chosen_day(window, local - elapsed);
  return {open, (open ? length : period).count() - elapsed};
}

std::int64_t next_edge(const TimeWindow& window, std::int64_t time) {
  if (time >= window_end(window)) return kNever;
  if (time < window.from) return window.from;
  if (!is_periodic(window)) return window_end(window);
  const Result<TimeZone> zone = zone_of(window);
  if (!zone) return window_end(window);
  return std::min({time + phase_at(window, *zone, time).remaining, window_end(window),
                   zone->next_change(time).value_or(kNever)});
}

}  // namespace

Duration period_of(const TimeWindow& window) {
  return window.every == Duration() && !window.weekdays.empty() ? kOneDay : window.every;
}

bool is_open(const Timetable& timetable, std::int64_t time, bool if_unknown) {
  return timetable.empty() || std::ranges::any_of(timetable, [=](const TimeWindow& window) {
           if (time < window.from || time >= window_end(window)) return false;
           if (!is_periodic(window)) return true;
           const Result<TimeZone> zone = zone_of(window);
           return zone ? phase_at(window, *zone, time).open : if_unknown;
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
