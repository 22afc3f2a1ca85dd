// Messages, limits, and the inputs on which a naive validator crashes, stalls or answers wrongly.
// schema_suite.cc checks conformance.

#include "resolver/schema/json_schema.h"

#include <string>
#include <string_view>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json/json_document.h"
#include "resolver/schema/pattern_width.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(json_schema_test)

// The violation, or "valid".
std::string answer(std::string_view schema_text, std::string_view value) {
  const Result<JsonSchema> compiled = JsonSchema::compile(schema_text);
  if (!compiled) return compiled.error().text;
  const SchemaVerdict verdict =
      compiled->validate(parse_json_document(value).value(), value.size());
  return verdict.violation ? to_text(*verdict.violation) : "valid";
}

struct SchemaCase {
  std::string schema;
  std::string value;
  std::string_view expected;  // "valid", or a part of another answer
};

void expect_answers(std::initializer_list<SchemaCase> cases) {
  for (const SchemaCase& one : cases) {
    const std::string found = answer(one.schema, one.value);
    BOOST_TEST((one.expected == "valid" ? found == "valid" : found.contains(one.expected)),
               one.schema.substr(0, 200) << " on " << one.value.substr(0, 80) << ": " << found);
  }
}

// Definition N applies definition N + 1 `fanout` times. The last one is `last`.
std::string reference_chain(int length, int fanout, std::string_view last) {
  std::string text = R"({"$ref":"#/$defs/0","$defs":{)";
  for (int i = 0; i < length; ++i) {
    const std::vector references(fanout, fmt::format(R"({{"$ref":"#/$defs/{}"}})", i + 1));
    text += fmt::format(R"("{}":{{"allOf":[{}]}},)", i, fmt::join(references, ","));
  }
  return text + fmt::format(R"("{}":{}}}}})", length, last);
}

BOOST_AUTO_TEST_CASE(a_violation_names_the_path_and_the_rule) {
  expect_answers({
      {R"({"properties":{"a/b":{"items":{"minimum":0}}}})", R"({"a/b":[1,-1]})",
       "/a~1b/1 must be at least 0 (rule #/properties/a~1b/items/minimum)"},
      {R"({"required":["a","b"]})", R"({"a":1})",
       R"(the value must have the property "b" (rule #/required))"},
      {R"({"properties":{"b":{}},"additionalProperties":false})", R"({"a":1,"b":2})",
       "/a is not allowed (rule #/additionalProperties)"},
      {R"({"patternProperties":{"^x":true},"additionalProperties":false})", R"({"x1":1,"y":2})",
       "/y is not allowed (rule #/additionalProperties)"},
      {R"({"propertyNames":{"maxLength":2}})", R"({"abc":1})",
       "/abc has a name that must have at most 2 characters (rule #/propertyNames/maxLength)"},
      {R"({"items":[true],"additionalItems":false})", "[1,2]", "/1 is not allowed"},
      {R"({"items":{"$ref":"#n"},"$defs":{"n":{"$id":"#n","type":["null","integer"]}}})", "[1.5]",
       "/0 must have type null or integer (rule #/$defs/n/type)"},
      {R"({"if":{"type":"string"},"else":{"const":1}})", "2", "must be 1 (rule #/else/const)"},
      {R"({"anyOf":[{"type":"string"},{"minimum":3}]})", "2", "(rule #/anyOf)"},
      {R"({"oneOf":[true,true]})", "2", "exactly one alternative"},
      {R"({"dependencies":{"a":["b"]}})", R"({"a":1})", R"("b" because it has "a")"},
      {R"({"additionalProperties":{"anyOf":[{"type":"string"},{"minimum":3}]}})",
       R"({"a":1,"b":5})", "/a must match"},
  });
}

BOOST_AUTO_TEST_CASE(an_invalid_schema_is_refused_with_its_location_and_cause) {
  expect_answers({
      {"{", "1", "invalid schema: not JSON"},
      {"[]", "1", "#: expected a schema"},
      {R"({"items":{"type":"int"}})", "1", "#/items/type: expected array, boolean"},
      {R"({"requierd":["a"]})", "1", "#/requierd: not a keyword"},
      {R"({"minLength":-1})", "1", "a whole number of 0 or more"},
      {R"({"multipleOf":0})", "1", "a number above 0"},
      {R"({"required":[1]})", "1", "property names"},
      {R"({"$schema":"https://json-schema.org/draft/2019-09/schema"})", "1", "2020-12"},
      {R"({"unevaluatedProperties":false})", "1", "#/unevaluatedProperties: this keyword"},
      {R"({"items":{"$dynamicRef":"#a"}})", "1", "#/items/$dynamicRef: this keyword"},
      {R"({"prefixItems":[true],"items":[true]})", "1", "#/items: in draft 2020-12"},
      {R"({"dependentRequired":{"a":{}}})", "1", "property names"},
      {R"({"dependentSchemas":{"a":{"$ref":"#"}}})", "1", "leads back here"},
      {R"({"$ref":"other.json#/a"})", "1", "remote references are not supported"},
      {R"({"$ref":"#/definitions/none"})", "1", "there is no subschema"},
      {R"({"$ref":"#"})", "1", "leads back here"},
      {R"({"not":{"anyOf":[{"$ref":"#/not"}]}})", "1", "leads back here"},
      {R"({"pattern":"("})", "1", "#/pattern: invalid pattern: missing )"},
      {R"~({"pattern":"(?=a)"})~", "1", "lookahead"},
      {R"({"pattern":"(a)\\1"})", "1", "backreferences"},
      {R"({"pattern":"(a{999}){999}"})", "1", "invalid pattern"},
      {reference_chain(2000, 1, "true"), "1", "nested more than 400 deep"},
  });
  BOOST_TEST(answer(R"({"x-owner":1,"format":"email"})", R"("no address")") == "valid");
}

BOOST_AUTO_TEST_CASE(the_keywords_of_draft_2020_and_of_generators_are_enforced) {
  const std::string pair = R"({"prefixItems":[{"type":"string"},{"minimum":0}],"items":false})";
  const std::string ones = R"({"contains":{"const":1},"minContains":2,"maxContains":3})";
  expect_answers({
      {pair, R"(["a",0])", "valid"},
      {pair, R"(["a",-1])", "/1 must be at least 0 (rule #/prefixItems/1/minimum)"},
      {pair, R"(["a",0,0])", "/2 is not allowed (rule #/items)"},
      {R"({"prefixItems":[],"items":false})", "[1]", "/0 is not allowed"},
      {ones, "[1,2]", "2 or more items"},
      {ones, "[1,2,1,1]", "valid"},
      {ones, "[1,1,1,1]", "3 or fewer items"},
      {R"({"dependentRequired":{"a":["b"]}})", R"({"a":1})", "(rule #/dependentRequired)"},
      {R"({"dependentSchemas":{"a":false}})", R"({"a":1})", "(rule #/dependentSchemas/a)"},
      {R"({"$ref":"#n","$defs":{"n":{"$anchor":"n","const":1}}})", "2", "must be 1"},
      {R"({"gt":1})", "1", "greater than 1"},
      {R"({"id":"A","discriminator":{},"contentEncoding":"base64"})", R"("?")", "valid"},
  });
}

BOOST_AUTO_TEST_CASE(only_draft_7_ignores_the_keywords_beside_a_reference) {
  const std::string seven = R"({"$schema":"http://json-schema.org/draft-07/schema#",)";
  const std::string current = R"({"$schema":"https://json-schema.org/draft/2020-12/schema",)";
  const std::string limited = R"("$defs":{"a":{"type":"array"}},"$ref":"#/$defs/a","maxItems":1})";
  const std::string cyclic = R"("not":{"$ref":"#"},)" + limited;
  expect_answers({
      {"{" + limited, "[1,2]", "at most 1 item"},
      {current + limited, "[1,2]", "at most 1 item"},
      {current + limited, "1", "must have type array"},
      {seven + limited, "[1,2]", "valid"},
      {current + cyclic, "[]", "leads back here"},
      {"{" + cyclic, "[]", "valid"},  // 0.2.0 accepted it
      {seven + R"("prefixItems":[true]})", "[]", "a keyword of draft 2020-12"},
      {current + R"("additionalItems":false})", "[]", "in draft 2020-12"},
  });
}

BOOST_AUTO_TEST_CASE(numbers_are_compared_exactly) {
  expect_answers({
      {R"({"maximum":9007199254740992})", "9007199254740993", "must be at most"},
      {R"({"const":18446744073709551615})", "18446744073709551614", "must be 1844"},
      {R"({"multipleOf":2})", "2.5", "a multiple of 2"},
      {R"({"multipleOf":2})", "18446744073709551615", "a multiple of 2"},
      {R"({"multipleOf":3})", "1e300", "a multiple of 3"},
      {R"({"type":"integer"})", "1e-400", "must have type"},
      {R"({"uniqueItems":true})", R"([{"a":100000},{"a":1e5}])", "equal items"},
  });
  BOOST_TEST(answer(R"({"multipleOf":0.01})", "19.99") == "valid");
  BOOST_TEST(answer(R"({"multipleOf":1024,"type":"integer"})", "1e300") == "valid");
  BOOST_TEST(answer(R"({"uniqueItems":true})", "[9007199254740992,9007199254740993]") == "valid");
}

BOOST_AUTO_TEST_CASE(strings_are_read_as_unicode_to_their_end) {
  expect_answers({
      {R"({"maxLength":2})", R"("a\u0000bc")", "at most 2 characters"},
      {R"({"required":["a\u0000b"]})", R"({"a":1})", "must have the property"},
      {R"({"properties":{"a\u0000b":false}})", R"({"a":1})", "valid"},
      {R"({"properties":{"a\u0000b":false}})", R"({"a\u0000b":1})", "is not allowed"},
      {R"({"pattern":"^[\\p{L} ]{1,100}$"})", R"("Zoë")", "valid"},
      {R"({"pattern":"^a$"})", R"("a\n")", "must match"},
      {R"({"pattern":"^.$"})", R"("\r")", "must match"},
      {R"({"pattern":"^[\\S]$"})", R"("\u00a0")", "must match"},
  });
  BOOST_TEST(answer(R"({"maxLength":1,"pattern":"^\\ud83d\\udc1d$"})", R"("🐝")") == "valid");
  BOOST_TEST(answer(R"({"pattern":"^(?<x>[[\\s-]+)[^]\\p{L}$"})", R"("[ -\né")") == "valid");
}

BOOST_AUTO_TEST_CASE(the_largest_values_pass_ordinary_schemas) {
  const std::string letters = '"' + std::string(1'000'000, 'a') + '"';
  BOOST_TEST(answer(R"({"pattern":"^(a|b)*$"})", letters) == "valid");
  BOOST_TEST(answer(R"({"pattern":"^(a+)+b$"})", letters).contains("must match"));
  std::string numbers = "[0";
  for (int i = 1; i < 150'000; ++i) numbers += fmt::format(",{}", i);
  const char* const unique = R"({"uniqueItems":true,"items":{"type":"integer","minimum":0}})";
  BOOST_TEST(answer(unique, numbers + "]") == "valid");
  BOOST_TEST(answer(unique, numbers + ",7]").contains("equal items"));
  BOOST_TEST(answer(R"({"items":{"$ref":"#"}})", std::string(64, '[') + std::string(64, ']')) ==
             "valid");
}

BOOST_AUTO_TEST_CASE(lookahead_works_at_the_start_of_an_anchored_pattern) {
  const std::string name = R"~({"pattern":"^(?!\\.|[)|])(?=.*(\\d|\\)))(\\w|\\.)+$"})~";
  expect_answers({
      {name, R"("a.1")", "valid"},
      {name, R"(".a1")", "must match"},
      {name, R"("a.b")", "must match"},
      {name, R"("a 1")", "must match"},
      {R"({"pattern":"^(?=a)a|b"})", "1", "lookahead only"},
      {R"({"pattern":"^(?=a)?b"})", "1", "lookahead only"},
      {R"({"pattern":"^a(?=b)b"})", "1", "lookahead only"},
      {R"({"pattern":"^(?=a"})", "1", "invalid pattern"},
  });
}

BOOST_AUTO_TEST_CASE(each_lookahead_costs_a_step_even_for_an_empty_string) {
  const std::vector<std::string> lookaheads(100, "(?!a)");
  const auto compiled =
      JsonSchema::compile(fmt::format(R"({{"pattern":"^{}"}})", fmt::join(lookaheads, "")));
  BOOST_TEST(compiled.value().validate(Json(""), 2).steps > lookaheads.size());
}

BOOST_AUTO_TEST_CASE(a_repetition_that_is_too_long_names_the_limit) {
  expect_answers({{R"({"pattern":"^.{1,2000}$"})", "1", "{1,2000}; the limit is 1000"}});
}

BOOST_AUTO_TEST_CASE(a_newer_draft_cannot_be_nested_in_an_older_one) {
  expect_answers({{R"({"$schema":"http://json-schema.org/draft-07/schema#",)"
                   R"("items":{"$schema":"https://json-schema.org/draft/2020-12/schema"}})",
                   "1", "#/items/$schema: a part of a draft 7 schema"}});
}

BOOST_AUTO_TEST_CASE(an_optional_value_reports_the_violation_inside_it) {
  const std::string optional =
      R"({"anyOf":[{"type":"array","items":{"minimum":0}},{"type":"null"}]})";
  expect_answers({
      {optional, "null", "valid"},
      {optional, "[0]", "valid"},
      {optional, "[0,-1]", "/1 must be at least 0 (rule #/anyOf/0/items/minimum)"},
      {R"({"oneOf":[{"type":"null"},true]})", "null", "exactly one"},
      {R"({"oneOf":[{"type":"null"},true]})", "1", "valid"},
  });
}

BOOST_AUTO_TEST_CASE(a_pattern_costs_only_what_can_be_active_at_once) {
  BOOST_TEST(schema::pattern_width(R"(^[\p{L}\]]{1,900}$)") == 1);
  BOOST_TEST(schema::pattern_width(R"(^\d{8}(?:-\x{41}{4}){3}$|^b)") == 2);
  BOOST_TEST(schema::pattern_width("a[ab]{900}c") == 902);
  BOOST_TEST(schema::pattern_width("^[ab]*a[ab]{900}") == 902);
  BOOST_TEST(schema::pattern_width("^(a|ab){100}") == 300);
  BOOST_TEST(schema::pattern_width("^a|b{100}") == 101);
  BOOST_TEST(schema::pattern_width("(?m)^[^a]{100}") >= 100);
  const std::vector lines(1000, '"' + std::string(990, 'a') + '"');
  for (const char* pattern : {R"(^[\\p{L}\\p{N}\\p{P}\\s]*$)", "^.{0,1000}$"})
    BOOST_TEST(answer(fmt::format(R"({{"items":{{"pattern":"{}"}}}})", pattern),
                      fmt::format("[{}]", fmt::join(lines, ","))) == "valid");
}

BOOST_AUTO_TEST_CASE(a_tagged_union_tries_only_the_alternative_with_the_tag) {
  std::string kinds = R"({"items":{"oneOf":[{"properties":{"kind":{"enum":["a","b"]}}})";
  for (int i = 0; i < 200; ++i)
    kinds +=
        fmt::format(R"(,{{"properties":{{"at":{{"minimum":0}},"kind":{{"const":"{}"}}}}}})", i);
  const std::string tagged = kinds + "]}}";
  const std::vector<std::string> events(5000, R"({"at":1,"kind":"7"})");
  expect_answers({
      {tagged, fmt::format("[{}]", fmt::join(events, ",")), "valid"},
      {tagged, R"([{"at":-1,"kind":"7"}])", "/0/at must be at least 0 (rule #/items/oneOf/8/"},
      {tagged, R"([{"kind":"c"}])", "exactly one alternative"},
      {tagged, R"([{"at":-1}])", "valid"},
      {kinds + R"(,{"properties":{"kind":{"const":"b"}}}]}})", R"([{"kind":"b"}])", "exactly one"},
      {kinds + ",true]}}", R"([{"kind":"b"}])", "exactly one"},
  });
}

BOOST_AUTO_TEST_CASE(a_value_that_exceeds_a_limit_is_refused) {
  const std::string exponential = reference_chain(60, 2, "true");
  expect_answers({
      {exponential, "1", "steps to validate"},
      // Running out of steps must not count as the mismatch that "not" wants.
      {R"({"not":{"$ref":"#/$defs/0"},)" + exponential.substr(exponential.find(R"("$defs")")), "1",
       "steps to validate"},
      {R"({"pattern":"a[ab]{900}c"})", '"' + std::string(1'000'000, 'a') + '"',
       "steps to validate"},
      {reference_chain(50, 1, R"({"items":{"$ref":"#"}})"),
       std::string(64, '[') + std::string(64, ']'), "400 nested subschemas"},
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
