#include "resolver/validation.h"

#include <exception>
#include <optional>
#include <string>
#include <variant>

#include <fmt/format.h>

#include "base/text.h"
#include "resolver/schema/excerpt.h"
#include "resolver/schema/value_document.h"

namespace waggle {
namespace {

constexpr std::uint64_t kWorkPerStep = 8;
constexpr std::size_t kValidatorTextBytes = 512;
constexpr std::size_t kRememberedValues = 16'384;  // about 1.3 MB
constexpr std::size_t kRememberedBytesMin = 1024;  // a smaller value is cheap to check whole

// A common mistake is to put a JSON document as text.
bool is_json_as_text(const Register* value) {
  return value != nullptr && value->content == ContentType::kText &&
         parse_json_document(value->bytes).has_value();
}

// Keywords such as "required" ignore a string, so a schema that names no type would pass any
// document that was put as text.
bool evades(const JsonSchema& schema, const Register* value) {
  if (value == nullptr) return false;
  const std::size_t start = value->bytes.find_first_not_of(" \t\r\n");
  return start != std::string::npos && std::string_view("{[").contains(value->bytes[start]) &&
         is_json_as_text(value) && !schema.validate(Json(), 0).violation &&
         !schema.validate(Json(false), 0).violation;
}

Status call_validator(const Validator& validator, const Key& key, const Value& value) {
  std::string cause;
  try {
    const Status valid = validator(key, value);
    if (valid) return {};
    cause = "refused it: " + valid.error().text;
  } catch (const std::exception& error) {
    cause = fmt::format("threw an exception: {}", error.what());
  } catch (...) {
    cause = "threw an exception";
  }
  return failed(Code::kRejected,
                "the validation function " + printable(cause, kValidatorTextBytes));
}

}  // namespace

SchemaCheck check_against(const JsonSchema& schema, const Value& value) {
  const Result<Json> document = to_document(value);
  if (!document)
    return {failed(Code::kRejected, document.error().text + ", so the schema cannot check it")};
  const SchemaVerdict verdict = schema.validate(*document, size_of(value));
  const auto* plain = std::get_if<Register>(&value);
  if (!verdict.violation && !evades(schema, plain)) return {{}, verdict.steps};
  std::string text = verdict.violation
                         ? to_text(*verdict.violation)
                         : R"(the value is a JSON document, and the schema has no "type":"string")";
  if (!verdict.violation || (verdict.violation->rule.ends_with("/type") && is_json_as_text(plain)))
    text +=
        "; it was written as text, so pass a JSON value instead of a string, or use --type json";
  return {failed(Code::kRejected, std::move(text)), verdict.steps};
}

Status ValueChecker::check(const Policy& policy, const Key& key, const Value& value,
                           const Value* before, const Op* op, const CheckAgainst& whole) {
  const auto* plain = std::get_if<Register>(&value);
  if (plain != nullptr && plain->content == ContentType::kSealed)
    return failed(Code::kRejected,
                  "the value is sealed, so the coordinator cannot validate it; write it without "
                  "a group key");
  const bool accepted = policy.schema && before != nullptr && op != nullptr &&
                        accept_change(*policy.schema, key, value, *before, *op);
  if (!accepted || policy.validator) work_ += size_of(value);
  if (policy.schema && !accepted) {
    const SchemaCheck checked = whole(*policy.schema, value);
    work_ += checked.steps * kWorkPerStep;
    if (!checked.status) return checked.status;
    remember(key, value, checked.steps);
  }
  return policy.validator ? call_validator(*policy.validator, key, value) : Status();
}

bool ValueChecker::accept_change(const JsonSchema& schema, const Key& key, const Value& value,
                                 const Value& before, const Op& op) {
  // The stored value may predate the schema, and one that passed may not have been committed.
  const auto known = passed_.find(hash128(key.value()));
  if (known == passed_.end() || known->second.content != content_hash(before)) return false;
  const std::optional<schema::Excerpt> change = schema::excerpt_of(before, op, value);
  if (!change) return false;
  const SchemaVerdict verdict = schema.validate(*change, size_of(value), known->second.steps);
  work_ += json_bytes(change->document) + verdict.steps * kWorkPerStep;
  if (verdict.violation) return false;
  known->second = {content_hash(value), known->second.steps + verdict.steps};
  return true;
}

void ValueChecker::remember(const Key& key, const Value& value, std::uint64_t steps) {
  if (std::holds_alternative<Register>(value) || size_of(value) < kRememberedBytesMin) return;
  auto entry =
      passed_.insert_or_assign(hash128(key.value()), Passed{content_hash(value), steps}).first;
  // The neighbour by hash is as good as a random choice.
  if (passed_.size() > kRememberedValues)
    passed_.erase(++entry == passed_.end() ? passed_.begin() : entry);
}

}  // namespace waggle
