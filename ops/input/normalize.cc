#include "ops/input/normalize.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "features/tasks/task.h"

namespace waggle::cli {
namespace {

// Beyond 2^53 a double may be a rounded integer.
constexpr double kExactIntegerMax = 9'007'199'254'740'992.0;

using Conversion = Json (*)(Json);

bool is_given(const Json& arguments, std::string_view name) {
  const Json* value = arguments.find(name);
  return value != nullptr && !value->is_null();
}

// The JSON inside a string, if `fits` accepts it. Otherwise the value itself.
template <typename Test>
Json unquoted(Json value, Test fits) {
  if (value.text() == nullptr) return value;
  Result<Json> inner = parse_json(*value.text());
  return inner && fits(*inner) ? *std::move(inner) : std::move(value);
}

Json as_number(Json value) {
  return unquoted(std::move(value), [](const Json& inner) { return inner.is_number(); });
}

Json as_integer(Json value) {
  value = as_number(std::move(value));
  if (std::int64_t exact = 0; !value.is_number() || value.integer(exact)) return value;
  const std::string text = value.dump();
  double real = 0;
  std::from_chars(text.data(), text.data() + text.size(), real);
  // The comparison excludes a number that a double cannot hold, such as 2.00000000000000000001.
  const bool whole =
      std::trunc(real) == real && std::abs(real) <= kExactIntegerMax && value == Json(real);
  return whole ? Json(static_cast<std::int64_t>(real)) : std::move(value);
}

// A number may have been computed in floating point. The digits of a string are exact.
Json as_amount(Json value) {
  if (value.is_number()) return without_rounding_error(std::move(value));
  value = as_number(std::move(value));
  return value.is_number() ? Json(Json::Number{value.number()->text}) : std::move(value);
}

Json as_flag(Json value) {
  return unquoted(std::move(value), [](const Json& inner) { return inner.boolean() != nullptr; });
}

Json as_container(Json value) {
  return unquoted(std::move(value), [](const Json& inner) {
    return inner.object() != nullptr || inner.array() != nullptr;
  });
}

// Only zero is the same in every unit.
Json as_duration(Json value) {
  std::int64_t number = 0;
  return as_integer(value).integer(number) && number == 0 ? Json("0s") : std::move(value);
}

Json convert_items(Json value, Conversion convert) {
  if (const Json::Array* items = value.array()) {
    Json::Array converted;
    for (const Json& item : *items) converted.push_back(convert(item));
    return converted;
  }
  if (value.object() == nullptr) return value;
  Json converted = Json::Object{};
  for (const auto& [name, item] : value.members()) converted.set(name, convert(item));
  return converted;
}

template <Conversion kConvert>
Json as_items(Json value) {
  return convert_items(as_container(std::move(value)), kConvert);
}

// Converts a task, a proposal, or one of their options, voters and writes.
Json as_document(Json document) {
  static const std::map<std::string_view, Conversion> kFields = {
      {"priority", as_integer},
      {"retries", as_integer},
      {"concurrency", as_integer},
      {"backoff_ms", as_integer},
      {"deadline_ms", as_integer},
      {"delay_ms", as_integer},
      {"not_before", as_integer},
      {"timeout_ms", as_integer},
      {"groups", as_integer},
      {"byzantine", as_integer},
      {"if_version", as_integer},
      {"threshold", as_number},
      {"participation", as_number},
      {"cap", as_number},
      {"weight", as_number},
      {"always", as_flag},
      {"changes", as_flag},
      {"needs", as_container},
      {"after", as_container},
      {"after_tree", as_container},
      {"budget", as_amount},
      {"roles", as_container},
      {"labels", as_container},
      {"weights", as_items<as_number>},
      {"depends_on", as_items<as_integer>},
      {"writes", as_items<as_document>},
      {"options", as_items<as_document>},
      {"electorate", as_items<as_document>}};
  if (document.object() == nullptr) return document;
  Json converted = Json::Object{};
  for (auto& [name, value] : *document.object()) {
    if (value.is_null() && name != "body" && name != "value" && name != "if_version" &&
        name != "depends_on")
      continue;
    const auto field = kFields.find(name);
    converted.set(name,
                  field != kFields.end() ? field->second(std::move(value)) : std::move(value));
  }
  return converted;
}

// These parameters are declared as any JSON value, but accept only some kinds.
Json convert_untyped(const Operation& operation, std::string_view name, Json value,
                     bool compares_bytes) {
  if (name == "patch" || name == "metadata" || name == "privacy" || name == "coalesce" ||
      name == "timetable" || name == "rules" || name == "during" || name == "zone")
    return as_container(std::move(value));
  if (name == "threshold") return as_number(std::move(value));
  if (name == "bandwidth") return as_integer(std::move(value));
  if (name == "value" && operation.compares_value && !compares_bytes)
    return as_number(std::move(value));
  return value;
}

Json convert_typed(const Parameter& parameter, Json value) {
  using enum ParameterType;
  switch (parameter.type) {
    case kFlag:
      return as_flag(std::move(value));
    case kInteger:
    case kNatural:
    case kPositive:
    case kTime:
      return as_integer(std::move(value));
    case kCursor:
      return value.is_number() ? as_integer(std::move(value)) : std::move(value);
    case kNumber:
      return as_number(std::move(value));
    case kAmount:
      return as_amount(std::move(value));
    case kDuration:
      return as_duration(std::move(value));
    case kNumbers:
    case kNumberMap:
      return convert_items(as_container(std::move(value)), as_number);
    case kWrites:
      value = as_container(std::move(value));
      return parameter.name == "writes" ? convert_items(std::move(value), as_document)
                                        : std::move(value);
    case kNames:
      return parameter.name.ends_with("_id") || parameter.name == "paths"
                 ? unquoted(std::move(value),
                            [](const Json& inner) { return inner.array() != nullptr; })
                 : std::move(value);
    case kDocument:
      value = as_container(std::move(value));
      if (parameter.name == "embeddings")
        return convert_items(std::move(value), as_items<as_number>);
      return parameter.name == "task" || parameter.name == "proposal"
                 ? as_document(std::move(value))
                 : std::move(value);
    case kStrings:
    case kKeys:
    case kElements:
    case kStringMap:
    case kScalarMap:
      return as_container(std::move(value));
    default:  // a string can be meant
      return value;
  }
}

bool accepts_any_json(const Parameter& parameter) {
  return parameter.type == ParameterType::kValue || parameter.type == ParameterType::kJson;
}

// Null is data where the argument is stored as given, unless another argument takes its place. It
// is kept for validation to refuse where a default would replace an amount or drop a condition.
bool keeps_null(const Operation& operation, const Parameter& parameter, const Json& arguments) {
  if (parameter.is_required || is_condition(operation, parameter.name)) return true;
  if (operation.effect != Effect::kRead &&
      (parameter.name == "amount" || parameter.name == "count"))
    return true;
  if (!accepts_any_json(parameter)) return false;
  if (parameter.name == "value")
    return !is_given(arguments, "base64") && !is_given(arguments, "take");
  if (parameter.name == "body") return is_given(arguments, "title");
  return parameter.name == "result";
}

// A task is held by a claim on its key, so the operations on claims also accept its id.
void replace_task_id(Json& arguments) {
  const Json* id = arguments.find("task_id");
  if (id == nullptr || id->text() == nullptr || is_given(arguments, "pattern")) return;
  const Key key = task_key(*id->text());
  arguments.erase("task_id");
  arguments.erase("pattern");
  arguments.set("pattern", key.value());
}

}  // namespace

bool is_condition(const Operation& operation, std::string_view name) {
  static const std::set<std::string_view> kNames = {
      "base",  "clock", "depends_on", "dry_run", "expected_version", "expires",
      "field", "keys",  "min_offers", "of",      "prefix",           "token"};
  // The options of a bulk operation are its filters.
  return operation.effect != Effect::kRead && (name.starts_with("if_") || kNames.contains(name) ||
                                               std::string_view(operation.name).ends_with("_all"));
}

Json normalize_arguments(const Operation& operation, Json arguments) {
  if (operation.names_claim) replace_task_id(arguments);
  const Json* kind = arguments.find("kind");
  const bool compares_bytes = kind != nullptr && *kind == Json("bytes");
  std::vector<std::string> dropped;
  for (auto& [name, value] : *arguments.object()) {
    const auto parameter = std::ranges::find_if(operation.parameters, [&](const Parameter& one) {
      return !one.is_cli_only && one.name == name;
    });
    const bool known = parameter != operation.parameters.end();
    if (value.is_null()) {
      // A tool that groups several operations gets nulls for the parameters of the others, too.
      if (!known || !keeps_null(operation, *parameter, arguments)) dropped.push_back(name);
    } else if (known) {
      value = accepts_any_json(*parameter)
                  ? convert_untyped(operation, name, std::move(value), compares_bytes)
                  : convert_typed(*parameter, std::move(value));
    }
  }
  if (dropped.empty()) return arguments;
  std::ranges::sort(dropped);
  // Erasing them one by one would take quadratic time.
  Json kept = Json::Object{};
  for (const auto& [name, value] : arguments.members())
    if (!std::ranges::binary_search(dropped, name))
      kept.set(name, std::move(arguments.object()->at(name)));
  return kept;
}

}  // namespace waggle::cli
