#include "features/time_zones/time_zone.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "base/text.h"

namespace waggle {
namespace {

std::filesystem::path zone_folder() {
  const char* folder = std::getenv("TZDIR");
  return folder != nullptr && *folder != 0 ? folder : "/usr/share/zoneinfo";
}

// The database's names, by their lower case. Only these are passed to Abseil, which would open any
// path, and remembers every name that fails.
std::map<std::string, std::string> list_zones() {
  std::map<std::string, std::string> names{{"utc", "UTC"}};
  const std::filesystem::path folder = zone_folder();
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator file(folder, error), end; file != end;
       file.increment(error)) {
    const std::string name = file->path().lexically_relative(folder);
    // Zones begin with a capital, unlike localtime and right/. Factory stands for an unknown one.
    if (!absl::ascii_isupper(name.front()) || name == "Factory")
      file.disable_recursion_pending();
    else if (file->is_regular_file(error))
      names.emplace(lower_case(name), name);
  }
  return names;
}

}  // namespace

Result<TimeZone> TimeZone::find(std::string_view name) {
  TimeZone zone;
  if (name == "UTC") return zone;
  // Never destroyed: other threads may outlive the start of the process's exit.
  static const auto& names = *new auto(list_zones());
  const auto found = names.find(lower_case(name));
  if (found != names.end() && absl::LoadTimeZone(found->second, &zone.rules_)) return zone;
  return failed(
      Code::kRejected,
      fmt::format("unknown time zone '{}'; use an IANA name such as Europe/Berlin or UTC. If it is "
                  "one, {} lacks it: install tzdata (tzdata-legacy for old names) and restart",
                  printable(name, 64), zone_folder().string()));
}

const std::string& time_zone_version() {
  static const std::string& version = *new auto([] {
    std::string mark, label, found;
    std::ifstream(zone_folder() / "tzdata.zi") >> mark >> label >> found;
    return label == "version" ? printable(found, 32) : "unknown";
  }());
  return version;
}

std::int64_t TimeZone::to_local(std::int64_t time) const {
  const absl::Time moment = absl::FromUnixMillis(time);
  const auto shown = rules_.At(moment);
  return absl::ToUnixMillis(absl::FromCivil(shown.cs, absl::UTCTimeZone()) + shown.subsecond);
}

std::optional<std::int64_t> TimeZone::from_local(std::int64_t local) const {
  const auto shown = absl::UTCTimeZone().At(absl::FromUnixMillis(local));
  const auto found = rules_.At(shown.cs);
  if (found.kind == absl::TimeZone::TimeInfo::SKIPPED) return std::nullopt;
  return absl::ToUnixMillis(found.pre + shown.subsecond);
}

std::optional<std::int64_t> TimeZone::next_change(std::int64_t time) const {
  absl::TimeZone::CivilTransition change;
  if (!rules_.NextTransition(absl::FromUnixMillis(time), &change)) return std::nullopt;
  return absl::ToUnixMillis(rules_.At(change.to).trans);
}

CivilTime to_civil_time(std::int64_t local) {
  const auto at = absl::UTCTimeZone().At(absl::FromUnixMillis(local));
  return {.year = at.cs.year(),
          .month = static_cast<unsigned>(at.cs.month()),
          .day = static_cast<unsigned>(at.cs.day()),
          .weekday = (static_cast<unsigned>(absl::GetWeekday(at.cs)) + 1) % 7,
          .hour = static_cast<unsigned>(at.cs.hour()),
          .minute = static_cast<unsigned>(at.cs.minute()),
          .millis = static_cast<unsigned>(at.cs.second() * 1'000 +
                                          absl::ToInt64Milliseconds(at.subsecond))};
}

}  // namespace waggle
