// What a coordinator still does when its disk or its memory is nearly full.

#include <string>

#include <boost/test/unit_test.hpp>

#include "protocol/messages/admin.h"
#include "tests/coordinator/bench_of_core.h"

namespace waggle::shortage_test {
namespace {

struct Shortage {
  static CoordinatorOptions with_log() {
    CoordinatorOptions options = CoreBench::defaults();
    options.has_log = true;
    return options;
  }
  Reason write(const std::string& key, Op op) {
    Mutation mutation =
        CoreBench::put(seq + 1, key, "", agent, bench.core.swarm(swarm)->head().value());
    mutation.entries.front().op = std::move(op);
    const Outcome outcome = bench.submit("a", agent, {mutation}, seq).at(0).outcome;
    BOOST_TEST((outcome.code == Code::kCommitted) == (outcome.reason == Reason::kNone));
    if (outcome.final()) ++seq;
    return outcome.reason;
  }
  Reason put(const std::string& key, std::size_t bytes = 1) {
    return write(key, PutOp{ContentType::kText, std::string(bytes, 'x')});
  }

  const SwarmId swarm{"s"};
  CoreBench bench{with_log()};
  Welcome agent = bench.join("a");
  std::uint64_t seq = 0;
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(shortage, Shortage)

BOOST_AUTO_TEST_CASE(a_low_disk_takes_deletions_and_compaction_until_it_is_full) {
  for (const char* key : {"a", "b"}) BOOST_TEST((put(key) == Reason::kNone));
  bench.feed(SpaceChanged{false, "low", true});
  BOOST_TEST((put("c") == Reason::kDiskFull));
  BOOST_TEST((write("a", DeleteOp{}) == Reason::kNone));
  bench.receive("a", CompactRequest{agent.session, RequestId(1), {}, true});
  bench.close();
  BOOST_TEST(bench.rows<CompactRow>().at(0)->history);
  bench.feed(SpaceChanged{false, "full", false});
  BOOST_TEST((write("b", DeleteOp{}) == Reason::kDiskFull));
}

BOOST_AUTO_TEST_CASE(a_claim_ends_on_a_low_disk_so_that_its_keys_can_be_deleted) {
  BOOST_TEST((put("a") == Reason::kNone));
  bench.receive("a", CoreBench::takes(agent, "a"));
  bench.close();
  bench.feed(SpaceChanged{false, "low", true});
  ClaimRequest other = CoreBench::takes(agent, "b");
  other.request = RequestId(2);
  bench.receive("a", other);
  bench.close();
  BOOST_TEST((bench.to<ClaimResult>("a")->reason == Reason::kDiskFull));
  BOOST_TEST((write("a", DeleteOp{}) == Reason::kClaimed));
  for (int second = 0; second < 11; ++second) bench.wait(1'000);
  BOOST_TEST((write("a", DeleteOp{}) == Reason::kNone));
}

BOOST_AUTO_TEST_CASE(the_state_grows_by_no_more_than_the_room_between_two_measurements) {
  bench.feed(Measured{{}, 10'000});
  BOOST_TEST((put("a", 4'000) == Reason::kNone));
  BOOST_TEST((put("b", 4'000) == Reason::kNone));
  BOOST_TEST((put("c") == Reason::kStateFull));
  BOOST_TEST((write("a", DeleteOp{}) == Reason::kNone));
  bench.feed(Measured{{}, 10'000});
  BOOST_TEST((put("c") == Reason::kNone));
}

BOOST_AUTO_TEST_CASE(tombstones_do_not_pile_up_while_memory_is_short) {
  bench.checks = false;
  for (const Op& op : {Op(PutOp{ContentType::kText, "x"}), Op(DeleteOp{})}) {
    for (int group = 0; group < 60; ++group) {
      Mutation mutation =
          CoreBench::put(++seq, "", "", agent, bench.core.swarm(swarm)->head().value());
      mutation.entries.clear();
      for (int key = 0; key < 250; ++key)
        mutation.entries.push_back({Key(std::to_string(250 * group + key)), {}, op, {}});
      BOOST_REQUIRE(bench.submit("a", agent, {mutation}).at(0).outcome.changed);
    }
  }
  bench.wait(1);
  BOOST_TEST(bench.core.swarm(swarm)->tombstones() == 15'000U);
  bench.feed(Measured{{}, -1});
  bench.close();
  BOOST_TEST((bench.last.wake_at <= bench.now.monotonic));
  bench.wait(0);
  BOOST_TEST(bench.core.swarm(swarm)->tombstones() <= 4'096U);
  BOOST_TEST((bench.last.wake_at > bench.now.monotonic));
}

BOOST_AUTO_TEST_CASE(a_history_is_not_discarded_without_room_for_its_current_values) {
  BOOST_TEST((put("a", 1'000) == Reason::kNone));
  bench.feed(Measured{.counters = {}, .history_room = 500});
  bench.receive("a", CompactRequest{agent.session, RequestId(1), {}, true});
  bench.close();
  BOOST_TEST((bench.to<CompactResult>("a")->code == Code::kUnavailable));
  BOOST_TEST(bench.rows<CompactRow>().empty());
}

BOOST_AUTO_TEST_CASE(a_clear_logs_many_keys_in_one_row_with_the_bytes_that_it_removes) {
  for (int key = 0; key < 100; ++key) BOOST_TEST((put(std::to_string(key), 10) == Reason::kNone));
  BOOST_TEST((write("", ClearOp{}) == Reason::kNone));
  BOOST_TEST(bench.rows<ForgetRow>().empty());
  BOOST_TEST(bench.rows<LogRow>().at(0)->removed_bytes == 1'000U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::shortage_test
