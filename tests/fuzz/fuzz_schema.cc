// A JSON Schema and a value, separated by a NUL. A schema is refused with a cause or gives a
// repeatable answer, which "not" reverses and whose path is a JSON pointer.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/json/json_document.h"
#include "base/json/json_pointer.h"
#include "base/text.h"
#include "resolver/schema/json_schema.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_schema {
namespace {

using namespace testing;

void check_schema_and_value(std::string_view schema_text, std::string_view value_text) {
  const Result<JsonSchema> schema = JsonSchema::compile(schema_text, /*check_formats=*/true);
  WAGGLE_CHECK(schema || (schema.error().code == Code::kRejected && !schema.error().text.empty()));
  const Result<Json> value = parse_json_document(value_text);
  if (!schema || !value) return;
  const SchemaVerdict verdict = schema->validate(*value, value_text.size());
  const SchemaVerdict again = schema->validate(*value, value_text.size());
  WAGGLE_CHECK(again.steps == verdict.steps);
  WAGGLE_CHECK(again.violation.has_value() == verdict.violation.has_value());
  if (verdict.violation) {
    WAGGLE_CHECK(!verdict.violation->requirement.empty() && is_utf8(to_text(*verdict.violation)));
    WAGGLE_CHECK(parse_json_pointer(verdict.violation->path).has_value());
  }

  // Wrapping a schema would change what its references point to.
  const std::string canonical = to_json(*parse_json_document(schema_text));
  const Result<JsonSchema> opposite =
      JsonSchema::compile(R"({"not":)" + canonical + "}", /*check_formats=*/true);
  if (!opposite || canonical.contains("$ref")) return;
  const SchemaVerdict reversed = opposite->validate(*value, value_text.size());
  const auto hit_limit = [](const SchemaVerdict& one) {
    return one.violation && one.violation->rule.empty();
  };
  WAGGLE_CHECK(hit_limit(verdict) || hit_limit(reversed) ||
               reversed.violation.has_value() != verdict.violation.has_value());
}

Seeds seeds() {
  const auto seed = [](std::string_view schema_text, std::string_view value_text) {
    return std::string(schema_text).append(1, '\0').append(value_text);
  };
  return {
      {"arrays", seed(R"({"items":[{"const":1}],"additionalItems":{"enum":[2,[]]},)"
                      R"("uniqueItems":true,"contains":true,"maxItems":3})",
                      R"([1,2,[]])")},
      {"draft2020", seed(R"({"prefixItems":[{"$anchor":"a","dependentRequired":{"a":["b"]}}],)"
                         R"("contains":{"$ref":"#a","dependentSchemas":{"b":{}}},"maxContains":2})",
                         R"([{"a":1,"b":2},3])")},
      {"formats", seed(R"({"items":{"anyOf":[{"format":"date-time"},{"format":"email"},)"
                       R"({"format":"uri"},{"format":"uuid"}]}})",
                       R"(["2017-01-01T00:59:60+01:00","a@[IPv6:::1]","a://[::1]/b"])")},
      {"logic", seed(R"({"if":{"minimum":1},"then":{"oneOf":[true,false]},"else":{"not":{}},)"
                     R"("allOf":[{"anyOf":[{"type":"null"},{}]}]})",
                     R"(2)")},
      {"names", seed(R"({"dependencies":{"a":["b"],"b":{"minProperties":2}},)"
                     R"("propertyNames":{"maxLength":1}})",
                     R"({"a":1,"b":2})")},
      {"numbers", seed(R"({"type":"integer","multipleOf":0.25,"exclusiveMinimum":-1e-9,)"
                       R"("maximum":18446744073709551615})",
                       R"(9007199254740993)")},
      {"objects", seed(R"({"required":["a"],"properties":{"a":{}},"patternProperties":{"^x":{}},)"
                       R"("additionalProperties":false})",
                       R"({"a":1,"x":2})")},
      {"references", seed(R"({"$id":"s","items":{"$ref":"s#n"},"$defs":{"n":{"$id":"#n",)"
                          R"("allOf":[{"$ref":"#"}]}}})",
                          R"([[[]],[]])")},
      {"strings", seed(R"({"minLength":2,"pattern":"^(?<n>[\\s\\u00e9-]|.\\cA?)+\\p{L}{1,3}$"})",
                       R"("é bee")")},
      {"unions", seed(R"({"oneOf":[{"properties":{"k":{"const":"a","pattern":"^(?!b)(?=.)a$"}}},)"
                      R"({"properties":{"k":{"enum":["b","c"]}}}]})",
                      R"({"k":"a"})")},
  };
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::size_t end = input.find('\0');
  check_schema_and_value(input.substr(0, end),
                         end == std::string_view::npos ? "null" : input.substr(end + 1));
}

const bool kAdded = add_fuzz_target({"fuzz_schema", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_schema
