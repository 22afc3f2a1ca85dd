// The only file that compiles valijson, which evaluates the keywords for types, structure and
// logic. It knows draft 7, so the keywords of draft 2020-12 are translated into its constraints.
//
// Its constraints are built here instead of by its parser, which recurses forever on a cycle of
// references. Each of its subschemas only calls back into the Evaluation, which therefore sees
// every step and can enforce its limits.

#include "resolver/schema/json_schema.h"

#include <algorithm>
#include <deque>
#include <span>
#include <type_traits>
#include <unordered_map>
#include <vector>

#include <fmt/format.h>
#include <valijson/validation_visitor.hpp>

#include "base/text.h"
#include "resolver/schema/evaluation.h"
#include "resolver/schema/excerpt.h"
#include "resolver/schema/schema_document.h"
#include "resolver/schema/tagged_union.h"
#include "resolver/schema/valijson_adapter.h"
#include "resolver/schema/value_rules.h"

namespace waggle::schema {
namespace {

namespace constraints = valijson::constraints;

// The limit on the steps of one validation grows with the value.
constexpr std::uint64_t kStepsMin = 250'000;
constexpr std::uint64_t kStepsPerByte = 16;
constexpr std::uint64_t kStepsMax = 4'000'000;

std::uint64_t step_limit(std::size_t bytes) {
  return std::min(kStepsMax, kStepsMin + kStepsPerByte * bytes);
}

template <typename Constraint>
constexpr Needs needs_of() {
  // A change that removes a field has no excerpt.
  if (std::is_same_v<Constraint, constraints::RequiredConstraint>) return Needs::kNothing;
  const bool by_parts = std::is_same_v<Constraint, constraints::TypeConstraint> ||
                        std::is_same_v<Constraint, constraints::PropertiesConstraint> ||
                        std::is_same_v<Constraint, constraints::SingularItemsConstraint> ||
                        std::is_same_v<Constraint, constraints::AllOfConstraint>;
  return by_parts ? Needs::kExcerpt : Needs::kWholeValue;
}

// Generators write an optional value as a union with null. Returns its other alternative, if any.
const Json* alternative_to_null(const Json::Array& alternatives) {
  if (alternatives.size() != 2) return nullptr;
  const Json null = Json::object({{"type", "null"}});
  if (alternatives.front() == null) return &alternatives.back();
  return alternatives.back() == null ? &alternatives.front() : nullptr;
}

class ApplyRuleSet final : public constraints::PolyConstraint {
 public:
  explicit ApplyRuleSet(std::size_t set) : set_(set) {}

  bool validate(const valijson::adapters::Adapter& target,
                const std::vector<std::string>& /*context*/,
                valijson::ValidationResults* /*results*/) const override {
    const auto& adapter = dynamic_cast<const ValueAdapter&>(target);
    return adapter.evaluation().satisfies(set_, adapter.value());
  }

 private:
  Constraint* cloneInto(void* memory) const override { return new (memory) ApplyRuleSet(set_); }
  [[nodiscard]] std::size_t sizeOf() const override { return sizeof(ApplyRuleSet); }

  std::size_t set_;
};

Test test_of(std::shared_ptr<const constraints::Constraint> constraint) {
  return [constraint = std::move(constraint)](const Json& value, Evaluation& evaluation) {
    std::unordered_map<std::string, std::regex> no_patterns;
    valijson::ValidationVisitor<ValueAdapter> visitor({value, &evaluation}, {},
                                                      /*strictTypes=*/true,
                                                      /*results=*/nullptr, no_patterns);
    return constraint->accept(visitor);
  };
}

std::string quoted_name(const std::string& name) {
  return printable(to_json(Json{name}), 120);
}

std::uint64_t steps_for_name(const std::string& name) {
  return 1 + name.size() / kBytesPerStep;
}

std::uint64_t steps_for_names(const Json::Object& members) {
  std::uint64_t steps = 0;
  for (const auto& [name, member] : members) steps += steps_for_name(name);
  return steps;
}

// Compiles the keywords of one subschema. Their order decides which violation is reported.
class RuleBuilder {
 public:
  // `callbacks` has an entry for each subschema of the document, and then one that accepts
  // anything.
  RuleBuilder(const SchemaDocument& document, const std::deque<valijson::Subschema>& callbacks,
              const Json::Object& keywords)
      : document_(document), callbacks_(callbacks), keywords_(keywords) {}

  std::vector<Rule> build() {
    add_type();
    add_value_rules(document_, keywords_, rules_);
    add_required();
    for (const char* keyword : {"dependencies", "dependentRequired", "dependentSchemas"})
      add_dependencies(keyword);
    add_property_names();
    add_properties();
    add_pattern_properties();
    add_items();
    add_contains();
    if (const Json* excluded = find("not"))
      add<constraints::NotConstraint>("not", "must not match the excluded schema")
          .setSubschema(callback(excluded));
    add_list<constraints::AllOfConstraint>("allOf", "");
    add_union<constraints::AnyOfConstraint>("anyOf", "must match at least one alternative");
    add_union<constraints::OneOfConstraint>("oneOf", "must match exactly one alternative");
    add_conditional();
    return std::move(rules_);
  }

 private:
  [[nodiscard]] const Json* find(const char* keyword) const {
    const auto found = keywords_.find(keyword);
    return found == keywords_.end() ? nullptr : &found->second;
  }

  // An absent subschema accepts anything.
  [[nodiscard]] const valijson::Subschema* callback(const Json* subschema) const {
    return subschema != nullptr ? &callbacks_[document_.index_of.at(subschema)]
                                : &callbacks_.back();
  }

  template <typename Constraint>
  Constraint& add(std::string_view keyword, std::string requirement, std::uint64_t steps = 1) {
    const auto constraint = std::make_shared<Constraint>();
    rules_.push_back(
        {keyword, std::move(requirement), test_of(constraint), needs_of<Constraint>(), steps});
    return *constraint;
  }

  void add_type() {
    const Json* const operand = find("type");
    if (operand == nullptr) return;
    auto& constraint = add<constraints::TypeConstraint>("type", "");
    std::string& requirement = rules_.back().requirement;
    for (const Json& type :
         operand->array() != nullptr ? std::span(*operand->array()) : std::span(operand, 1)) {
      constraint.addNamedType(constraints::TypeConstraint::jsonTypeFromString(*type.text()));
      requirement += (requirement.empty() ? "must have type " : " or ") + *type.text();
    }
  }

  // One rule for each name, so that the message can say which is missing.
  void add_required() {
    const Json* const operand = find("required");
    if (operand == nullptr) return;
    for (const Json& item : *operand->array()) {
      const std::string& name = *item.text();
      add<constraints::RequiredConstraint>(
          "required", "must have the property " + quoted_name(name), steps_for_name(name))
          .addRequiredProperty(name);
    }
  }

  void add_dependencies(const char* keyword) {
    const Json* const operand = find(keyword);
    if (operand == nullptr) return;
    for (const auto& [name, needs] : *operand->object()) {
      if (needs.array() == nullptr) {
        add<constraints::DependenciesConstraint>(keyword, "", steps_for_name(name))
            .addSchemaDependency(name, callback(&needs));
        continue;
      }
      for (const Json& needed : *needs.array())
        add<constraints::DependenciesConstraint>(
            keyword,
            fmt::format("must have the property {} because it has {}", quoted_name(*needed.text()),
                        quoted_name(name)),
            steps_for_name(name) + steps_for_name(*needed.text()))
            .addPropertyDependency(name, *needed.text());
    }
  }

  // valijson would pass the names through an adapter of its own, which has no evaluation.
  void add_property_names() {
    const Json* const operand = find("propertyNames");
    if (operand == nullptr) return;
    const auto test = [set = document_.index_of.at(operand)](const Json& value,
                                                             Evaluation& evaluation) {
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
    const Json* const named = find("properties");
    const Json* const others =
        find("patternProperties") == nullptr ? find("additionalProperties") : nullptr;
    if (named == nullptr && others == nullptr) return;
    auto& constraint = add<constraints::PropertiesConstraint>(
        "properties", "", named != nullptr ? 1 + steps_for_names(*named->object()) : 1);
    constraint.setAdditionalPropertiesSubschema(callback(others));
    if (named != nullptr)
      for (const auto& [name, subschema] : *named->object())
        constraint.addPropertySubschema(name, callback(&subschema));
    // valijson copies the name of every member several times.
    Test& test = rules_.back().test;
    test = [inner = std::move(test)](const Json& value, Evaluation& evaluation) {
      return value.object() == nullptr ||
             (evaluation.spend(3 * steps_for_names(*value.object())) && inner(value, evaluation));
    };
  }

  // Includes "additionalProperties", which depends on the matches. valijson would use std::regex.
  void add_pattern_properties() {
    const Json* const operand = find("patternProperties");
    if (operand == nullptr) return;
    std::vector<std::pair<const Pattern*, std::size_t>> patterns;
    for (const auto& [source, subschema] : *operand->object())
      patterns.emplace_back(&document_.patterns.at(source), document_.index_of.at(&subschema));
    std::optional<std::size_t> others;
    if (const Json* additional = find("additionalProperties"))
      others = document_.index_of.at(additional);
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
    if (operand->array() == nullptr) {
      add<constraints::SingularItemsConstraint>("items", "").setItemsSubschema(callback(operand));
      return;
    }
    auto& constraint = add<constraints::LinearItemsConstraint>("items", "");
    for (const Json& item : *operand->array()) constraint.addItemSubschema(callback(&item));
    const Json* const others = find(prefix != nullptr ? "items" : "additionalItems");
    constraint.setAdditionalItemsSubschema(callback(others));
    if (others != nullptr) return;
    // valijson visits the remaining items although no subschema counts them.
    Test& test = rules_.back().test;
    test = [inner = std::move(test)](const Json& value, Evaluation& evaluation) {
      return value.array() == nullptr ||
             (evaluation.spend(value.array()->size()) && inner(value, evaluation));
    };
  }

  // valijson cannot count the matches.
  void add_contains() {
    const Json* const operand = find("contains");
    if (operand == nullptr) return;
    const auto has_matches = [set = document_.index_of.at(operand)](std::size_t count,
                                                                    bool wanted) {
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

  template <typename Constraint>
  void add_list(const char* keyword, const char* requirement) {
    const Json* const operand = find(keyword);
    if (operand == nullptr) return;
    auto& constraint = add<Constraint>(keyword, requirement);
    for (const Json& item : *operand->array()) constraint.addSubschema(callback(&item));
  }

  template <typename Constraint>
  void add_union(const char* keyword, const char* requirement) {
    const Json* const operand = find(keyword);
    if (operand == nullptr) return;
    add_list<Constraint>(keyword, requirement);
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
    if (find("if") == nullptr) return;
    auto& constraint = add<constraints::ConditionalConstraint>("if", "");
    constraint.setIfSubschema(callback(find("if")));
    constraint.setThenSubschema(callback(find("then")));
    constraint.setElseSubschema(callback(find("else")));
  }

  const SchemaDocument& document_;
  const std::deque<valijson::Subschema>& callbacks_;
  const Json::Object& keywords_;
  std::vector<Rule> rules_;
};

std::vector<Rule> rules_of(const Subschema& subschema, const SchemaDocument& document,
                           const std::deque<valijson::Subschema>& callbacks) {
  if (const bool* allows = subschema.source->boolean()) {
    if (*allows) return {};
    return {{"", "is not allowed", [](const Json&, Evaluation&) { return false; }}};
  }
  std::vector<Rule> rules;
  if (!subschema.target || !document.ignores_beside_ref)
    rules = RuleBuilder(document, callbacks, *subschema.source->object()).build();
  if (subschema.target) {
    const auto test = [set = *subschema.target](const Json& value, Evaluation& evaluation) {
      return evaluation.satisfies(set, value);
    };
    rules.insert(rules.begin(), {"$ref", "", test, Needs::kExcerpt});
  }
  return rules;
}

}  // namespace
}  // namespace waggle::schema

namespace waggle {

// The rules point into the document and the callbacks.
struct JsonSchema::Compiled {
  std::string text;
  schema::SchemaDocument document;
  std::deque<valijson::Subschema> callbacks;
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
  auto& [source, document, callbacks, sets] = *compiled;
  source = text;
  document = *std::move(parsed);
  document.checks_formats = check_formats;
  for (std::size_t i = 0; i < document.subschemas.size(); ++i)
    callbacks.emplace_back().addConstraint(schema::ApplyRuleSet(i));
  callbacks.emplace_back();
  for (const schema::Subschema& subschema : document.subschemas)
    sets.push_back({subschema.location, schema::rules_of(subschema, document, callbacks)});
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
