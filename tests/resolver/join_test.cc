#include "resolver/join/join.h"

#include <algorithm>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "base/prng.h"
#include "resolver/apply.h"

namespace waggle::join_test {
namespace {

std::string random_document(Prng& random, int depth = 1) {
  std::string text = fmt::format(R"({{"n":{})", static_cast<int>(random.below(30)) - 15);
  if (random.chance(1, 2)) text += fmt::format(R"(,"s":"v{}")", random.below(3));
  if (random.chance(1, 2)) text += fmt::format(R"(,"a":[{},5])", random.below(12));
  if (depth > 0 && random.chance(1, 2)) text += R"(,"o":)" + random_document(random, depth - 1);
  return text + "}";
}

RoundInput json_offer(int agent, std::string json, std::uint64_t millis) {
  return {AgentId(fmt::format("a{}", agent)),
          AnswerKind::kOffer,
          {{ContentType::kJson, std::move(json)}, {}, Hlc::of(millis, 0)}};
}

Record stored(Join join) {
  Record record;
  record.version = Revision(1);
  record.value = std::move(join.value);
  record.merge_state = share_state(std::move(join.state));
  return record;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_join_is_the_same_in_any_order_and_split_into_any_rounds) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Prng random(seed);
    std::vector<RoundInput> offers;
    for (int agent = 0; agent < 4; ++agent) {
      const std::uint64_t millis = 1 + random.below(4);
      offers.push_back(json_offer(agent, random_document(random), millis));
    }
    const Record expected = stored(join_registers(nullptr, offers));
    const Record map = stored(join_typed(ValueType::kMap, nullptr, offers, Revision(1)));
    do {
      BOOST_TEST_CONTEXT("seed " << seed) {
        Record record;
        for (const RoundInput& offer : offers) record = stored(join_registers(&record, {offer}));
        BOOST_REQUIRE(record.value == expected.value);
        BOOST_REQUIRE(join_registers(&record, offers).value == expected.value);
        BOOST_REQUIRE(join_typed(ValueType::kMap, nullptr, offers, Revision(1)).value == map.value);
        BOOST_REQUIRE(join_typed(ValueType::kMap, &map, offers, Revision(2)).value == map.value);
      }
    } while (std::ranges::next_permutation(offers, {}, &RoundInput::agent).found);
  }
}

BOOST_AUTO_TEST_CASE(counter_totals_join_in_one_pass_as_they_do_one_by_one) {
  const std::vector<std::string> unusual = {"1.5", "007", "-0", "x", "9223372036854775807", " 1"};
  int fast = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Prng random(seed);
    const ValueType type = seed % 2 == 0 ? ValueType::kCounter : ValueType::kGrowCounter;
    std::optional<Record> record;
    for (int round = 0; round < 8; ++round) {
      std::vector<RoundInput> offers;
      for (int agent = 5; agent > 0; --agent) {
        if (random.chance(1, 3)) continue;
        const std::string total = random.chance(1, 40)
                                      ? unusual[random.below(unusual.size())]
                                      : std::to_string(round + random.between(-1, 1));
        offers.push_back(json_offer(agent, total, 1 + random.below(3)));
      }
      if (offers.empty()) continue;
      const Record* const current = record ? &*record : nullptr;
      Join general = join_typed(type, current, offers, Revision(1));
      if (const std::optional<Join> direct = join_counter_totals(type, current, offers)) {
        ++fast;
        BOOST_REQUIRE_MESSAGE(general.unused.empty() && direct->value == general.value &&
                                  direct->state == general.state,
                              "seed " << seed);
      }
      record = stored(std::move(general));
    }
  }
  BOOST_TEST(fast > 500);
}

BOOST_AUTO_TEST_CASE(numbers_join_by_their_exact_value) {
  const std::vector<std::string> rising = {
      "-10", "-9.5", "0", "0.25", "9", "10", "9007199254740992", "9007199254740993", "1e+30"};
  for (std::size_t i = 1; i < rising.size(); ++i) {
    const Join join =
        join_registers(nullptr, {json_offer(0, rising[i], 1), json_offer(1, rising[i - 1], 2)});
    BOOST_TEST(std::get<Register>(*join.value).bytes == rising[i]);
  }
}

BOOST_AUTO_TEST_CASE(an_offer_that_overflows_a_counter_leaves_no_share) {
  const Join join =
      join_typed(ValueType::kCounter, nullptr,
                 {json_offer(0, "9223372036854775807", 1), json_offer(1, "5", 2)}, Revision(1));
  BOOST_TEST(std::get<Counter>(*join.value).total == 5);
  BOOST_TEST(join.state.shares.size() == 1U);
  BOOST_REQUIRE(join.unused.size() == 1);
  BOOST_TEST((join.unused[0].reason == Reason::kOverflow));
}

BOOST_AUTO_TEST_CASE(concurrent_puts_join_under_crdt_and_equal_puts_never_conflict) {
  const Record current = stored(join_registers(nullptr, {json_offer(0, "[1]", 5)}));
  const auto put = [&](Strategy strategy, const char* json) {
    Policy policy;
    policy.strategy = strategy;
    Policies policies;
    BOOST_REQUIRE(policies.add(policy));
    waggle::Standing standing;
    standing.record = &current;
    const Author author{AgentId("late"), Incarnation(1), Seq(1), Hlc::of(1, 0), {}, {}};
    return judge({Key("k"), {}, PutOp{ContentType::kJson, json}, {}}, standing, author, policies);
  };
  BOOST_TEST(std::get<Register>(put(Strategy::kCrdt, "[2]").value.value()).bytes == "[1,2]");
  for (const Strategy strategy :
       {Strategy::kLww, Strategy::kFww, Strategy::kKeep, Strategy::kManual, Strategy::kMerge,
        Strategy::kQuorum, Strategy::kVector})
    BOOST_TEST((put(strategy, "[1]").kind == Verdict::Kind::kNothing));
}

}  // namespace waggle::join_test
