// Schemas, validation functions, dependencies and the merge by character, through the C++ API.

#include <atomic>
#include <stdexcept>
#include <string>

#include <boost/test/unit_test.hpp>
#include <waggle/conflict_resolver.h>

#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;

BOOST_AUTO_TEST_CASE(a_schema_and_a_function_refuse_writes_and_hand_them_back) {
  const auto validate = [](const StateItem& item) -> Expected<void> {
    if (item.bytes == "boom") throw std::runtime_error("exploded");
    if (item.key.ends_with(item.bytes)) return {};
    return std::unexpected(Failure{StatusCode::kRejected, "not its own name"});
  };
  const auto hive = take(StateSynchronizer::open(
      {.rules = {{.prefix = "name/", .schema = R"({"maxLength":4})", .validate = validate}}}));
  committed(hive->put_state("bees", "name/ada", "ada"));
  for (const auto& [value, cause] :
       {std::pair{"adelheid", "#/maxLength"}, std::pair{"bob", "not its own name"},
        std::pair{"boom", "exploded"}}) {
    const WriteResult refused = take(unchecked(hive->put_state("bees", "name/ada", value)));
    BOOST_TEST((refused.code == StatusCode::kRejected));
    BOOST_TEST(refused.text.contains(cause), refused.text);
    BOOST_TEST(refused.returned.value().bytes == value);
  }
  BOOST_TEST(take(hive->get_state("bees", "name/ada")).bytes == "ada");
}

BOOST_AUTO_TEST_CASE(a_changed_dependency_hands_back_a_binary_value_with_its_own_key) {
  const auto hive = serve();
  const auto agent = join(member(*hive, "one"));
  committed(agent->commit(WriteGroup().put("alarm", "on"), kPatience));
  const WriteResult refused = take(unchecked(agent->commit(
      WriteGroup().put_bytes("photo", "\xff\xd8").depends_on("alarm", 0), kPatience)));
  BOOST_TEST(refused.conflict == "dependency_changed");
  BOOST_TEST(refused.key == "alarm");
  BOOST_TEST(refused.returned.value().key == "photo");
  BOOST_TEST(refused.returned.value().bytes == "\xff\xd8");
}

BOOST_AUTO_TEST_CASE(a_function_that_calls_its_coordinator_fails_instead_of_blocking) {
  std::atomic<StateSynchronizer*> own = nullptr;
  const auto validate = [&own](const StateItem&) -> Expected<void> {
    if (own.load()->stop()) return {};
    const Expected<StateItem> other = own.load()->get_state("bees", "other");
    if (other) return {};
    return std::unexpected(other.error());
  };
  const auto hive =
      take(StateSynchronizer::open({.rules = {{.prefix = "name/", .validate = validate}}}));
  own = hive.get();
  const WriteResult refused = take(unchecked(hive->put_state("bees", "name/ada", "ada")));
  BOOST_TEST((refused.code == StatusCode::kRejected));
  BOOST_TEST(refused.text.contains("blocking call within a callback"), refused.text);
}

BOOST_AUTO_TEST_CASE(an_invalid_schema_keeps_the_coordinator_from_opening) {
  const auto hive =
      StateSynchronizer::open({.rules = {{.prefix = "a", .schema = R"({"type":1})"}}});
  BOOST_REQUIRE(!hive.has_value());
  BOOST_TEST(hive.error().text.contains("#/type"), hive.error().text);
}

BOOST_AUTO_TEST_CASE(a_rule_can_check_formats) {
  BOOST_TEST(!StateSynchronizer::open({.rules = {{.prefix = "day", .check_formats = true}}}));
  const auto hive = take(StateSynchronizer::open(
      {.rules = {{.prefix = "day", .schema = R"({"format":"date"})", .check_formats = true}}}));
  committed(hive->put_state("bees", "day", "2030-02-28"));
  BOOST_TEST(take(unchecked(hive->put_state("bees", "day", "2030-02-30")))
                 .text.contains("must be a date"));
}

BOOST_AUTO_TEST_CASE(a_rule_merges_offers_by_character) {
  const auto resolver = take(
      ConflictResolver::make({.strategy = ResolveBy::kMerge, .merge = {.by_character = true}}));
  const Resolution resolution = take(resolver.resolve(
      CandidateValue{.agent = "ada", .bytes = "oat milk", .version = 2},
      {{.agent = "bob", .bytes = "milk today", .version = 1, .based_on = "milk"}}, 0, 1));
  BOOST_TEST(resolution.made.value() == "oat milk today");
}
