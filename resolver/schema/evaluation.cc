#include "resolver/schema/evaluation.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "base/json/json_pointer.h"
#include "resolver/schema/excerpt.h"
#include "resolver/schema/schema_document.h"

namespace waggle::schema {
namespace {

constexpr std::size_t kPatternInstructionsPerStep = 64;

// Searching afterwards spares valid values the cost of tracking a path.
std::optional<std::string> path_to(const Json& value, const Json* wanted) {
  if (&value == wanted) return "";
  if (const Json::Array* items = value.array())
    for (std::size_t i = 0; i < items->size(); ++i)
      if (const auto rest = path_to((*items)[i], wanted)) return fmt::format("/{}{}", i, *rest);
  if (const Json::Object* members = value.object())
    for (const auto& [name, member] : *members)
      if (const auto rest = path_to(member, wanted)) return json_pointer_below("", name) + *rest;
  return std::nullopt;
}

}  // namespace

SchemaVerdict Evaluation::run(const std::vector<RuleSet>& sets, const Json& value,
                              std::uint64_t steps_max, const Excerpt* excerpt) {
  Evaluation evaluation(sets, steps_max, excerpt);
  const bool valid = evaluation.satisfies(0, value);
  SchemaVerdict verdict{{}, std::min(evaluation.steps_, steps_max)};
  if (evaluation.too_deep_) {
    verdict.violation.emplace().requirement =
        fmt::format("needs more than {} nested subschemas to validate", kSchemaDepth);
  } else if (evaluation.steps_ > steps_max) {
    verdict.violation.emplace().requirement = fmt::format(
        "needs more than {} steps to validate; simplify the schema or split the value", steps_max);
  } else if (!valid && excerpt != nullptr) {
    verdict.violation.emplace();
  } else if (!valid) {
    const auto& [culprit, set, rule, of_name] = evaluation.failure_;
    verdict.violation = {
        path_to(value, culprit).value_or(""),
        rule->keyword.empty() ? set->location : json_pointer_below(set->location, rule->keyword),
        of_name ? "has a name that " + rule->requirement : rule->requirement};
  }
  return verdict;
}

bool Evaluation::satisfies(std::size_t set, const Json& value) {
  too_deep_ = too_deep_ || depth_ == kSchemaDepth;
  if (!spend(1)) return false;
  // Most rules scan a number's digits.
  const std::size_t scan = value.number() ? value.number()->text.size() / kBytesPerStep : 0;
  const Failure earlier = failure_;
  const std::vector<Rule>& rules = sets_[set].rules;
  const bool abridged = unabridged_size(value).has_value();
  ++depth_;
  const auto broken = std::ranges::find_if(rules, [&](const Rule& rule) {
    return !spend(rule.steps + scan) ||
           !(abridged ? still_holds(rule, value) : rule.test(value, *this));
  });
  --depth_;
  if (broken == rules.end())
    failure_ = earlier;  // a branch of "anyOf" or "if" may have failed harmlessly
  else if (!broken->requirement.empty())
    failure_ = {&value, &sets_[set], &*broken};
  return broken == rules.end();
}

// No rule that accepts an excerpt negates a subschema, so false can safely stand for "unknown".
bool Evaluation::still_holds(const Rule& rule, const Json& abridged) {
  if (rule.needs == Needs::kNothing) return true;
  const bool enough =
      rule.needs == Needs::kExcerpt ||
      (rule.needs == Needs::kExcerptWithoutDuplicates && excerpt_->adds_no_duplicate);
  return enough && rule.test(abridged, *this);
}

std::optional<std::uint64_t> Evaluation::unabridged_size(const Json& value) const {
  if (excerpt_ == nullptr) return std::nullopt;
  const Json* part = &excerpt_->document;
  for (const std::uint64_t size : excerpt_->sizes) {
    if (part == &value) return size;
    if (part->object() != nullptr) part = &part->object()->begin()->second;
  }
  return std::nullopt;
}

bool Evaluation::matches(const Pattern& pattern, std::string_view text) {
  return spend(pattern.passes() +
               text.size() * pattern.instructions() / kPatternInstructionsPerStep) &&
         pattern.occurs_in(text);
}

bool Evaluation::spend(std::uint64_t steps) {
  steps_ += steps;
  return steps_ <= steps_max_ && !too_deep_;
}

void Evaluation::blame_name_of(const Json& member) {
  failure_.value = &member;
  failure_.of_name = true;
}

}  // namespace waggle::schema
