#include "ops/input/parameter.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "crdt/amount.h"
#include "ops/input/durations.h"
#include "ops/input/nearest.h"
#include "ops/input/op_fields.h"
#include "ops/input/timestamp.h"

namespace waggle::cli {
namespace {

using JsonTest = bool (*)(const Json&);

bool is_anything(const Json&) {
  return true;
}
bool is_string(const Json& value) {
  return value.text() != nullptr;
}
bool is_boolean(const Json& value) {
  return value.boolean() != nullptr;
}
bool is_numeric(const Json& value) {
  return value.is_number();
}
bool is_object(const Json& value) {
  return value.object() != nullptr;
}

bool is_scalar(const Json& value) {
  return is_string(value) || is_numeric(value) || is_boolean(value);
}

bool is_integer(const Json& value) {
  std::int64_t number = 0;
  return value.integer(number);
}

template <std::uint64_t kMinimum>
bool is_at_least(const Json& value) {
  std::uint64_t number = 0;
  return value.natural(number) && number >= kMinimum;
}

bool is_element(const Json& value) {
  return is_string(value) || is_object(value);
}

template <JsonTest kTest>
bool is_list_of(const Json& value) {
  return value.array() != nullptr && std::ranges::all_of(*value.array(), kTest);
}

template <JsonTest kTest>
bool is_one_or_more(const Json& value) {
  return is_list_of<kTest>(value) && !value.array()->empty();
}

template <JsonTest kTest>
bool is_map_of(const Json& value) {
  return is_object(value) &&
         std::ranges::all_of(*value.object(), kTest, &Json::Object::value_type::second);
}

template <JsonTest kTest>
bool is_string_or(const Json& value) {
  return is_string(value) || kTest(value);
}

Status check_amount(const Json& value) {
  // Beyond 2^53 a floating-point number may be a rounded integer.
  constexpr std::int64_t kExactMax = std::int64_t{1} << 53;
  const Result<Amount> amount = parse_amount(value.dump());
  if (!amount) return std::unexpected(amount.error());
  if (is_integer(value) || !amount->is_whole() || (*amount <= kExactMax && *amount >= -kExactMax))
    return {};
  return wrong(fmt::format("{} may have been rounded; write it as an integer", value.dump()));
}

struct TypeRule {
  JsonTest accepts;
  std::string_view text;
  std::string_view schema;
};

TypeRule rule_for(ParameterType type) {
  using enum ParameterType;
  switch (type) {
    case kString:
      return {is_string, "a string", R"({"type":"string"})"};
    case kStrings:
      return {is_list_of<is_string>, "a list of strings",
              R"({"type":"array","items":{"type":"string"}})"};
    case kKey:
      return {is_string, "a string", R"({"type":"string","minLength":1})"};
    case kKeys:
      return {is_one_or_more<is_string>, "a list of one or more strings",
              R"({"type":"array","items":{"type":"string","minLength":1},"minItems":1})"};
    case kFlag:
      return {is_boolean, "true or false", R"({"type":"boolean"})"};
    case kInteger:
      return {is_integer, "a 64-bit integer", R"({"type":"integer"})"};
    case kNatural:
      return {is_at_least<0>, "a whole number, 0 or more", R"({"type":"integer","minimum":0})"};
    case kPositive:
      return {is_at_least<1>, "a whole number above 0", R"({"type":"integer","minimum":1})"};
    case kNumber:
    case kAmount:
      return {is_numeric, "a number", R"({"type":"number"})"};
    case kDuration:
      return {is_string, "a duration such as \"10s\"", R"({"type":"string","examples":["10s"]})"};
    case kTime:
      return {is_string_or<is_integer>, "an RFC 3339 timestamp or Unix milliseconds",
              R"({"type":["string","integer"],"format":"date-time"})"};
    case kCursor:
      return {is_string_or<is_at_least<0>>, "a revision, or a cursor EPOCH@REVISION",
              R"({"type":["string","integer"],"minimum":0})"};
    case kDocument:
      return {is_object, "an object", R"({"type":"object"})"};
    case kElements:
      return {is_list_of<is_element>, "a list of strings or objects",
              R"({"type":"array","items":{"type":["string","object"]}})"};
    case kNames:
    case kFieldPath:
      return {is_string_or<is_one_or_more<is_string>>, "a name, or a list of one or more names",
              R"({"type":["string","array"],"items":{"type":"string"},"minItems":1})"};
    case kStringMap:
      return {is_map_of<is_string>, "an object of strings",
              R"({"type":"object","additionalProperties":{"type":"string"}})"};
    case kNumberMap:
      return {is_map_of<is_numeric>, "an object of numbers",
              R"({"type":"object","additionalProperties":{"type":"number"}})"};
    case kNumbers:
      return {is_one_or_more<is_numeric>, "a list of numbers",
              R"({"type":"array","items":{"type":"number"},"minItems":1})"};
    case kScalarMap:
      return {is_map_of<is_scalar>, "an object of strings, numbers and booleans",
              R"({"type":"object","additionalProperties":{"type":["string","number","boolean"]}})"};
    case kWrites:
      return {is_list_of<is_object>, "a list of objects",
              R"({"type":"array","items":{"type":"object"}})"};
    case kValue:
    case kJson:
      break;
  }
  return {is_anything, "any JSON value", "{}"};
}

template <typename T>
Parameter with_field(Parameter copy, T Parameter::* field, T value) {
  copy.*field = std::move(value);
  return copy;
}

}  // namespace

Parameter::Parameter(std::string_view json_name, ParameterType value_type,
                     std::string_view cli_syntax, std::string_view help_text)
    : name(json_name), type(value_type), syntax(cli_syntax), help(help_text) {}
Parameter::Parameter(const Parameter& other) = default;
Parameter::Parameter(Parameter&& other) noexcept = default;
Parameter& Parameter::operator=(const Parameter& other) = default;
Parameter& Parameter::operator=(Parameter&& other) noexcept = default;
Parameter::~Parameter() = default;

Parameter Parameter::required() const {
  return with_field(*this, &Parameter::is_required, true).required_on_cli();
}

Parameter Parameter::required_on_cli(bool on) const {
  return with_field(*this, &Parameter::is_required_on_cli, on);
}

Parameter Parameter::cli_only() const {
  return with_field(*this, &Parameter::is_cli_only, true);
}

Parameter Parameter::may_be_empty() const {
  return with_field(*this, &Parameter::allows_empty, true);
}

Parameter Parameter::free_text() const {
  return with_field(*this, &Parameter::is_free_text, true);
}

Parameter Parameter::enclosing() const {
  return with_field(with_field(*this, &Parameter::names_enclosing_task, true),
                    &Parameter::is_required_on_cli, false);
}

Parameter Parameter::defaults_to(Json value) const {
  return with_field(*this, &Parameter::default_value, std::move(value));
}

Parameter Parameter::one_of(std::vector<std::string> words) const {
  return with_field(*this, &Parameter::choices, std::move(words));
}

std::string_view Parameter::type_text() const {
  return rule_for(type).text;
}

Status Parameter::check(const Json& value) const {
  if (type == ParameterType::kDuration && value.is_number())
    return wrong(fmt::format(R"(expected {0}, found {1}; add a unit: "{1}s" or "{1}ms")",
                             type_text(), printable(value.dump(), 64)));
  if (type == ParameterType::kNames && allows_empty && value == Json(Json::Array())) return {};
  if (!rule_for(type).accepts(value))
    return wrong(fmt::format("expected {}, found {}", type_text(), printable(value.dump(), 64)));
  // Elements are in a list, and the values of writes in a list of objects.
  const std::size_t around = type == ParameterType::kWrites ? 2 : type == ParameterType::kElements;
  if (nesting_of(value) > kJsonNestingMax + around)
    return wrong(fmt::format("nested deeper than {} levels", kJsonNestingMax));
  if (type == ParameterType::kKey) return check_key(*value.text());
  if (type == ParameterType::kKeys) {
    for (const Json& key : *value.array())
      if (Status valid = check_key(*key.text()); !valid) return valid;
  }
  if (type == ParameterType::kAmount) return check_amount(value);
  if (type == ParameterType::kDuration) {
    if (const auto millis = parse_duration(*value.text()); !millis)
      return std::unexpected(millis.error());
  }
  if (type == ParameterType::kTime && is_string(value)) {
    if (parse_duration(*value.text()))
      return wrong(R"(expected a timestamp; give a duration as "max_age")");
    if (const auto micros = parse_timestamp(*value.text()); !micros)
      return std::unexpected(micros.error());
  }
  if (choices.empty() || std::ranges::find(choices, *value.text()) != choices.end()) return {};
  return wrong(fmt::format("'{}' is not one of {}{}", printable(*value.text(), 64),
                           fmt::join(choices, "|"), did_you_mean(*value.text(), choices)));
}

Json Parameter::schema() const {
  Json out = *parse_json(rule_for(type).schema);
  if (allows_empty) out.erase("minItems");
  out.set("description", help);
  if (!choices.empty()) out.set("enum", Json::Array(choices.begin(), choices.end()));
  if (!default_value.is_null()) out.set("default", default_value);
  return out;
}

}  // namespace waggle::cli
