// Validation as a policy applies it to values of any type.

#include "resolver/validation.h"

#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "resolver/returned_value.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(validation_test)

Policy with_schema(std::string prefix, std::string_view text) {
  Policy policy;
  policy.prefix = std::move(prefix);
  policy.schema = JsonSchema::compile(text).value();
  return policy;
}

std::string text_of(const Status& status) {
  return status ? "ok" : status.error().text;
}

std::string checked_by(const Policy& policy, const Value& value) {
  return text_of(ValueChecker().check(policy, Key("k"), value));
}

BOOST_AUTO_TEST_CASE(text_is_a_string_and_opaque_values_are_refused) {
  const Policy policy = with_schema("", R"({"type":["string","number"]})");
  BOOST_TEST(checked_by(policy, Register{ContentType::kText, "{}"}) == "ok");
  BOOST_TEST(checked_by(policy, Counter{7}) == "ok");
  BOOST_TEST(checked_by(policy, OnceFlag{}).contains("must have type"));
  BOOST_TEST(checked_by(policy, Register{ContentType::kJson, "{"}).contains("is not JSON"));
  BOOST_TEST(checked_by(policy, Register{ContentType::kBytes, "a"}).contains("is binary"));
  BOOST_TEST(checked_by(policy, Register{ContentType::kText, "\xff"}).contains("is binary"));
  BOOST_TEST(checked_by(policy, Register{ContentType::kSealed, "a"}).contains("is sealed"));
}

BOOST_AUTO_TEST_CASE(
    a_function_refuses_by_error_or_exception_and_sees_only_what_the_schema_passed) {
  Policy policy = with_schema("", R"({"maximum":3})");
  policy.validator =
      std::make_shared<const Validator>([](const Key&, const Value& value) -> Status {
        if (value == Value(Counter{1})) return {};
        if (value == Value(Counter{2})) return failed(Code::kDenied, "even");
        throw std::runtime_error("broken");
      });
  BOOST_TEST(checked_by(policy, Counter{1}) == "ok");
  BOOST_TEST(checked_by(policy, Counter{2}) == "the validation function refused it: even");
  BOOST_TEST(checked_by(policy, Counter{3}) ==
             "the validation function threw an exception: broken");
  BOOST_TEST(checked_by(policy, Counter{4}).contains("at most 3"));
}

BOOST_AUTO_TEST_CASE(a_schema_is_refused_where_it_could_not_apply) {
  Policy sealed = with_schema("k", "true");
  sealed.sealed = true;
  BOOST_TEST(text_of(Policies().add(sealed)).contains("cannot validate"));
  for (const char* prefix : {"~tree/", "~tree/t/", "~tree/t/place/"})
    BOOST_TEST(
        text_of(Policies().add(with_schema(prefix, "true"))).contains("one field of a tree"));
  BOOST_TEST(
      text_of(Policies().add(with_schema("~task/", "true"))).contains("only those of trees"));
}

BOOST_AUTO_TEST_CASE(the_default_schema_does_not_apply_to_trees) {
  Policies policies;
  BOOST_TEST(text_of(policies.add(with_schema("", "false"))) == "ok");
  BOOST_TEST(policies.of("k").validates());
  BOOST_TEST(!policies.of("~tree/t/place/n").validates());
}

BOOST_AUTO_TEST_CASE(a_refused_mutation_hands_back_its_operands) {
  std::vector<Entry> entries = {{Key("a"), {}, PutOp{ContentType::kText, "hi"}, {}}};
  const auto returned = [&](const char* key) { return returned_value(entries, Key(key))->bytes; };
  BOOST_TEST(returned("a") == "hi");
  entries.push_back({Key("b"), {}, SetAddOp{{"x", "y"}}, {}});
  entries.push_back({Key("c"), {}, field_op({"n"}, IncrOp{2}), {}});
  entries.push_back({Key("d"), {}, DeleteOp{}, {}});
  BOOST_TEST(returned("b") == R"({"a":"hi","b":["x","y"],"c":2,"d":null})");
  entries.push_back({Key("e"), {}, PutOp{ContentType::kBytes, "\xff"}, {}});
  BOOST_TEST(returned("b") == R"(["x","y"])");
}

BOOST_AUTO_TEST_CASE(a_write_is_handed_back_under_its_key_where_json_can_hold_it) {
  const auto returned = [](ContentType content) {
    const Entry entry{Key("a"), {}, PutOp{content, "hi"}, {}};
    return returned_by_key({&entry, 1}).value.value_or(Register{}).bytes;
  };
  BOOST_TEST(returned(ContentType::kText) == R"({"a":"hi"})");
  BOOST_TEST(returned(ContentType::kBytes) == "hi");
  BOOST_TEST(returned(ContentType::kSealed) == "hi");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
