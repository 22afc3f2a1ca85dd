#include "cli/args/parameter_words.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "cli/process/value_files.h"
#include "crdt/amount.h"
#include "features/presence/region.h"
#include "ops/input/op_fields.h"
#include "ops/input/op_words.h"

namespace waggle::cli {
namespace {

// CLI11 would clamp large numbers and read 010 as octal.
Result<Json> integer_word(const std::string& word, std::int64_t min, std::int64_t max) {
  const auto number = parse_number<std::int64_t>(word);
  if (number && *number >= min && *number <= max) return Json(*number);
  return wrong(fmt::format("expected a whole number from {} to {}, got '{}'", min, max,
                           printable(word, 64)));
}

Json list_words(const std::vector<std::string>& words, bool split_at_commas) {
  if (!split_at_commas) return Json::Array(words.begin(), words.end());
  Json::Array items;
  for (const std::string& word : words) {
    for (std::size_t start = 0; start < word.size();) {
      const std::size_t end = std::min(word.find(',', start), word.size());
      const std::size_t first = word.find_first_not_of(" \t", start);
      if (first < end)
        items.emplace_back(word.substr(first, word.find_last_not_of(" \t", end - 1) + 1 - first));
      start = end + 1;
    }
  }
  return items;
}

Result<Json> path_words(const std::vector<std::string>& words) {
  Json names;
  for (const std::string& word : words) {
    const auto path = field_path(word);
    if (!path) return std::unexpected(path.error());
    for (const std::string& name : *path) names.push(name);
  }
  return names;
}

// True for "a=1,b", which is what "a=1,b=2" leaves as the name.
bool has_listed_pair(std::string_view name) {
  const std::size_t equals = name.rfind('=');
  if (equals == std::string_view::npos) return false;
  const std::size_t end = name.find_first_not_of("0123456789", equals + 1);
  return end != std::string_view::npos && end > equals + 1 &&
         (name[end] == ',' || name[end] == ' ');
}

Result<Json> pair_words(ParameterType type, const std::vector<std::string>& words) {
  Json out;
  for (const std::string& word : words) {
    // A key can contain '=', and a number cannot.
    const std::size_t equals = type == ParameterType::kNumberMap ? word.rfind('=') : word.find('=');
    if (equals == std::string::npos || equals == 0)
      return wrong(fmt::format("expected NAME=VALUE, got '{}'", printable(word, 64)));
    const std::string name = word.substr(0, equals);
    if (type == ParameterType::kNumberMap && has_listed_pair(name))
      return wrong(fmt::format("expected one NAME=VALUE, got '{}'; repeat the flag for each",
                               printable(word, 64)));
    const std::string text = word.substr(equals + 1);
    const Json parsed = parse_json(text).value_or(text);
    if (type == ParameterType::kWrites) {
      // 7 and true stay text, unless they replace JSON: see ops/input/json_typing.h.
      const bool structured = parsed.object() != nullptr || parsed.array() != nullptr;
      out.push(Json::object({{"key", name}, {"value", structured ? parsed : Json(text)}}));
    } else if (out.find(name) != nullptr) {
      return wrong(fmt::format("'{}' is given twice", printable(name, 64)));
    } else {
      out.set(name, type == ParameterType::kStringMap ? Json(text) : parsed);
    }
  }
  return out;
}

Result<Json> convert_words(const Parameter& parameter, const std::vector<std::string>& words) {
  using enum ParameterType;
  const std::string& word = words.front();
  switch (parameter.type) {
    case kInteger:
      return integer_word(word, INT64_MIN, INT64_MAX);
    case kTime:
      return integer_word(word, INT64_MIN, INT64_MAX).value_or(word);
    case kNatural:
      return integer_word(word, 0, limits::kNumberMax);
    case kPositive:
      return integer_word(word, 1, limits::kNumberMax);
    case kAmount: {
      const Result<Amount> amount = parse_amount(word);
      // Typed digits are exact, unless a counter cannot hold them because a script computed them.
      if (amount) return Json(Json::Number{to_text(*amount)});
      if (const Result<Json> number = parse_json(word); number && number->is_number())
        return without_rounding_error(*number);
      return std::unexpected(amount.error());
    }
    case kFlag:
    case kNumber:
    case kJson:
      return parameter.is_free_text ? json_or_text(word) : parse_json(word).value_or(word);
    case kNumbers: {
      const auto numbers = presence::parse_numbers(word);
      if (!numbers) return std::unexpected(numbers.error());
      return Json(Json::Array(numbers->begin(), numbers->end()));
    }
    case kNames:
    case kStrings:
    case kKeys:
    case kElements:
      return list_words(words, parameter.syntax.ends_with(",..."));
    case kFieldPath:
      return path_words(words);
    case kStringMap:
    case kNumberMap:
    case kScalarMap:
    case kWrites:
      return pair_words(parameter.type, words);
    case kDocument: {
      const auto text = read_input(word);
      if (!text) return std::unexpected(text.error());
      return parse_json(*text);
    }
    case kString:
    case kKey:
    case kDuration:
    case kCursor:
    case kValue:
      break;
  }
  return Json(word);
}

}  // namespace

bool takes_many_words(const Parameter& parameter) {
  using enum ParameterType;
  const ParameterType type = parameter.type;
  if (type == kFieldPath) return parameter.syntax.starts_with('-');
  return type == kStrings || type == kKeys || type == kElements || type == kStringMap ||
         type == kNumberMap || type == kWrites || type == kNames || type == kScalarMap;
}

Result<Json> parameter_value(const Parameter& parameter, const std::vector<std::string>& words) {
  using enum ParameterType;
  const bool any_bytes = parameter.is_cli_only || parameter.type == kValue ||
                         parameter.type == kElements || parameter.type == kDocument ||
                         parameter.name == "paths";
  for (const std::string& word : words) {
    // Most likely an unset shell variable: `waggle clear "$KEY"` must not clear the swarm.
    if (word.empty() && !parameter.allows_empty) return wrong("expected a value, got an empty one");
    if (!any_bytes && !is_utf8(word))
      return wrong(fmt::format("expected UTF-8, got '{}'", printable(word, 64)));
  }
  Result<Json> value = convert_words(parameter, words);
  if (!value) return value;
  if (const auto valid = parameter.check(*value); !valid) return std::unexpected(valid.error());
  return value;
}

}  // namespace waggle::cli
