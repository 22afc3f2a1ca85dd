#include "ops/input/timestamp.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <iomanip>
#include <locale>
#include <sstream>
#include <string>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "base/text.h"
#include "ops/input/durations.h"

namespace waggle::cli {
namespace {

// Reads from the front of a text. After a mismatch, `valid` stays false.
struct TimeScanner {
  std::string_view rest;
  bool valid = true;

  [[nodiscard]] bool at_digit() const { return !rest.empty() && rest[0] >= '0' && rest[0] <= '9'; }

  bool skip(std::string_view any_of) {
    if (rest.empty() || !any_of.contains(rest[0])) return false;
    rest.remove_prefix(1);
    return true;
  }

  int number(int digits, int max, std::string_view separator = {}) {
    int value = 0;
    for (; digits > 0 && at_digit(); --digits, rest.remove_prefix(1))
      value = value * 10 + (rest[0] - '0');
    valid = valid && digits == 0 && value <= max && (separator.empty() || skip(separator));
    return value;
  }
};

}  // namespace

Result<std::int64_t> parse_timestamp(std::string_view text) {
  namespace chrono = std::chrono;
  TimeScanner in{text};
  const chrono::year year(in.number(4, 9999, "-"));
  const chrono::month month(in.number(2, 12, "-"));
  const chrono::year_month_day date = year / month / in.number(2, 31, "Tt ");
  chrono::microseconds time = chrono::hours(in.number(2, 23, ":"));
  time += chrono::minutes(in.number(2, 59, ":"));
  time += chrono::seconds(in.number(2, 60));
  if (in.skip(".,")) {
    in.valid = in.valid && in.at_digit();
    for (int scale = 100'000; in.at_digit(); scale /= 10)
      time += chrono::microseconds(scale) * in.number(1, 9);
  }
  if (in.valid && in.rest.empty())
    return failed(
        Code::kRejected,
        fmt::format("timestamp '{}' has no time zone; append Z or an offset such as +01:00",
                    printable(text, 64)));
  if (!in.skip("Zz")) {
    const int sign = in.rest.starts_with('-') ? -1 : 1;
    in.valid = in.valid && in.skip("+-");
    time -= sign * chrono::hours(in.number(2, 23));
    if (in.skip(":") || in.at_digit()) time -= sign * chrono::minutes(in.number(2, 59));
  }
  if (!in.valid || !in.rest.empty() || !date.ok())
    return failed(
        Code::kRejected,
        fmt::format("expected an RFC 3339 timestamp such as 2025-03-01T12:00:00Z, got '{}'",
                    printable(text, 64)));
  return (chrono::sys_days(date) + time).time_since_epoch().count();
}

Result<std::int64_t> parse_delay(std::string_view text, std::int64_t wall_millis) {
  const std::string value(absl::StripAsciiWhitespace({text.data(), text.size()}));
  const bool is_number = value.find_first_not_of("0123456789.") == std::string::npos;
  if (const auto millis = parse_duration(is_number ? value + "s" : value, /*saturate=*/true))
    return *millis;
  const auto until = [&](std::int64_t millis) {
    return std::max<std::int64_t>(millis - wall_millis, 0);
  };
  if (const auto micros = parse_timestamp(value)) return until((*micros + 999) / 1'000);
  // The three forms of RFC 9110. The mark shows that all of the text was read.
  for (const char* form :
       {"%a, %d %b %Y %H:%M:%S GMT|", "%A, %d-%b-%y %H:%M:%S GMT|", "%a %b %d %H:%M:%S %Y|"}) {
    std::istringstream in(value + "|.");
    in.imbue(std::locale::classic());
    std::tm date{};
    if (in >> std::get_time(&date, form) && in.tellg() == std::ssize(value) + 1)
      return until(1'000 * timegm(&date));
  }
  return failed(Code::kRejected,
                fmt::format("'{}' is not a delay: expected a duration such as 30s, or the seconds "
                            "or the date of a Retry-After header",
                            printable(value, 64)));
}

}  // namespace waggle::cli
