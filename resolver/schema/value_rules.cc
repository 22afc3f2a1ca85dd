#include "resolver/schema/value_rules.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "base/json/json_number.h"
#include "base/text.h"
#include "resolver/schema/formats.h"
#include "resolver/text/text_units.h"

namespace waggle::schema {
namespace {

constexpr std::size_t kOperandBytes = 120;  // quoted in a message

struct NumberKeyword {
  std::string_view name;
  std::string_view relation;
  bool (*holds)(std::string_view value, std::string_view operand);
};

bool is_at_least(std::string_view value, std::string_view low) {
  return !less_json_number(value, low);
}

bool is_at_most(std::string_view value, std::string_view high) {
  return !less_json_number(high, value);
}

bool is_greater(std::string_view value, std::string_view low) {
  return less_json_number(low, value);
}

constexpr NumberKeyword kNumberKeywords[] = {
    {"minimum", "at least", is_at_least},
    {"ge", "at least", is_at_least},
    {"maximum", "at most", is_at_most},
    {"le", "at most", is_at_most},
    {"exclusiveMinimum", "greater than", is_greater},
    {"gt", "greater than", is_greater},
    {"exclusiveMaximum", "less than", less_json_number},
    {"lt", "less than", less_json_number},
    {"multipleOf", "a multiple of", is_json_multiple},
    {"multiple_of", "a multiple of", is_json_multiple},
};

// Two values have the same identity if JSON Schema calls them equal, as it does 1e2 and 100.
void append_identity(const Json& value, std::string& out) {
  if (const Json::Number* number = value.number()) {
    out += normalized_json_number(number->text);
  } else if (const Json::Array* items = value.array()) {
    out += '[';
    for (const Json& item : *items) append_identity(item, out);
    out += ']';
  } else if (const Json::Object* members = value.object()) {
    out += '{';
    for (const auto& [name, member] : *members) {
      out.append(std::to_string(name.size())).append(":").append(name);
      append_identity(member, out);
    }
    out += '}';
  } else if (const std::string* text = value.text()) {
    out.append(std::to_string(text->size())).append(":").append(*text);
  } else {
    out += to_json(value);
  }
  out += ',';
}

std::string identity_of(const Json& value) {
  std::string identity;
  append_identity(value, identity);
  return identity;
}

// Building an identity costs more for each byte than a scan does.
std::uint64_t steps_for(const std::string& identity) {
  return 1 + identity.size() / 4;
}

Test equals_any(std::span<const Json> allowed) {
  std::set<std::string> identities;
  for (const Json& value : allowed) identities.insert(identity_of(value));
  return [identities = std::move(identities)](const Json& value, Evaluation& evaluation) {
    const std::string identity = identity_of(value);
    return evaluation.spend(steps_for(identity)) && identities.contains(identity);
  };
}

bool has_unique_items(const Json& value, Evaluation& evaluation) {
  if (value.array() == nullptr) return true;
  std::set<std::string> seen;
  return std::ranges::all_of(*value.array(), [&](const Json& item) {
    std::string identity = identity_of(item);
    return evaluation.spend(2 + steps_for(identity)) && seen.insert(std::move(identity)).second;
  });
}

template <typename Content>
std::optional<std::uint64_t> size_if(const Json& value, Evaluation& evaluation) {
  const auto* content = std::get_if<Content>(&value.content);
  if (content == nullptr) return std::nullopt;
  if (const auto size = evaluation.unabridged_size(value)) return size;
  if constexpr (std::is_same_v<Content, std::string>)
    return evaluation.spend(content->size() / kBytesPerStep) ? count_characters(*content) : 0;
  else
    return content->size();
}

struct SizeKeyword {
  std::string_view name;
  std::string_view unit;
  std::string_view units;
  std::optional<std::uint64_t> (*measure)(const Json&, Evaluation&);  // nothing for other types
};

constexpr SizeKeyword kSizeKeywords[] = {
    {"minLength", "character", "characters", size_if<std::string>},
    {"maxLength", "character", "characters", size_if<std::string>},
    {"minItems", "item", "items", size_if<Json::Array>},
    {"maxItems", "item", "items", size_if<Json::Array>},
    {"minProperties", "property", "properties", size_if<Json::Object>},
    {"maxProperties", "property", "properties", size_if<Json::Object>},
};

Rule size_rule(const SizeKeyword& keyword, std::size_t bound) {
  const bool lower = keyword.name.starts_with("min");
  const auto test = [=, measure = keyword.measure](const Json& value, Evaluation& evaluation) {
    const std::optional<std::uint64_t> size = measure(value, evaluation);
    return !size || (lower ? *size >= bound : *size <= bound);
  };
  return {keyword.name,
          fmt::format("must have at {} {} {}", lower ? "least" : "most", bound,
                      bound == 1 ? keyword.unit : keyword.units),
          test, Needs::kExcerpt};
}

Test has_bound(const NumberKeyword& keyword, std::string_view bound, bool of_strings) {
  return [=](const Json& value, Evaluation& evaluation) {
    if (value.number() != nullptr) return keyword.holds(value.number()->text, bound);
    if (!of_strings || value.text() == nullptr) return true;
    if (!evaluation.spend(1 + value.text()->size() / 4)) return false;
    if (*value.text() == "Infinity") return keyword.holds("1e9999", bound);
    if (*value.text() == "-Infinity") return keyword.holds("-1e9999", bound);
    const Result<Json> number = parse_json_document(*value.text());
    return number && number->number() != nullptr && keyword.holds(number->number()->text, bound);
  };
}

Test has_format(const StringFormat& format) {
  return [&format](const Json& value, Evaluation& evaluation) {
    const std::string* const text = value.text();
    return text == nullptr || (evaluation.spend(1 + text->size() / 4) && format.accepts(*text));
  };
}

}  // namespace

std::size_t count_in(const Json& operand) {
  const std::string& text = operand.number()->text;
  if (less_json_number("1e15", text)) return SIZE_MAX;
  return static_cast<std::size_t>(std::strtod(text.c_str(), nullptr));
}

void add_value_rules(const SchemaDocument& document, const Json::Object& keywords,
                     std::vector<Rule>& rules) {
  for (const auto& [name, operand] : keywords) {
    const auto add = [&](std::string_view verb, Test test) {
      const std::string quoted = printable(to_json(operand), kOperandBytes);
      rules.push_back({name, fmt::format("must {} {}", verb, quoted), std::move(test)});
    };
    if (const auto* keyword = std::ranges::find(kNumberKeywords, name, &NumberKeyword::name);
        keyword != std::end(kNumberKeywords)) {
      const std::string_view bound = operand.number()->text;
      const auto marker = keywords.find("decimalString");
      add(fmt::format("be {}", keyword->relation),
          has_bound(*keyword, bound, marker != keywords.end() && marker->second == Json(true)));
      rules.back().steps += bound.size() / kBytesPerStep;
    } else if (name == "const") {
      add("be", equals_any({&operand, 1}));
    } else if (name == "enum") {
      add("be one of", equals_any(*operand.array()));
    } else if (const auto* size = std::ranges::find(kSizeKeywords, name, &SizeKeyword::name);
               size != std::end(kSizeKeywords)) {
      rules.push_back(size_rule(*size, count_in(operand)));
    } else if (name == "pattern") {
      const Pattern& pattern = document.patterns.at(*operand.text());
      add("match", [&pattern](const Json& value, Evaluation& evaluation) {
        return value.text() == nullptr || evaluation.matches(pattern, *value.text());
      });
    } else if (name == "format" && document.checks_formats) {
      if (const StringFormat* format = find_format(*operand.text()))
        rules.push_back({name, std::string(format->requirement), has_format(*format)});
    } else if (name == "uniqueItems" && std::get<bool>(operand.content)) {
      rules.push_back(
          {name, "must not have equal items", has_unique_items, Needs::kExcerptWithoutDuplicates});
    }
  }
}

}  // namespace waggle::schema
