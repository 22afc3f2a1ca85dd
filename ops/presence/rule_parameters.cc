
#include <utility>

#include <fmt/format.h>

#include "features/presence/checks.h"
#include "features/presence/region.h"
#include "ops/op_fields.h"
#include "ops/presence/parameters.h"
#include "ops/presence/values.h"
#include "ops/timestamp.h"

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

// Unix milliseconds; 0 if the bound is not given.
Result<std::int64_t> window_bound(const Arguments& window, std::string_view name) {
  const Json* given = window.find(name);
  std::int64_t millis = 0;
  if (given == nullptr) return millis;
  if (given->text() != nullptr) {
    const Result<std::int64_t> micros = parse_timestamp(*given->text());
    if (!micros) return micros;
    millis = *micros / 1'000;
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
                                                {"for", kDuration, "", ""}}};
  const Result<Arguments> given = nested_arguments(kSchema, object);
  if (!given) return std::unexpected(given.error());
  const Result<std::int64_t> from = window_bound(*given, "from");
  if (!from) return std::unexpected(from.error());
  const Result<std::int64_t> until = window_bound(*given, "until");
  if (!until) return std::unexpected(until.error());
  return presence::TimeWindow{*from, *until, duration_from(*given, "every"),
                              duration_from(*given, "for")};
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
