// What makes a round evaluate a repeated offer again. The coordinator of these tests also compares
// every slice with a full evaluation (CoordinatorOptions::check_rounds).

#include <functional>
#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "tests/coordinator/bench_of_rounds.h"

namespace waggle::skipped_offers {
namespace {

using Totals = std::map<std::string, int>;

// A member whose handler reports counters, and which answers with deltas.
struct Reporter {
  Totals totals;
  AnswerKind rest = AnswerKind::kSame;
  bool silent = false;
  std::map<std::uint64_t, Totals> sent = {};  // by scope
};

Answer total(const std::string& key, int number) {
  const ValueType type = key.starts_with("grow") ? ValueType::kGrowCounter : ValueType::kCounter;
  return {Key(key),
          AnswerKind::kOffer,
          {{ContentType::kJson, std::to_string(number)}, {}, {}, {.crdt = type}}};
}

Hash128 digest_of(const Totals& totals) {
  Hash128 digest;
  for (const auto& [key, number] : totals) digest += answer_hash(total(key, number));
  return digest;
}

AccessRulesPtr only_a_may_use_y() {
  const std::vector<Act> acts = {Act::kRead, Act::kWrite, Act::kSync};
  auto rules = std::make_shared<AccessRules>();
  BOOST_REQUIRE(rules->add({.agents = {"a"}, .allow = acts}));
  BOOST_REQUIRE(rules->add({.agents = {"*"}, .keys = {"x"}, .allow = acts}));
  return rules;
}

// "a" and "b" report x and y, and "c" nothing. One round has joined them.
class Reporters {
 public:
  explicit Reporters(CoordinatorOptions options = CoreBench::defaults(),
                     CoordinatorState state = {})
      : bench({"a", "b", "c"}, std::move(options), std::move(state)) {
    BOOST_REQUIRE_EQUAL(sync(), 0U);
  }

  // Runs a round, and returns the number of offers that it skipped.
  std::uint64_t sync(bool dry_run = false, const char* glob = "*") {
    const std::uint64_t before = bench.counter("round_offers_skipped");
    SyncRequest request = bench.request("a", ++requests_, {glob});
    request.dry_run = dry_run;
    bench.receive("a", request);
    bench.close();
    round = bench.asked();
    scope_ = scope_of(true, request.keys);
    for (const auto& [name, member] : members)
      if (!member.silent) answer(name);
    results.clear();
    for (bench.close(); collect_results(), bench.report("a") == nullptr;) {
      if (between_slices) std::exchange(between_slices, {})();
      bench.wait(100);
    }
    report = *bench.report("a");
    return bench.counter("round_offers_skipped") - before;
  }

  void answer(const std::string& name) {
    Reporter& member = members.at(name);
    Totals& sent = member.sent[scope_];
    StateResponse response{bench.session(name), round, member.rest, {}};
    response.delta = {.scope = scope_, .base = digest_of(sent), .digest = digest_of(member.totals)};
    for (const auto& [key, number] : member.totals)
      if (!sent.contains(key) || sent[key] != number)
        response.answers.push_back(total(key, number));
    for (const auto& [key, number] : sent)
      if (!member.totals.contains(key)) response.delta->removed.emplace_back(key);
    sent = member.totals;
    bench.receive(name, std::move(response));
  }

  // Leaves the group open.
  void write(const char* key, Op op) {
    const Welcome& welcome = bench.welcomes.at("c");
    Mutation mutation = CoreBench::put(++writes_, key, "", welcome, bench.head());
    mutation.entries.front().op = std::move(op);
    bench.receive("c", Submit{welcome.session, welcome.epoch, {}, {std::move(mutation)}});
  }

  void join(const std::string& name) {
    bench.welcomes[name] = bench.join(name);
    members[name].sent.clear();
  }

  [[nodiscard]] std::int64_t counter(const char* key) const {
    const RecordPtr record = bench.core.swarm(SwarmId("s"))->find(Key(key));
    if (!record || !record->live()) return -1;
    return std::get<Counter>(*record->value).total.whole();
  }

  // Each key's outcome, version, and numbers of offers, `same` and `behind`.
  [[nodiscard]] std::string reported() const {
    std::vector<std::string> lines;
    for (const KeyReport& key : report.keys)
      lines.push_back(fmt::format("{} {} @{} {}/{}/{}", key.key.value(), to_text(key.outcome),
                                  key.version.value(), key.offers, key.same, key.behind));
    return fmt::format("{}", fmt::join(lines, ", "));
  }

  RoundBench bench;
  std::map<std::string, Reporter> members = {
      {"a", {{{"x", 1}, {"y", 10}}}}, {"b", {{{"x", 2}, {"y", 20}}}}, {"c", {}}};
  std::function<void()> between_slices;
  RoundId round;
  SyncReport report;
  std::map<std::string, std::string> results;  // what each member was told of its offers

 private:
  void collect_results() {
    for (const auto& [name, member] : members) {
      const auto* const result = bench.to<OfferResult>(name);
      if (result == nullptr) continue;
      for (const MergedOffers& run : result->merged)
        results[name] += fmt::format("{}+{}@{} ", run.first, run.count, run.version.value());
      for (const OfferOutcome& outcome : result->outcomes)
        results[name] += fmt::format("{}:{} ", outcome.key.value(), outcome.took);
    }
  }

  std::uint64_t requests_ = 0;
  std::uint64_t writes_ = 0;
  std::uint64_t scope_ = 0;
};

CoordinatorOptions with_policy(Policy policy) {
  CoordinatorOptions options = CoreBench::defaults();
  policy.prefix = "x";
  BOOST_REQUIRE(options.policies.add(policy));
  return options;
}

}  // namespace

BOOST_AUTO_TEST_SUITE(skipping)

BOOST_FIXTURE_TEST_CASE(unchanged_keys_are_reported_and_their_offers_confirmed, Reporters) {
  BOOST_TEST(sync() == 4U);
  BOOST_TEST(reported() == "x unchanged @1 2/1/0, y unchanged @1 2/1/0");
  BOOST_TEST(report.keys[0].strategy == "crdt");
  BOOST_TEST(results["a"] == "0+2@1 ");
  BOOST_TEST(results["b"] == "0+2@1 ");
  BOOST_TEST(bench.rows<RecordRow>().empty());
  BOOST_TEST(bench.rows<ReceiptRow>().empty());
}

BOOST_FIXTURE_TEST_CASE(only_a_changed_offer_is_joined, Reporters) {
  members["b"].totals["y"] = 25;
  BOOST_TEST(sync() == 3U);
  BOOST_TEST(counter("y") == 35);
  BOOST_TEST(reported() == "x unchanged @1 2/1/0, y resolved @2 2/1/0");
  BOOST_TEST(results["a"] == "0+1@1 1+1@2 ");
  BOOST_TEST(sync() == 4U);
}

BOOST_FIXTURE_TEST_CASE(added_and_withdrawn_offers_change_the_report, Reporters) {
  members["a"].totals = {{"w", 7}};
  members["b"].totals.erase("y");
  BOOST_TEST(sync() == 1U);
  BOOST_TEST(reported() == "w resolved @2 1/2/0, x unchanged @1 1/2/0");
  BOOST_TEST(results["a"] == "0+1@2 ");
  BOOST_TEST(results["b"] == "0+1@1 ");
}

BOOST_FIXTURE_TEST_CASE(a_changed_default_answer_is_counted, Reporters) {
  members["b"].totals.erase("y");
  members["b"].rest = members["c"].rest = AnswerKind::kBehind;
  BOOST_TEST(sync() == 3U);
  BOOST_TEST(reported() == "x unchanged @1 2/0/1, y unchanged @1 1/0/2");
  members["b"].rest = AnswerKind::kSame;
  BOOST_TEST(sync() == 3U);
  BOOST_TEST(reported() == "x unchanged @1 2/0/1, y unchanged @1 1/1/1");
}

BOOST_FIXTURE_TEST_CASE(a_written_key_is_evaluated_in_full, Reporters) {
  write("x", IncrOp{100});
  BOOST_TEST(sync() == 2U);
  BOOST_TEST(reported() == "x unchanged @2 2/1/0, y unchanged @1 2/1/0");
  BOOST_TEST(counter("x") == 103);
  BOOST_TEST(sync() == 4U);
}

BOOST_FIXTURE_TEST_CASE(a_deleted_key_returns_only_with_later_work, Reporters) {
  write("y", DeleteOp{});
  BOOST_TEST(sync() == 2U);
  BOOST_TEST(counter("y") == -1);
  members["b"].totals["y"] += 5;
  sync();
  BOOST_TEST(counter("y") == 5);
}

BOOST_FIXTURE_TEST_CASE(repeated_offers_bring_a_cleared_swarm_back, Reporters) {
  write("", ClearOp{});
  BOOST_TEST(counter("x") == -1);
  BOOST_TEST(sync() == 0U);
  BOOST_TEST(counter("x") == 3);
  BOOST_TEST(counter("y") == 30);
}

BOOST_FIXTURE_TEST_CASE(a_purge_forgets_all_offers, Reporters) {
  write("y", DeleteOp{.purge = true});
  bench.close();
  for (auto& [name, member] : members) member.sent.clear();
  BOOST_TEST(sync() == 0U);
  BOOST_TEST(counter("y") == 30);
}

BOOST_FIXTURE_TEST_CASE(shares_that_another_round_moved_are_joined_again, Reporters) {
  const auto set_x = [&](int a, int b) {
    members["a"].totals["x"] = a;
    members["b"].totals["x"] = b;
  };
  set_x(2, 1);
  sync(false, "x*");
  BOOST_TEST(reported() == "x unchanged @1 2/1/0");
  set_x(1, 2);
  BOOST_TEST(sync() == 2U);
  const RecordPtr record = bench.core.swarm(SwarmId("s"))->find(Key("x"));
  BOOST_TEST(record->merge_state->share_of(kRootPath, AgentId("b")).whole() == 2);
}

BOOST_FIXTURE_TEST_CASE(a_new_member_adds_only_its_own_offers, Reporters) {
  join("0");
  members["0"].totals = {{"x", 4}};
  BOOST_TEST(sync() == 4U);
  BOOST_TEST(counter("x") == 7);
  BOOST_TEST(reported() == "x resolved @2 3/1/0, y unchanged @1 2/2/0");
}

BOOST_FIXTURE_TEST_CASE(the_offers_of_a_departed_member_are_not_counted, Reporters) {
  bench.receive("b", Bye{bench.session("b")});
  members.erase("b");
  BOOST_TEST(sync() == 2U);
  BOOST_TEST(reported() == "x unchanged @1 1/1/0, y unchanged @1 1/1/0");
}

BOOST_FIXTURE_TEST_CASE(a_silent_member_makes_unchanged_keys_partial, Reporters) {
  members["b"].silent = true;
  BOOST_TEST(sync() == 2U);
  BOOST_TEST(reported() == "x partial @1 1/1/0, y partial @1 1/1/0");
  members["b"].silent = false;
  BOOST_TEST(sync() == 2U);
  BOOST_TEST(reported() == "x unchanged @1 2/1/0, y unchanged @1 2/1/0");
}

BOOST_AUTO_TEST_CASE(a_late_answer_amends_a_key_whose_offers_were_skipped) {
  Policy policy;
  policy.amend_millis = 5'000;
  Reporters swarm(with_policy(policy));
  swarm.members["b"] = {{{"x", 5}, {"y", 20}}, AnswerKind::kSame, true};
  BOOST_TEST(swarm.sync() == 2U);
  swarm.answer("b");
  swarm.bench.close();
  BOOST_TEST(swarm.counter("x") == 6);
  swarm.members["b"].silent = false;
  BOOST_TEST(swarm.sync() == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_claim_withholds_the_results_of_all_offers_for_a_changed_key, Reporters) {
  bench.receive("c", CoreBench::takes(bench.welcomes.at("c"), "x"));
  BOOST_TEST(sync() == 4U);
  members["b"].totals["x"] = 5;
  BOOST_TEST(sync() == 2U);
  BOOST_TEST(counter("x") == 3);
  BOOST_TEST((report.keys[0].outcome == RoundOutcome::kMoved));
  BOOST_TEST(results["a"] == "1+1@1 ");
  ClaimRequest release = CoreBench::takes(bench.welcomes.at("c"), "x");
  release.request = RequestId(2);
  release.verb = ClaimVerb::kRelease;
  release.token = bench.core.claims(SwarmId("s"))->over("x")->token;
  bench.receive("c", release);
  BOOST_TEST(sync() == 2U);
  BOOST_TEST(counter("x") == 6);
}

BOOST_FIXTURE_TEST_CASE(an_unusable_offer_is_refused_in_every_round, Reporters) {
  members["a"].totals = members["b"].totals = {{"grow", 5}};
  sync();
  members["b"].totals["grow"] = 4;
  for (int repeat = 0; repeat < 2; ++repeat) {
    BOOST_TEST(sync() == 0U);
    BOOST_TEST(reported() == "grow rejected @2 2/1/0");
    BOOST_TEST(results["a"] == "grow:true ");
    BOOST_TEST(results["b"] == "grow:false ");
  }
}

BOOST_FIXTURE_TEST_CASE(new_access_rules_remove_the_offers_that_they_forbid, Reporters) {
  bench.feed(AccessChanged{only_a_may_use_y()});
  bench.close();
  for (const char* name : {"a", "b", "c"}) join(name);
  members["b"].totals["y"] = 25;
  BOOST_TEST(sync() == 0U);
  BOOST_TEST(sync() == 3U);
  BOOST_TEST(counter("y") == 30);
  BOOST_TEST(report.keys[1].unused == 1U);
  BOOST_TEST(results["b"] == "x:true ");
}

BOOST_AUTO_TEST_CASE(repeated_offers_renew_a_time_to_live_and_restore_an_expired_key) {
  Policy policy;
  policy.live_millis = 1'000;
  Reporters swarm(with_policy(policy));
  swarm.bench.wait(600);
  BOOST_TEST(swarm.sync() == 2U);
  swarm.bench.wait(600);
  BOOST_TEST(swarm.counter("x") == 3);
  swarm.bench.wait(1'000);
  BOOST_TEST(swarm.counter("x") == -1);
  BOOST_TEST(swarm.sync() == 2U);
  BOOST_TEST(swarm.counter("x") == 3);
}

BOOST_FIXTURE_TEST_CASE(a_dry_run_joins_nothing, Reporters) {
  members["b"].totals["y"] = 25;
  BOOST_TEST(sync(true) == 3U);
  BOOST_TEST(counter("y") == 30);
  BOOST_TEST(sync() == 3U);
  BOOST_TEST(counter("y") == 35);
}

BOOST_FIXTURE_TEST_CASE(a_round_that_could_not_commit_joins_nothing, Reporters) {
  members["b"].totals["y"] = 25;
  bench.feed(SpaceChanged{false, "full"});
  sync();
  BOOST_TEST((report.code == Code::kUnavailable));
  bench.feed(SpaceChanged{true, {}});
  sync();
  BOOST_TEST(counter("y") == 35);
}

BOOST_AUTO_TEST_CASE(a_key_that_is_deleted_between_two_slices_is_evaluated) {
  CoordinatorOptions options = CoreBench::defaults();
  options.round_slice_keys = 1;
  Reporters swarm(options);
  swarm.between_slices = [&] { swarm.write("y", DeleteOp{}); };
  BOOST_TEST(swarm.sync() == 2U);
  BOOST_TEST(swarm.counter("y") == -1);
}

BOOST_FIXTURE_TEST_CASE(a_restored_coordinator_evaluates_every_offer, Reporters) {
  const CoordinatorState backup = bench.stored();
  members["b"].totals["y"] = 25;
  sync();
  CoordinatorOptions options = CoreBench::defaults();
  options.new_epoch = true;
  Reporters restored(options, backup);
  restored.members["b"].totals["y"] = 25;
  BOOST_TEST(restored.sync() == 3U);
  BOOST_TEST(restored.counter("y") == 35);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::skipped_offers
