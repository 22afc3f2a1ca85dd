// Checking only what an operation changed gives the same answers as checking the whole value.

#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/element.h"
#include "crdt/rules/merge_type.h"
#include "resolver/validation.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(excerpt_test)

class CheckedKey {
 public:
  explicit CheckedKey(const std::string& schema_text) {
    policy_.schema = JsonSchema::compile(schema_text).value();
  }

  void write_unchecked(const Op& op) { value_ = result_of(op); }

  // Compares the answer with that of a checker that remembers nothing.
  bool write(const Op& op) {
    std::optional<Value> next = result_of(op);
    if (!next) return false;
    const std::uint64_t earlier = checker_.work();
    const Status found = checker_.check(policy_, Key("k"), *next, current(), &op);
    work_ = checker_.work() - earlier;
    const Status whole = ValueChecker().check(policy_, Key("k"), *next);
    BOOST_REQUIRE_MESSAGE(found.has_value() == whole.has_value(), policy_.schema->text());
    if (found) value_ = std::move(next);
    return found.has_value();
  }

  [[nodiscard]] std::uint64_t last_work() const { return work_; }

 private:
  [[nodiscard]] const Value* current() const { return value_ ? &*value_ : nullptr; }

  std::optional<Value> result_of(const Op& op) {
    Author author{};
    author.agent = AgentId("ada");
    author.seen = Revision(revision_);
    author.seq = Seq(++revision_);
    Dot dot{};
    dot.revision = Revision(revision_);
    dot.writer = author.writer();
    return merge_op(op, current(), {author, dot, {}}).value;
  }

  Policy policy_;
  ValueChecker checker_;
  std::optional<Value> value_;
  std::uint64_t revision_ = 0;
  std::uint64_t work_ = 0;
};

Op prepend(std::vector<std::string> items, ValueType type = ValueType::kList) {
  return EditOp{{{0, 0, std::move(items)}}, type};
}

std::vector<std::string> numbered(int count) {
  std::vector<std::string> items;
  items.reserve(count);
  for (int i = 0; i < count; ++i) items.push_back(fmt::format("{:05}", i));
  return items;
}

BOOST_AUTO_TEST_CASE(a_small_change_to_a_large_value_costs_little) {
  const auto expect_cheap = [](const std::string& schema_text, const Op& fill, const Op& change) {
    CheckedKey key(schema_text);
    BOOST_TEST(key.write(fill));
    const std::uint64_t whole = key.last_work();
    for (int i = 0; i < 2; ++i) {
      BOOST_TEST(key.write(change));
      BOOST_TEST(key.last_work() * 50 < whole, schema_text);
    }
  };
  const std::string list = R"({"type":"array","minItems":9,"items":{"maxLength":5}})";
  const std::string map = R"({"required":["a"],"properties":{"a":{"anyOf":[{"$ref":"#/$defs/a"},)"
                          R"({"type":"null"}]}},"$defs":{"a":)" +
                          list + "}}";
  const Op fill = prepend(numbered(2000));
  expect_cheap(list, fill, prepend({"a"}));
  expect_cheap(list, fill, EditOp{{{0, 1, {}}}, ValueType::kList});
  expect_cheap(R"({"uniqueItems":true})", SetAddOp{numbered(2000)}, SetAddOp{{"a"}});
  expect_cheap(map, field_op({"a"}, fill), field_op({"a"}, prepend({"a"})));
  expect_cheap(map, field_op({"a"}, fill), field_op({"b"}, IncrOp{1}));
  expect_cheap(R"({"minLength":9})", prepend({std::string(50'000, 'a')}, ValueType::kText),
               prepend({"a"}, ValueType::kText));
}

BOOST_AUTO_TEST_CASE(a_value_that_was_never_checked_is_checked_whole) {
  CheckedKey key(R"({"items":{"maxLength":5}})");
  BOOST_TEST(key.write(prepend(numbered(500))));
  key.write_unchecked(prepend({"too long"}));
  BOOST_TEST(!key.write(prepend({"a"})));
}

BOOST_AUTO_TEST_CASE(a_value_cannot_outgrow_the_limit_on_steps) {
  const std::vector<std::string> rules(400, "true");
  CheckedKey key(fmt::format(R"({{"items":{{"allOf":[{}]}}}})", fmt::join(rules, ",")));
  BOOST_TEST(key.write(prepend(numbered(500))));
  BOOST_TEST(!key.write(prepend(numbered(500))));
}

Op random_change(std::mt19937& random, ValueType type) {
  const std::vector<std::string> items = {
      "a", "b", "cc", "\xff", object_element(R"({"a":1e+05})"), object_element(R"({"a":100000})")};
  const std::string& item = items[random() % items.size()];
  const bool adds = random() % 2 == 0;
  if (random() % 20 == 0) return DeleteOp{};
  if (type == ValueType::kMap)
    return field_op({items[random() % 3]}, adds ? Op(PutOp{ContentType::kText, item}) : DeleteOp{});
  if (type == ValueType::kList || type == ValueType::kText)
    return adds ? prepend({item}, type) : EditOp{{{random() % 2, 1, {}}}, type};
  return adds ? Op(SetAddOp{{item}, type}) : SetRemoveOp{{item}, type};
}

BOOST_AUTO_TEST_CASE(random_changes_get_the_answer_of_a_whole_check) {
  std::mt19937 random(1);
  for (
      const char* rule : {
          R"({"items":{"type":"string"},"minItems":1,"maxItems":2,"minLength":1,"maxLength":3})",
          R"({"uniqueItems":true,"pattern":"^a*b*$","required":["a"],"maxProperties":2})",
          R"({"contains":{"const":"a"},"maxContains":1,"dependentSchemas":{"a":{"maxProperties":1}}})",
          R"({"prefixItems":[true,{"const":"a"}],"propertyNames":{"maxLength":1}})",
          R"({"anyOf":[{"items":{"const":"a"}},{"items":{"const":"b"}}]})",
          R"({"oneOf":[{"type":"null"},{"maxItems":2,"additionalProperties":{"const":"a"}}]})",
          R"({"not":{"minItems":2,"contains":{"const":"b"},"required":["a","b"],"pattern":"ab"}})",
          R"({"if":{"minItems":2},"then":{"items":{"const":"a"}}})",
          R"({"allOf":[{"enum":["","a",[],["a"],["b"],{"a":"a"},{"b":"b"}]}]})",
      })
    for (const ValueType type : {ValueType::kList, ValueType::kOrSet, ValueType::kRemoveWinsSet,
                                 ValueType::kText, ValueType::kMap}) {
      CheckedKey key(fmt::format(R"({{"properties":{{"f":{}}}}})", rule));
      // Only large values are remembered.
      BOOST_REQUIRE(
          key.write(field_op({"pad"}, PutOp{ContentType::kText, std::string(2000, 'a')})));
      BOOST_TEST(!key.write(field_op({"pad"}, IncrOp{1})));
      int accepted = 0;
      for (int i = 0; i < 300; ++i) {
        const Op change = random_change(random, type);
        std::vector<std::string> path = field_path(change);
        path.insert(path.begin(), "f");
        if (key.write(field_op(path, op_at_path(change)))) ++accepted;
      }
      BOOST_TEST(accepted > 0, rule);
    }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
