// Reads timetables and context rules from JSON.

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "features/presence/checks.h"
#include "features/presence/region.h"
#include "features/time_zones/time_zone.h"
#include "ops/input/op_fields.h"
#include "ops/input/timestamp.h"
#include "ops/presence/parameters.h"
#include "ops/presence/values.h"

namespace waggle::cli {
namespace {

template <typename Item>
Result<std::vector<Item>> read_each(std::string_view what, const Json& given,
                                    Result<Item> (*read)(const Json&)) {
  std::vector<Item> items;
  for (const Json& one : given.array() != nullptr ? *given.array() : Json::Array(1, given)) {
    Result<Item> item = read(one);
    if (!item) return wrong(fmt::format("{} {}: {}", what, items.size() + 1, item.error().text));
    items.push_back(*std::move(item));
  }
  return items;
}

// With a time zone, a timestamp can leave out its offset, and then its seconds or its time of day.
Result<std::int64_t> window_time(const std::string& text, const std::string& zone) {
  const Result<std::int64_t> micros = parse_timestamp(text);
  if (micros) return *micros / 1'000;
  if (text.find(':') <= 2)
    return wrong(
        R"(a time of day needs a date; for daily hours, give the first opening and its length, )"
        R"(as in {"from":"2026-01-05T09:00","every":"1d","for":"8h","time_zone":"UTC"})");
  if (zone.empty()) return std::unexpected(micros.error());
  for (const char* omitted : {"Z", ":00Z", "T00:00:00Z"}) {
    const Result<std::int64_t> local = parse_timestamp(text + omitted);
    if (!local) continue;
    if (const auto time = TimeZone::find(zone)->from_local(*local / 1'000)) return *time;
    return wrong(fmt::format("{} does not exist in {}, because the clocks skip it", text, zone));
  }
  return std::unexpected(micros.error());
}

// Takes a day's name, or at least its first three letters.
Result<presence::Weekday> weekday_from(const std::string& given) {
  constexpr std::array<std::string_view, 7> kDays{"monday", "tuesday",  "wednesday", "thursday",
                                                  "friday", "saturday", "sunday"};
  for (std::size_t day = 0; given.size() >= 3 && day < kDays.size(); ++day)
    if (kDays.at(day).starts_with(lower_case(given))) return static_cast<presence::Weekday>(day);
  return wrong(fmt::format(R"(unknown weekday '{}'; give a list such as ["mon","tue"])",
                           printable(given, 64)));
}

// Unix milliseconds; 0 if the bound is not given.
Result<std::int64_t> window_bound(const Arguments& window, std::string_view name) {
  const Json* given = window.find(name);
  std::int64_t millis = 0;
  if (given == nullptr) return millis;
  if (given->text() != nullptr) {
    const Result<std::int64_t> time = window_time(*given->text(), window.text("time_zone"));
    if (!time) return time;
    millis = *time;
  } else if (!given->integer(millis)) {
    return wrong_type(name, "Unix milliseconds or an RFC 3339 timestamp", *given);
  } else if (const Status valid = presence::check_unix_millis(name, millis); !valid) {
    return std::unexpected(valid.error());
  }
  // It would mean that the window never ends.
  if (millis == 0 && name == "until") return wrong(R"("until" must be later than "from")");
  return millis;
}

Result<presence::TimeWindow> time_window_from(const Json& object) {
  using enum ParameterType;
  static const Operation kSchema{.name = "window",
                                 .summary = {},
                                 .parameters = {{"from", kJson, "", ""},
                                                {"until", kJson, "", ""},
                                                {"every", kDuration, "", ""},
                                                {"for", kDuration, "", ""},
                                                {"time_zone", kString, "", ""},
                                                {"weekdays", kNames, "", ""}}};
  const Result<Arguments> given = nested_arguments(kSchema, object);
  if (!given) return std::unexpected(given.error());
  const std::string zone = given->text("time_zone");
  if (given->has("time_zone"))
    if (const Status known = check_time_zone(zone); !known) return std::unexpected(known.error());
  const Result<std::int64_t> from = window_bound(*given, "from");
  if (!from) return std::unexpected(from.error());
  const Result<std::int64_t> until = window_bound(*given, "until");
  if (!until) return std::unexpected(until.error());
  // It would count as not given, so that periods start at local midnight.
  if (*from == 0 && given->has("from") && !zone.empty() && TimeZone::find(zone)->to_local(0) != 0)
    return wrong(R"(with "time_zone", "from" must be later than 1970-01-01T00:00:00Z)");
  presence::TimeWindow window{*from, *until, duration_from(*given, "every"),
                              duration_from(*given, "for"), zone};
  if (given->has("weekdays") && given->has("for") && window.length == presence::Duration())
    return wrong(R"("for" must be positive; leave it out for whole days)");
  for (const std::string& name : given->texts("weekdays")) {
    const Result<presence::Weekday> day = weekday_from(name);
    if (!day) return std::unexpected(day.error());
    window.weekdays.push_back(*day);
  }
  return window;
}

Result<presence::Zone> zone_from(const Json& object) {
  using enum ParameterType;
  static const Operation kSchema{.name = "zone",
                                 .summary = {},
                                 .parameters = {{"at", kNumbers, "", ""},
                                                {"position", kNumbers, "", ""},
                                                {"lat", kNumber, "", ""},
                                                {"lon", kNumber, "", ""},
                                                {"radius", kNumber, "", ""},
                                                {"box", kNumbers, "", ""}}};
  const Result<Arguments> given = nested_arguments(kSchema, object);
  if (!given) return std::unexpected(given.error());
  const Result<presence::Position> at = location_from(*given);
  if (!at) return std::unexpected(at.error());
  presence::Zone zone{*at, number_from(*given, "radius").value_or(0)};
  if (!given->has("box")) return zone;
  const Result<presence::Box> box =
      presence::box_from(numbers_from(*given, "box"), presence::System::kPair);
  if (!box) return std::unexpected(box.error());
  zone.box = *box;
  return zone;
}

Result<presence::ContextRule> context_rule_from(const Json& object) {
  using enum ParameterType;
  static const Operation kSchema{
      .name = "rule",
      .summary = {},
      .parameters = {Parameter{"effect", kString, "", ""}.required().one_of({"allow", "deny"}),
                     {"during", kJson, "", ""},
                     {"zone", kJson, "", ""},
                     {"roles", kNames, "", ""},
                     {"statuses", kNames, "", ""}}};
  const Result<Arguments> given = nested_arguments(kSchema, object);
  if (!given) return std::unexpected(given.error());
  // An empty list would be read as no condition, so that the rule applies to more than was meant.
  for (const char* name : {"during", "roles", "statuses"})
    if (given->has(name) && *given->find(name) == Json(Json::Array()))
      return wrong(fmt::format(R"("{}" is empty; leave it out or add an entry)", name));
  presence::ContextRule rule{.effect = given->text("effect") == "allow"
                                           ? presence::RuleEffect::kAllow
                                           : presence::RuleEffect::kDeny,
                             .roles = given->texts("roles"),
                             .statuses = given->texts("statuses")};
  if (const Json* windows = given->find("during")) {
    Result<presence::Timetable> during = timetable_from(*windows);
    if (!during) return std::unexpected(during.error());
    rule.during = *std::move(during);
  }
  if (const Json* area = given->find("zone")) {
    const Result<presence::Zone> zone = zone_from(*area);
    if (!zone) return std::unexpected(zone.error());
    rule.zone = *zone;
  }
  return rule;
}

}  // namespace

Result<presence::Timetable> timetable_from(const Json& windows) {
  return read_each("time window", windows, time_window_from);
}

Result<std::vector<presence::ContextRule>> context_rules_from(const Json& rules) {
  return read_each("rule", rules, context_rule_from);
}

}  // namespace waggle::cli
