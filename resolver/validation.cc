#include "resolver/validation.h"

#include <exception>
#include <string>
#include <variant>

#include <fmt/format.h>

#include "base/text.h"
#include "resolver/schema/value_document.h"

namespace waggle {
namespace {

constexpr std::uint64_t kWorkPerStep = 8;
constexpr std::size_t kValidatorTextBytes = 512;

// A common mistake is to put a JSON document as text.
bool is_json_as_text(const Register* value) {
  return value != nullptr && value->content == ContentType::kText &&
         parse_json_document(value->bytes).has_value();
}

Status check_schema(const JsonSchema& schema, const Value& value, std::uint64_t& work) {
  const Result<Json> document = to_document(value);
  if (!document)
    return failed(Code::kRejected, document.error().text + ", so the schema cannot check it");
  const SchemaVerdict verdict = schema.validate(*document, size_of(value));
  work += verdict.steps * kWorkPerStep;
  if (!verdict.violation) return {};
  std::string text = to_text(*verdict.violation);
  if (verdict.violation->rule.ends_with("/type") && is_json_as_text(std::get_if<Register>(&value)))
    text +=
        "; it was written as text, so pass a JSON value instead of a string, or use --type json";
  return failed(Code::kRejected, std::move(text));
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

Status validate_value(const Policy& policy, const Key& key, const Value& value,
                      std::uint64_t& work) {
  const auto* plain = std::get_if<Register>(&value);
  if (plain != nullptr && plain->content == ContentType::kSealed)
    return failed(Code::kRejected,
                  "the value is sealed, so the coordinator cannot validate it; write it without "
                  "a group key");
  work += size_of(value);
  if (policy.schema)
    if (Status valid = check_schema(*policy.schema, value, work); !valid) return valid;
  return policy.validator ? call_validator(*policy.validator, key, value) : Status();
}

}  // namespace waggle
