#include "bindings/cpp/synchronizer/key_rule.h"

#include <memory>
#include <utility>

#include <fmt/format.h>

#include "bindings/cpp/agent/offers.h"
#include "bindings/cpp/conversion/convert.h"

namespace waggle {

Status set_validation(const KeyRule& rule, Policy& policy) {
  if (!rule.schema.empty()) {
    Result<JsonSchema> compiled = JsonSchema::compile(rule.schema, rule.check_formats);
    if (!compiled)
      return failed(Code::kRejected,
                    fmt::format("the rule for '{}': {}", rule.prefix, compiled.error().text));
    policy.schema = *std::move(compiled);
  } else if (rule.check_formats) {
    return failed(Code::kRejected,
                  fmt::format("the rule for '{}': check_formats needs a schema", rule.prefix));
  }
  if (!rule.validate) return {};
  policy.validator = std::make_shared<const Validator>(
      [validate = rule.validate](const Key& key, const Value& value) -> Status {
        const Expected<void> valid = validate(*to_preview(key, value));
        if (valid) return {};
        return failed(Code::kRejected, valid.error().text);
      });
  return {};
}

}  // namespace waggle
