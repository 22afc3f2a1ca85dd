// Rounds over very many keys: what they cost, and that they are settled a slice at a time.

#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "coordinator/rounds/rounds.h"
#include "protocol/messages/updates.h"
#include "tests/coordinator/bench_of_rounds.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(large_rounds)

// Else a round over all keys would need memory for members times keys.
BOOST_AUTO_TEST_CASE(of_a_key_only_those_are_kept_who_named_it) {
  const Policies policies;
  AnswerPool pool;
  Rounds rounds(policies);
  Round round;
  round.id = RoundId(1);
  round.request.swarm = SwarmId("s");
  round.request.all = true;
  round.request.deadline = Instant{1'000};
  for (const char* member : {"a", "b", "c", "d"}) round.enroll(AgentId(member));
  rounds.start(std::move(round));
  const auto answer = [&](const char* member, const std::vector<Answer>& answers) {
    auto list = std::make_shared<AnswerList>();
    for (const Answer& one : answers) list->add({pool.share(one.key), pool.copy(one)});
    return rounds.answer(RoundId(1), SwarmId("s"), AgentId(member), {AnswerKind::kSame, list});
  };
  BOOST_TEST(
      answer("c", {RoundBench::offers("k/both", "c", 1), RoundBench::offers("k/c", "c", 1)}));
  BOOST_TEST(
      answer("a", {RoundBench::offers("k/a", "a", 1), RoundBench::offers("k/both", "a", 2)}));
  BOOST_TEST(answer("b", {}));
  SwarmRow row;
  row.swarm = SwarmId("s");
  const Settlement settlement = rounds.settle(
      *rounds.find(RoundId(1)), {SwarmState(row), History(SwarmId("s")), nullptr}, Slice{});
  std::string kept;
  for (const Settlement::Weighed& weighed : settlement.weighed) {
    kept += weighed.key.value() + ":";
    for (const RoundInput& input : weighed.inputs) kept += input.agent.value();
    kept += " ";
  }
  BOOST_TEST(kept == "k/a:a k/both:ac k/c:c ");
  BOOST_REQUIRE_EQUAL(settlement.reports.size(), 3u);
  for (const KeyReport& report : settlement.reports) BOOST_TEST(report.offers + report.same == 3u);
}

// "a" offers six values and "b" one of the same keys, in a round over all that settles two a group.
struct Sliced {
  Sliced() : bench({"a", "b", "c"}, slices()) {
    SyncRequest all = bench.request("c", 1, {}, 5'000);
    all.all = true;
    bench.receive("c", all);
    bench.close();
    round = bench.asked();
    std::vector<Answer> offers;
    for (const char* key : {"k/1", "k/2", "k/3", "k/4", "k/5", "q/6"})
      offers.push_back(RoundBench::offers(key, "offer", 1));
    bench.say("a", round, offers);
    bench.say("b", round, {RoundBench::offers("k/2", "newer", 2)});
    bench.answer("c", round);
  }
  static CoordinatorOptions slices() {
    CoordinatorOptions options = RoundBench::with_quorum();
    options.round_slice_keys = 2;
    return options;
  }
  // What the last group committed for the round, and whether there is more to do at once.
  [[nodiscard]] std::string committed() const {
    std::string keys;
    for (const StateUpdate* update : bench.broadcasts<StateUpdate>())
      if (update->round == round)
        for (const Change& change : update->changes) keys += change.key.value() + " ";
    return keys + (bench.last.wake_at <= bench.now.monotonic ? "..." : ".");
  }
  [[nodiscard]] std::size_t told(const char* agent) const {
    const auto* result = bench.to<OfferResult>(agent);
    return result == nullptr ? 0 : result->outcomes.size();
  }
  RoundBench bench;
  RoundId round;
};

BOOST_AUTO_TEST_CASE(a_round_over_many_keys_settles_some_of_them_in_each_group) {
  Sliced sliced;
  RoundBench& bench = sliced.bench;
  BOOST_TEST(sliced.committed() == "k/1 k/2 ...");
  BOOST_TEST(bench.value("k/2") == "newer");
  BOOST_TEST(sliced.told("a") == 2u);
  BOOST_TEST(sliced.told("b") == 1u);
  BOOST_TEST((bench.report("c") == nullptr));
  BOOST_TEST(!bench.ask("b", 2, {"k/5"}));  // it keeps its place
  BOOST_TEST(sliced.committed() == "k/3 k/4 ...");
  // Others write meanwhile: what is settled already, and what is not.
  bench.write("b", 1, "k/1", "since", 3);
  bench.close();
  BOOST_TEST(sliced.committed() == "k/5 .");
  BOOST_TEST(bench.value("k/1") == "since");
  const SyncReport* report = bench.report("c");
  BOOST_REQUIRE(report != nullptr);
  BOOST_TEST((report->outcome == RoundOutcome::kNoQuorum));
  BOOST_REQUIRE_EQUAL(report->keys.size(), 6u);
  BOOST_TEST(report->keys[0].version.value() == 1u);
  BOOST_TEST(report->head.value() == bench.head());
  BOOST_TEST(bench.asked().value() != 0u);  // the one that waited
}

BOOST_AUTO_TEST_CASE(what_is_written_between_two_slices_is_not_overwritten) {
  Sliced sliced;
  RoundBench& bench = sliced.bench;
  bench.write("b", 1, "k/5", "since", 3);
  bench.write("b", 2, "q/6", "since", 4);
  bench.close();
  BOOST_TEST(bench.value("k/5") == "since");
  const auto again = bench.broadcasts<StateRequest>();
  BOOST_REQUIRE_EQUAL(again.size(), 1u);
  BOOST_REQUIRE_EQUAL(again[0]->keys.size(), 1u);
  BOOST_TEST(again[0]->keys[0].key.value() == "q/6");
  const RoundId second = again[0]->round;
  for (const char* member : {"a", "b", "c"}) bench.say(member, second);
  bench.close();
  BOOST_REQUIRE(bench.report("c") != nullptr);
  BOOST_TEST(bench.report("c")->keys.size() == 6u);
  BOOST_TEST(bench.value("q/6") == "since");
}

BOOST_AUTO_TEST_CASE(a_round_leaves_every_other_group_to_writers) {
  Sliced sliced;
  std::string groups;
  for (std::uint64_t seq = 1; seq <= 4; ++seq) {
    sliced.bench.write("b", seq, "other", "v", seq);
    groups += "[" + sliced.committed() + "]";
  }
  BOOST_TEST(groups == "[...][k/3 k/4 ...][...][k/5 .]");
}

BOOST_AUTO_TEST_CASE(keys_that_do_not_fit_in_the_report_count_towards_its_outcome) {
  RoundBench bench({"a", "b"}, RoundBench::with_quorum());
  bench.checks = false;
  const RoundId round = bench.ask("a", 1, {"*"});
  std::vector<Answer> offers = {RoundBench::offers("q/last", "v", 1)};
  for (int n = 10'000; n < 31'000; ++n)
    offers.push_back(RoundBench::offers(("k/" + std::to_string(n)).c_str(), "v", 1));
  bench.say("a", round, offers);
  bench.answer("b", round);
  for (int group = 0; group < 20 && bench.report("a") == nullptr; ++group) bench.close();
  const SyncReport* report = bench.report("a");
  BOOST_REQUIRE(report != nullptr);
  BOOST_TEST((report->outcome == RoundOutcome::kNoQuorum));
  BOOST_TEST(report->text == "20164 of 21001 keys are listed");
  BOOST_TEST(report->keys.back().key.value() == "k/30163");
}

BOOST_AUTO_TEST_CASE(a_disk_that_fills_between_two_slices_ends_the_round) {
  Sliced sliced;
  RoundBench& bench = sliced.bench;
  bench.feed(SpaceChanged{false, "full"});
  bench.close();
  const SyncReport* report = bench.report("c");
  BOOST_REQUIRE(report != nullptr);
  BOOST_TEST((report->code == Code::kUnavailable));
  BOOST_TEST(report->text == "full; some keys were already settled");
  BOOST_TEST(report->keys.size() == 2u);
  BOOST_TEST(bench.value("k/3") == "(absent)");
  BOOST_TEST((bench.to<OfferResult>("a") == nullptr));  // its other offers stay
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
