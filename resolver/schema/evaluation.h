#pragma once

// Applies the rules of a compiled schema to one value, within a limit on steps and depth.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "resolver/schema/json_schema.h"
#include "resolver/schema/pattern.h"

namespace waggle::schema {

inline constexpr std::size_t kBytesPerStep = 16;

class Evaluation;
using Test = std::function<bool(const Json&, Evaluation&)>;

// What a rule needs to see of a value that satisfied it before a change; see excerpt.h.
enum class Needs : std::uint8_t {
  kWholeValue,
  kExcerpt,
  kExcerptWithoutDuplicates,
  kNothing,
};

struct Rule {
  std::string_view keyword;  // empty for the schema `false`
  // Empty if the rule fails only through a subschema, whose violation is then reported.
  std::string requirement;
  Test test;
  Needs needs = Needs::kWholeValue;
  std::uint64_t steps = 1;
};

// One subschema.
struct RuleSet {
  std::string location;
  std::vector<Rule> rules = {};
};

class Evaluation {
 public:
  // The first of `sets` is the root. With an `excerpt`, `value` is its document.
  [[nodiscard]] static SchemaVerdict run(const std::vector<RuleSet>& sets, const Json& value,
                                         std::uint64_t steps_max, const Excerpt* excerpt = nullptr);

  // These return false once a limit is reached. run() then ignores the result of the rules.
  [[nodiscard]] bool satisfies(std::size_t set, const Json& value);
  [[nodiscard]] bool matches(const Pattern& pattern, std::string_view text);
  [[nodiscard]] bool spend(std::uint64_t steps);

  // The real size of a value that the excerpt abridges. Returns nothing for a complete value.
  [[nodiscard]] std::optional<std::uint64_t> unabridged_size(const Json& value) const;

  // Reports the last violation for the name of `member`, which is not a value in the document.
  void blame_name_of(const Json& member);

 private:
  struct Failure {
    const Json* value = nullptr;
    const RuleSet* set = nullptr;
    const Rule* rule = nullptr;
    bool of_name = false;
  };

  Evaluation(const std::vector<RuleSet>& sets, std::uint64_t steps_max, const Excerpt* excerpt)
      : sets_(sets), excerpt_(excerpt), steps_max_(steps_max) {}

  [[nodiscard]] bool still_holds(const Rule& rule, const Json& abridged);

  const std::vector<RuleSet>& sets_;
  const Excerpt* excerpt_;
  std::uint64_t steps_max_;
  std::uint64_t steps_ = 0;
  std::size_t depth_ = 0;
  bool too_deep_ = false;
  Failure failure_;
};

}  // namespace waggle::schema
