// Compiles a schema into rules. This file has the keywords for types, structure and logic, and
// value_rules.cc has the others. A rule applies its subschemas through the Evaluation, which
// therefore sees every step and can enforce its limits.

#include "resolver/schema/json_schema.h"

#include <algorithm>
#include <span>
#include <vector>

#include <fmt/format.h>

#include "base/json/json_number.h"
#include "base/text.h"
#include "resolver/schema/evaluation.h"
#include "resolver/schema/excerpt.h"
#include "resolver/schema/schema_document.h"
#include "resolver/schema/tagged_union.h"
#include "resolver/schema/value_rules.h"

namespace waggle::schema {
namespace {

// The limit on the steps of one validation grows with the value.
constexpr std::uint64_t kStepsMin = 250'000;
constexpr std::uint64_t kStepsPerByte = 16;
constexpr std::uint64_t kStepsMax = 4'000'000;

std::uint64_t step_limit(std::size_t bytes) {
  return std::min(kStepsMax, kStepsMin + kStepsPerByte * bytes);
}

// Generators write an optional value as a union with null. Returns its other alternative, if any.
const Json* alternative_to_null(const Json::Array& alternatives) {
  if (alternatives.size() != 2) return nullptr;
  const Json null = Json::object({{"type", "null"}});
  if (alternatives.front() == null) return &alternatives.back();
  return alternatives.back() == null ? &alternatives.front() : nullptr;
}

bool has_type(const Json& value, std::string_view type) {
  if (value.object() != nullptr) return type == "object";
  if (value.array() != nullptr) return type == "array";
  if (value.text() != nullptr) return type == "string";
  if (const Json::Number* number = value.number())
    return type == "number" || (type == "integer" && is_integral_json_number(number->text));
  return type == (value.is_null() ? "null" : "boolean");
}

std::string quoted_name(const std::string& name) {
  return printable(to_json(Json{name}), 120);
}

std::uint64_t steps_for_name(const std::string& name) {
  return 1 + name.size() / kBytesPerStep;
}

// The indexes of subschemas.
using Sets = std::vector<std::size_t>;

Test matches_all(Sets sets) {
  return [sets = std::move(sets)](const Json& value, Evaluation& evaluation) {
    return std::ranges::all_of(sets, [&](auto set) { return evaluation.satisfies(set, value); });
  };
}

Test matches_any(Sets sets) {
  return [sets = std::move(sets)](const Json& value, Evaluation& evaluation) {
    return std::ranges::any_of(sets, [&](auto set) { return evaluation.satisfies(set, value); });
  };
}

Test matches_one(Sets sets) {
  return [sets = std::move(sets)](const Json& value, Evaluation& evaluation) {
    const auto matches = [&](auto set) { return evaluation.satisfies(set, value); };
    return std::ranges::count_if(sets, matches) == 1;
  };
}

// Compiles the keywords of one subschema. Their order decides which violation is reported.
class RuleBuilder {
 public:
  RuleBuilder(const SchemaDocument& document, const Json::Object& keywords)
      : document_(document), keywords_(keywords) {}

  std::vector<Rule> build() {
    add_type();
    add_value_rules(document_, keywords_, rules_);
    add_required();
    for (const char* keyword : {"dependencies", "dependentRequired", "dependentSchemas"})
      add_dependencies(keyword);
    add_property_names();
    add_properties();
    add_other_properties();
    add_items();
    add_contains();
    add_not();
    if (const Json* operand = find("allOf"))
      rules_.push_back({"allOf", "", matches_all(sets_of(*operand)), Needs::kExcerpt});
    add_union("anyOf", "must match at least one alternative", matches_any);
    add_union("oneOf", "must match exactly one alternative", matches_one);
    add_conditional();
    return std::move(rules_);
  }

 private:
  [[nodiscard]] const Json* find(const char* keyword) const {
    const auto found = keywords_.find(keyword);
    return found == keywords_.end() ? nullptr : &found->second;
  }

  // The subschema that is the operand of `keyword`, if there is one.
  [[nodiscard]] std::optional<std::size_t> set_of(const char* keyword) const {
    const Json* const operand = find(keyword);
    return operand != nullptr ? std::optional(document_.index_of.at(operand)) : std::nullopt;
  }

  [[nodiscard]] Sets sets_of(const Json& list) const {
    Sets sets;
    for (const Json& item : *list.array()) sets.push_back(document_.index_of.at(&item));
    return sets;
  }

  void add_type() {
    const Json* const operand = find("type");
    if (operand == nullptr) return;
    std::vector<std::string_view> types;
    std::string requirement;
    for (const Json& type :
         operand->array() != nullptr ? std::span(*operand->array()) : std::span(operand, 1)) {
      if (std::ranges::find(types, *type.text()) != types.end()) continue;
      types.emplace_back(*type.text());
      requirement += (requirement.empty() ? "must have type " : " or ") + *type.text();
    }
    const auto test = [types](const Json& value, Evaluation&) {
      return std::ranges::any_of(types, [&](auto type) { return has_type(value, type); });
    };
    rules_.push_back({"type", std::move(requirement), test, Needs::kExcerpt});
  }

  // One rule for each name, so that the message can say which is missing.
  void add_required() {
    const Json* const operand = find("required");
    if (operand == nullptr) return;
    for (const Json& item : *operand->array()) {
      const std::string& name = *item.text();
      const auto test = [&name](const Json& value, Evaluation&) {
        return value.object() == nullptr || value.object()->contains(name);
      };
      // A change that removes a field has no excerpt.
      rules_.push_back({"required", "must have the property " + quoted_name(name), test,
                        Needs::kNothing, steps_for_name(name)});
    }
  }

  void add_dependencies(const char* keyword) {
    const Json* const operand = find(keyword);
    if (operand == nullptr) return;
    for (const auto& [name, needs] : *operand->object()) {
      if (needs.array() == nullptr) {
        const auto test = [&name, set = document_.index_of.at(&needs)](const Json& value,
                                                                       Evaluation& evaluation) {
          return value.find(name) == nullptr || evaluation.satisfies(set, value);
        };
        rules_.push_back({keyword, "", test, Needs::kWholeValue, steps_for_name(name)});
        continue;
      }
      for (const Json& item : *needs.array()) {
        const std::string& needed = *item.text();
        const auto test = [&name, &needed](const Json& value, Evaluation&) {
          return value.find(name) == nullptr || value.find(needed) != nullptr;
        };
        rules_.push_back({keyword,
                          fmt::format("must have the property {} because it has {}",
                                      quoted_name(needed), quoted_name(name)),
                          test, Needs::kWholeValue, steps_for_name(name) + steps_for_name(needed)});
      }
    }
  }

  void add_property_names() {
    const std::optional<std::size_t> names = set_of("propertyNames");
    if (!names) return;
    const auto test = [set = *names](const Json& value, Evaluation& evaluation) {
      if (value.object() == nullptr) return true;
      for (const auto& [name, member] : *value.object()) {
        if (evaluation.spend(steps_for_name(name)) && evaluation.satisfies(set, Json{name}))
          continue;
        evaluation.blame_name_of(member);
        return false;
      }
      return true;
    };
    rules_.push_back({"propertyNames", "", test, Needs::kExcerpt});
  }

  void add_properties() {
    const Json* const operand = find("properties");
    if (operand == nullptr) return;
    std::vector<std::pair<const std::string*, std::size_t>> properties;
    std::uint64_t steps = 0;
    for (const auto& [name, subschema] : *operand->object()) {
      properties.emplace_back(&name, document_.index_of.at(&subschema));
      steps += steps_for_name(name);
    }
    const auto test = [properties](const Json& value, Evaluation& evaluation) {
      return std::ranges::all_of(properties, [&](const auto& property) {
        const Json* const member = value.find(*property.first);
        return member == nullptr || evaluation.satisfies(property.second, *member);
      });
    };
    rules_.push_back({"properties", "", test, Needs::kExcerpt, steps});
  }

  // One rule, because "additionalProperties" depends on which patterns match.
  void add_other_properties() {
    std::vector<std::pair<const Pattern*, std::size_t>> patterns;
    if (const Json* operand = find("patternProperties"))
      for (const auto& [source, subschema] : *operand->object())
        patterns.emplace_back(&document_.patterns.at(source), document_.index_of.at(&subschema));
    const std::optional<std::size_t> others = set_of("additionalProperties");
    if (patterns.empty() && !others) return;
    const auto test = [patterns, others, named = find("properties")](const Json& value,
                                                                     Evaluation& evaluation) {
      if (value.object() == nullptr) return true;
      for (const auto& [name, member] : *value.object()) {
        if (!evaluation.spend(steps_for_name(name))) return false;
        bool known = named != nullptr && named->object()->contains(name);
        for (const auto& [pattern, set] : patterns) {
          if (!evaluation.matches(*pattern, name)) continue;
          if (!evaluation.satisfies(set, member)) return false;
          known = true;
        }
        if (!known && others && !evaluation.satisfies(*others, member)) return false;
      }
      return true;
    };
    rules_.push_back({"patternProperties", "", test, Needs::kExcerpt});
  }

  void add_items() {
    const Json* const prefix = find("prefixItems");
    const Json* const operand = prefix != nullptr ? prefix : find("items");
    if (operand == nullptr) return;
    const bool is_tuple = operand->array() != nullptr;
    const auto test = [first = is_tuple ? sets_of(*operand) : Sets(),
                       rest = set_of(is_tuple && prefix == nullptr ? "additionalItems" : "items")](
                          const Json& value, Evaluation& evaluation) {
      if (value.array() == nullptr) return true;
      const Json::Array& items = *value.array();
      for (std::size_t i = 0; i < items.size() && (rest || i < first.size()); ++i)
        if (!evaluation.satisfies(i < first.size() ? first[i] : *rest, items[i])) return false;
      return true;
    };
    rules_.push_back({"items", "", test, is_tuple ? Needs::kWholeValue : Needs::kExcerpt});
  }

  void add_contains() {
    const std::optional<std::size_t> contained = set_of("contains");
    if (!contained) return;
    const auto has_matches = [set = *contained](std::size_t count, bool wanted) {
      return [=](const Json& value, Evaluation& evaluation) {
        if (value.array() == nullptr) return true;
        std::size_t found = 0;
        for (auto item = value.array()->begin(); item != value.array()->end() && found < count;
             ++item)
          if (evaluation.satisfies(set, *item)) ++found;
        return (found == count) == wanted;
      };
    };
    if (const Json* low = find("minContains"))
      rules_.push_back({"minContains",
                        fmt::format("must have {} or more items that match", to_json(*low)),
                        has_matches(count_in(*low), true)});
    else
      rules_.push_back({"contains", "must have an item that matches", has_matches(1, true)});
    if (const Json* high = find("maxContains"); high != nullptr && count_in(*high) != SIZE_MAX)
      rules_.push_back({"maxContains",
                        fmt::format("must have {} or fewer items that match", to_json(*high)),
                        has_matches(count_in(*high) + 1, false)});
  }

  void add_not() {
    const std::optional<std::size_t> excluded = set_of("not");
    if (!excluded) return;
    const auto test = [set = *excluded](const Json& value, Evaluation& evaluation) {
      return !evaluation.satisfies(set, value);
    };
    rules_.push_back({"not", "must not match the excluded schema", test});
  }

  void add_union(const char* keyword, const char* requirement, Test (*matches)(Sets)) {
    const Json* const operand = find(keyword);
    if (operand == nullptr) return;
    rules_.push_back({keyword, requirement, matches(sets_of(*operand))});
    if (const Json* other = alternative_to_null(*operand->array())) {
      rules_.back().needs = Needs::kExcerpt;
      narrow_union([set = document_.index_of.at(other)](const Json& value) {
        return value.is_null() ? std::nullopt : std::optional(set);
      });
    } else if (const auto found = as_tagged_union(document_, *operand->array())) {
      narrow_union([tagged = *found](const Json& value) { return tagged.subschema_for(value); });
    }
  }

  // If `choose` finds the only alternative that a value can match, the value passes the union's
  // rule. A second rule then applies that alternative, and reports the violation inside it.
  void narrow_union(const std::function<std::optional<std::size_t>(const Json&)>& choose) {
    Rule& general = rules_.back();
    general.test = [choose, inner = std::move(general.test)](const Json& value,
                                                             Evaluation& evaluation) {
      return choose(value) || inner(value, evaluation);
    };
    const auto test = [choose](const Json& value, Evaluation& evaluation) {
      const std::optional<std::size_t> set = choose(value);
      return !set || evaluation.satisfies(*set, value);
    };
    rules_.push_back({general.keyword, "", test, general.needs});
  }

  void add_conditional() {
    const std::optional<std::size_t> condition = set_of("if");
    if (!condition) return;
    const auto test = [set = *condition, then = set_of("then"), otherwise = set_of("else")](
                          const Json& value, Evaluation& evaluation) {
      const std::optional<std::size_t> branch = evaluation.satisfies(set, value) ? then : otherwise;
      return !branch || evaluation.satisfies(*branch, value);
    };
    rules_.push_back({"if", "", test});
  }

  const SchemaDocument& document_;
  const Json::Object& keywords_;
  std::vector<Rule> rules_;
};

std::vector<Rule> rules_of(const Subschema& subschema, const SchemaDocument& document) {
  if (const bool* allows = subschema.source->boolean()) {
    if (*allows) return {};
    return {{"", "is not allowed", [](const Json&, Evaluation&) { return false; }}};
  }
  std::vector<Rule> rules;
  if (!subschema.target || !document.ignores_beside_ref)
    rules = RuleBuilder(document, *subschema.source->object()).build();
  if (subschema.target)
    rules.insert(rules.begin(), {"$ref", "", matches_all({*subschema.target}), Needs::kExcerpt});
  return rules;
}

}  // namespace
}  // namespace waggle::schema

namespace waggle {

// The rules point into the document.
struct JsonSchema::Compiled {
  std::string text;
  schema::SchemaDocument document;
  std::vector<schema::RuleSet> sets;
};

std::string to_text(const SchemaViolation& violation) {
  std::string text = violation.path.empty() ? "the value" : printable(violation.path, 256);
  text += " " + violation.requirement;
  if (!violation.rule.empty()) text += fmt::format(" (rule {})", printable(violation.rule, 256));
  return text;
}

Result<JsonSchema> JsonSchema::compile(std::string_view text, bool check_formats) {
  Result<schema::SchemaDocument> parsed = schema::parse_schema_document(text);
  if (!parsed) return failed(Code::kRejected, "invalid schema: " + parsed.error().text);
  const auto compiled = std::make_shared<Compiled>();
  auto& [source, document, sets] = *compiled;
  source = text;
  document = *std::move(parsed);
  document.checks_formats = check_formats;
  for (const schema::Subschema& subschema : document.subschemas)
    sets.push_back({subschema.location, schema::rules_of(subschema, document)});
  return JsonSchema(compiled);
}

const std::string& JsonSchema::text() const {
  return compiled_->text;
}

SchemaVerdict JsonSchema::validate(const Json& value, std::size_t bytes) const {
  return schema::Evaluation::run(compiled_->sets, value, schema::step_limit(bytes));
}

SchemaVerdict JsonSchema::validate(const schema::Excerpt& change, std::size_t bytes,
                                   std::uint64_t earlier_steps) const {
  const std::uint64_t limit = schema::step_limit(bytes);
  return schema::Evaluation::run(compiled_->sets, change.document,
                                 limit - std::min(limit, earlier_steps), &change);
}

}  // namespace waggle
