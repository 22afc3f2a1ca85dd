// Answers that are deltas or come in parts. tests/sim/incremental_rounds_test.cc compares their
// results with those of full answers.

#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "tests/coordinator/bench_of_rounds.h"

namespace waggle::incremental_answers {
namespace {

Answer total(const char* key, int number) {
  return {Key(key),
          AnswerKind::kOffer,
          {{ContentType::kJson, std::to_string(number)}, {}, {}, {.crdt = ValueType::kCounter}}};
}

Hash128 digest_of(const std::vector<Answer>& answers) {
  Hash128 digest;
  for (const Answer& answer : answers) digest += answer_hash(answer);
  return digest;
}

struct Reporter {
  Reporter() {
    start_round();
    send(first, {.digest = digest_of(first)});
  }
  void start_round() {
    SyncRequest all = bench.request("a", ++rounds, {});
    all.all = true;
    bench.receive("a", all);
    bench.close();
    round = bench.asked();
  }
  void send(std::vector<Answer> answers, const AnswerDelta& delta) {
    bench.receive("a", StateResponse{bench.session("a"), round, AnswerKind::kSame,
                                     std::move(answers), delta});
    bench.close();
  }
  [[nodiscard]] std::int64_t counter(const char* key) const {
    return std::get<Counter>(*bench.core.swarm(SwarmId("s"))->find(Key(key))->value).total.whole();
  }
  [[nodiscard]] bool asked_in_full() const {
    const auto* const request = bench.to<StateRequest>("a");
    return request != nullptr && request->full && bench.report("a") == nullptr;
  }

  RoundBench bench = RoundBench({"a"});
  const std::vector<Answer> first = {total("x", 1), total("y", 2)};
  const std::vector<Answer> second = {total("x", 5), total("y", 7)};
  std::uint64_t rounds = 0;
  RoundId round;
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(deltas, Reporter)

BOOST_AUTO_TEST_CASE(an_unchanged_answer_counts_as_its_offers_and_stores_nothing) {
  start_round();
  send({}, {.base = digest_of(first), .digest = digest_of(first)});
  BOOST_REQUIRE(bench.report("a") != nullptr);
  BOOST_REQUIRE_EQUAL(bench.report("a")->keys.size(), 2U);
  BOOST_TEST(bench.report("a")->keys[1].offers == 1U);
  BOOST_TEST(bench.rows<RecordRow>().empty());
  BOOST_TEST(bench.rows<ReceiptRow>().empty());
}

BOOST_AUTO_TEST_CASE(an_unknown_base_is_asked_for_in_full) {
  start_round();
  send({second[0]}, {.base = {1, 2}, .digest = digest_of(second)});
  BOOST_TEST(asked_in_full());
  send(second, {.digest = digest_of(second)});
  BOOST_TEST(counter("y") == 7);
}

BOOST_AUTO_TEST_CASE(a_delta_that_gives_another_digest_commits_nothing) {
  start_round();
  send({second[0]}, {.base = digest_of(first), .digest = digest_of(second)});
  BOOST_TEST(asked_in_full());
  BOOST_TEST(counter("x") == 1);
}

BOOST_AUTO_TEST_CASE(an_answer_counts_only_with_its_last_part) {
  start_round();
  send({second[0]}, {.base = digest_of(first), .digest = digest_of(second), .last = false});
  BOOST_TEST(counter("x") == 1);
  send({second[1]}, {.base = digest_of(first), .digest = digest_of(second), .part = 1});
  BOOST_TEST(counter("x") == 5);
  BOOST_TEST(counter("y") == 7);
}

BOOST_AUTO_TEST_CASE(an_answer_that_lacks_a_part_is_asked_for_in_full) {
  start_round();
  send({second[1]}, {.base = digest_of(first), .digest = digest_of(second), .part = 1});
  BOOST_TEST(asked_in_full());
  BOOST_TEST(counter("y") == 2);
}

BOOST_AUTO_TEST_CASE(a_delta_that_no_round_needs_is_ignored_and_keeps_the_base) {
  send(second, {.base = digest_of(first), .digest = digest_of(second)});
  BOOST_TEST(bench.counter("ignored_round_answers") == 1U);
  start_round();
  send({}, {.base = digest_of(first), .digest = digest_of(first)});
  BOOST_TEST((bench.report("a") != nullptr));
  BOOST_TEST(counter("x") == 1);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::incremental_answers
