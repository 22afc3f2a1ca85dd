#include "ops/input/durations.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cmath>
#include <optional>
#include <utility>

#include <fmt/compile.h>
#include <fmt/format.h>

#include "base/text.h"
#include "features/time_zones/time_zone.h"

namespace waggle::cli {
namespace {

// A hundred years: clocks count nanoseconds in 64 bits.
constexpr double kLongestMillis = 36'500 * 24 * 3600e3;

struct Unit {
  std::string_view name;
  double factor;
};

// A number and the unit behind it. False: no number, negative, or no finite one.
bool split(std::string_view text, double& number, std::string_view& unit) {
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), number, std::chars_format::fixed);
  if (error != std::errc{} || !(number >= 0) || !std::isfinite(number)) return false;
  unit = text.substr(static_cast<std::size_t>(end - text.data()));
  while (unit.starts_with(' ')) unit.remove_prefix(1);
  return true;
}

std::string one_decimal(double value) {
  std::string text = fmt::format("{:.1f}", value);
  if (text.ends_with(".0")) text.resize(text.size() - 2);
  return text;
}

}  // namespace

Result<std::int64_t> parse_duration(std::string_view text, bool saturate) {
  static constexpr Unit kUnits[] = {
      {"ms", 1},        {"msec", 1},      {"millisecond", 1}, {"s", 1e3},
      {"sec", 1e3},     {"second", 1e3},  {"m", 60e3},        {"min", 60e3},
      {"minute", 60e3}, {"h", 3600e3},    {"hr", 3600e3},     {"hour", 3600e3},
      {"d", 86400e3},   {"day", 86400e3}, {"w", 604800e3},    {"week", 604800e3}};
  double millis = 0;
  double number = 0;
  for (std::string_view rest = text; split(rest, number, rest);) {
    std::string_view name = rest.substr(0, rest.find_first_of("0123456789. "));
    rest.remove_prefix(name.size());
    if (name.size() > 2 && name.ends_with('s') && !name.ends_with("ss"))
      name.remove_suffix(1);  // plural
    const auto* unit = std::ranges::find(kUnits, name, &Unit::name);
    if (unit == std::end(kUnits)) break;
    millis += number * unit->factor;
    if (saturate) millis = std::min(millis, kLongestMillis);
    if (millis > kLongestMillis)
      return failed(Code::kRejected, fmt::format("'{}' is too long; the maximum is 36500d", text));
    if (rest.empty()) return static_cast<std::int64_t>(std::llround(millis));
    while (rest.starts_with(' ')) rest.remove_prefix(1);
  }
  return failed(
      Code::kRejected,
      fmt::format("'{}' is not a duration: expected a number with a unit, such as 250ms, 5s, "
                  "2m, 24h or 7d",
                  text));
}

Result<std::uint64_t> parse_size(std::string_view text) {
  static constexpr double kK = 1024;
  static constexpr std::array<Unit, 18> kUnits = {{{"", 1},
                                                   {"B", 1},
                                                   {"K", kK},
                                                   {"Ki", kK},
                                                   {"KiB", kK},
                                                   {"M", kK * kK},
                                                   {"Mi", kK * kK},
                                                   {"MiB", kK * kK},
                                                   {"G", kK * kK * kK},
                                                   {"Gi", kK * kK * kK},
                                                   {"GiB", kK * kK * kK},
                                                   {"T", kK * kK * kK * kK},
                                                   {"Ti", kK * kK * kK * kK},
                                                   {"TiB", kK * kK * kK * kK},
                                                   {"kB", 1e3},

                                                   {"MB", 1e6},
                                                   {"GB", 1e9},
                                                   {"TB", 1e12}}};
  double number = 0;
  std::string_view unit;
  if (split(text, number, unit)) {
    for (const Unit& one : kUnits) {
      if (lower_case(unit) != lower_case(one.name)) continue;
      const double bytes = number * one.factor;
      if (bytes > 4e18) break;
      return static_cast<std::uint64_t>(bytes);
    }
  }
  return failed(
      Code::kRejected,
      fmt::format("'{}' is not a size: expected bytes, or a number with a unit, such as 64KiB, "
                  "256MiB or 1GB",
                  text));
}

std::string duration_text(std::int64_t millis) {
  if (millis < 1'000) return fmt::format("{} ms", millis);
  if (millis < 60'000) return one_decimal(static_cast<double>(millis) / 1e3) + " s";
  const std::int64_t seconds = millis / 1'000;
  if (seconds < 3'600) return fmt::format("{} m {} s", seconds / 60, seconds % 60);
  if (seconds < 48 * 3'600) return fmt::format("{} h {} m", seconds / 3'600, seconds % 3'600 / 60);
  return fmt::format("{} d {} h", seconds / 86'400, seconds % 86'400 / 3'600);
}

std::string wall_text(std::int64_t wall_millis) {
  // A listing has a time in each record, and neighbours tend to share the costly part.
  thread_local std::optional<std::chrono::minutes> last_minute;
  thread_local std::array<char, 32> text;  // a year has at most ten characters
  thread_local char* seconds = nullptr;
  const auto minute =
      std::chrono::floor<std::chrono::minutes>(std::chrono::milliseconds(wall_millis));
  if (std::exchange(last_minute, minute) != minute) {
    const CivilTime at = to_civil_time(wall_millis);
    seconds = fmt::format_to(text.data(), FMT_COMPILE("{:04}-{:02}-{:02}T{:02}:{:02}:"), at.year,
                             at.month, at.day, at.hour, at.minute);
  }
  const std::int64_t millis = (wall_millis % 60'000 + 60'000) % 60'000;
  return {text.data(),
          fmt::format_to(seconds, FMT_COMPILE("{:02}.{:03}Z"), millis / 1'000, millis % 1'000)};
}

}  // namespace waggle::cli
