// What a coordinator still does when its state, its disk or its memory is nearly full.

#include <string>

#include <boost/test/unit_test.hpp>

#include "protocol/messages/admin.h"
#include "protocol/values/detached.h"
#include "tests/coordinator/task_bench.h"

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

enum class Limit : std::uint8_t { kState, kDetached, kMemory, kDisk };

// A swarm whose backlog has reached the limit.
struct Backlog : TaskBench {
  static CoordinatorOptions options_for(Limit limit) {
    CoordinatorOptions options = defaults();
    options.level = Level::kDurable;
    if (limit == Limit::kState) options.state_bytes_max = 40'000;
    if (limit == Limit::kDetached) options.detached_bytes_max = 40'000;
    return options;
  }
  explicit Backlog(Limit limit) : TaskBench(options_for(limit)) {
    BOOST_REQUIRE(stores("a", "old", 100));
    BOOST_REQUIRE(stores("a", "detached", 3'000, {{kDetachMetadata, kDetachWanted}}));
    while (adds("a", std::to_string(tasks))) {
      BOOST_REQUIRE(++tasks < 200);
      if (tasks == 5 && limit == Limit::kMemory) feed(Measured{{}, -1});
      if (tasks == 5 && limit == Limit::kDisk) feed(SpaceChanged{false, "low", true});
    }
  }
  // False if the write is deferred or refused.
  bool admits(const std::string& agent, Entry entry) {
    answer = write(agent, std::move(entry));
    if (agent == "a") BOOST_TEST(answer.final() == answer.changed, answer.text);
    if (!answer.final()) --seqs[agent];
    return answer.changed;
  }
  bool stores(const std::string& agent, const std::string& name, std::size_t bytes,
              Metadata metadata = {}) {
    const std::string value(bytes, letter++);
    return admits(agent, {Key(name), {}, PutOp{ContentType::kText, value}, std::move(metadata)});
  }
  bool adds(const std::string& agent, const std::string& id) {
    const std::string json = fmt::format(R"({{"title":"t","body":"{:2000}"}})", "");
    return admits(agent, {task_key(id), {}, PutOp{ContentType::kJson, json}, {}});
  }

  Outcome answer;
  int tasks = 0;
  char letter = 'a';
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

BOOST_AUTO_TEST_CASE(a_write_is_judged_by_the_bytes_that_it_adds) {
  const Metadata detach{{kDetachMetadata, kDetachWanted}};
  for (const Limit limit : {Limit::kState, Limit::kDetached, Limit::kMemory, Limit::kDisk}) {
    Backlog full(limit);
    BOOST_TEST(!full.stores("a", "detached", 6'000, detach));
    BOOST_TEST(full.stores("a", "detached", 2'999, detach));
    if (limit == Limit::kDetached) continue;
    BOOST_TEST(!full.stores("a", "old", 101));
    BOOST_TEST(!full.stores("a", "old", 100, {{"note", "longer"}}));
    BOOST_TEST(full.stores("a", "old", 100) == (limit != Limit::kDisk));
    BOOST_TEST(full.stores("a", "old", 99));
    BOOST_TEST(full.stores("a", "detached", 1));
  }
}

BOOST_AUTO_TEST_CASE(workers_drain_a_backlog_at_each_limit) {
  for (const Limit limit : {Limit::kState, Limit::kDetached, Limit::kMemory, Limit::kDisk}) {
    Backlog full(limit);
    full.enter("new");
    const ClaimResult taken = full.take("new", "~task/0");
    BOOST_TEST(full.stores("new", "progress", 3'000, {{kDetachMetadata, kDetachWanted}}));
    BOOST_TEST(full.adds("new", "follow-up"));
    BOOST_TEST((full.tell("new", ClaimVerb::kRenew, taken.pattern, taken.token, "half").code ==
                Code::kCommitted));
    BOOST_TEST(!full.adds("a", "more"));
    BOOST_TEST(
        full.report("new", taken, fmt::format(R"({{"state":"done","result":"{:5000}"}})", ""))
            .changed);
    full.kill("1");
    BOOST_TEST(full.cancel("1").changed);
    for (int id = 2; id < full.tasks; ++id) full.complete(std::to_string(id));
    full.pass(2'000);
    // The other two are measured outside the core.
    if (limit == Limit::kState || limit == Limit::kDetached) BOOST_TEST(full.adds("a", "more"));
  }
}

BOOST_AUTO_TEST_CASE(workers_exceed_a_limit_only_by_its_margin) {
  Backlog full(Limit::kState);
  const ClaimResult taken = full.take("b", "~task/0");
  for (const char* name : {"1", "2"}) BOOST_TEST(full.stores("b", name, 900'000));
  BOOST_TEST(!full.adds("b", "follow-up"));
  BOOST_TEST(full.starts("1"));
  BOOST_TEST(full.stores("b", "3", 900'000));
  BOOST_TEST(!full.starts("2"));
  BOOST_TEST(full.stores("b", "4", 900'000));
  BOOST_TEST(!full.stores("b", "5", 1));
  BOOST_TEST(full.report("b", taken, R"({"state":"done"})").changed);
  for (const char* name : {"1", "2"}) BOOST_TEST(full.stores("a", name, 1));
  BOOST_TEST(full.starts("2"));
}

BOOST_AUTO_TEST_CASE(
    beyond_the_margin_data_waits_and_a_follow_up_is_refused_without_using_a_retry) {
  const Metadata detach{{kDetachMetadata, kDetachWanted}};
  for (const Limit limit : {Limit::kState, Limit::kDetached, Limit::kMemory, Limit::kDisk}) {
    Backlog full(limit);
    const ClaimResult taken = full.take("b", "~task/0");
    const ClaimResult other = full.take("c", "~task/1");
    if (limit == Limit::kMemory) full.feed(Measured{{}, -(std::int64_t{1} << 30)});
    if (limit == Limit::kDisk)
      full.feed(Measured{.counters = {}, .start_room = 0, .progress_room = 0});
    for (const char* name : {"1", "2", "3", "4", "5"})
      full.stores("b", name, 900'000, limit == Limit::kDetached ? detach : Metadata());
    BOOST_TEST(!full.answer.final());  // the worker might not notice a refusal
    BOOST_TEST(!full.adds("b", "follow-up"));
    BOOST_TEST((full.answer.code == Code::kRejected && full.answer.returned));
    BOOST_TEST(full.report("b", taken, R"({"state":"failed"})").changed);
    BOOST_TEST(full.report("c", other, R"({"state":"failed"})").changed);
    BOOST_TEST(full.task("0").attempts == 0U);
    BOOST_TEST(full.task("1").attempts == 1U);
  }
}

BOOST_AUTO_TEST_CASE(a_write_that_was_made_before_the_claim_stays_deferred) {
  Backlog full(Limit::kDisk);
  const Mutation early = CoreBench::put(1, "k", "v", full.sessions.at("c"), full.head());
  BOOST_TEST(full.starts("0"));
  full.feed(Measured{.counters = {}, .progress_room = 0});
  const Outcome outcome = full.submit("c", full.sessions.at("c"), {early}).at(0).outcome;
  BOOST_TEST(!outcome.final());
  BOOST_TEST(outcome.text.contains("start another worker"));
}

BOOST_AUTO_TEST_CASE(retries_without_room_back_off_and_other_failures_still_count) {
  CoordinatorOptions options = CoreBench::defaults();
  options.tasks_max = 1;
  TaskBench full(options);
  full.add("0");
  for (const int seconds : {1, 1, 2, 4, 8}) {
    const ClaimResult taken = full.take("b", "~task/0");
    BOOST_TEST(!full.put_json("b", "~task/1", R"({"title":"t"})").changed);
    BOOST_TEST(full.report("b", taken, R"({"state":"failed"})").changed);
    for (int second = 0; second < seconds; ++second) {
      BOOST_TEST(!full.starts("0"));
      full.pass(1'000);
    }
  }
  BOOST_TEST(full.report("b", full.take("b", "~task/0"), R"({"state":"failed"})").changed);
  BOOST_TEST(full.task("0").attempts == 1U);
}

BOOST_AUTO_TEST_CASE(a_failure_at_the_workers_own_key_quota_uses_a_retry) {
  CoordinatorOptions options = CoreBench::defaults();
  options.limits.keys = 1;
  TaskBench limited(options);
  // The quota applies only to an agent that joins by a connection.
  limited.feed(
      Received{PeerId("d"), make_message(CoreBench::hello("d", 1, Role::kMember)), {}, 100});
  limited.close();
  limited.sessions["d"] = *limited.to<Welcome>("d");
  limited.feed(Subscribed{SwarmId("s"), limited.sessions["d"].nonce});
  limited.close();
  limited.add("0");
  const ClaimResult taken = limited.take("d", "~task/0");
  BOOST_TEST(limited.put_json("d", "k", "1").changed);
  const std::string done = R"({"state":"done","writes":[{"key":"second","value":1}]})";
  BOOST_TEST((limited.report("d", taken, done).reason == Reason::kTooMany));
  BOOST_TEST(limited.report("d", taken, R"({"state":"failed"})").changed);
  BOOST_TEST(limited.task("0").attempts == 1U);
}

BOOST_AUTO_TEST_CASE(tasks_that_wrote_data_in_an_earlier_shortage_do_not_pause_the_queue) {
  Backlog full(Limit::kMemory);
  BOOST_TEST((full.starts("0") && full.stores("c", "out", 1)));
  full.feed(Measured{});
  full.pass(2'000);
  full.feed(Measured{{}, -(std::int64_t{1} << 30)});
  BOOST_TEST(full.starts("1"));
}

BOOST_AUTO_TEST_CASE(a_disk_that_takes_no_report_costs_no_attempt) {
  Backlog full(Limit::kDisk);
  const ClaimResult kept = full.take("b", "~task/0");
  BOOST_TEST(full.starts("1"));
  full.feed(Measured{.counters = {}, .start_room = 0});
  BOOST_TEST(!full.starts("2"));
  full.feed(SpaceChanged{false, "full", false});
  full.pass(2 * Backlog::kTtl);
  BOOST_TEST(
      (full.tell("b", ClaimVerb::kRenew, kept.pattern, kept.token).code == Code::kCommitted));
  BOOST_TEST(full.last.persist.rows.empty());
  full.feed(SpaceChanged{true, {}});
  full.pass(1'000);
  BOOST_TEST(full.report("b", kept, R"({"state":"done"})").changed);
  BOOST_TEST(!full.held("~task/1").has_value());
  BOOST_TEST(full.task("1").attempts == 0U);
}

BOOST_AUTO_TEST_CASE(a_worker_adds_a_follow_up_at_the_limit_on_tasks) {
  CoordinatorOptions options = CoreBench::defaults();
  options.tasks_max = 4;
  TaskBench full(options);
  for (const char* id : {"1", "2", "3", "4"}) full.add(id);
  BOOST_TEST(full.starts("1"));
  BOOST_TEST(!full.put_json("a", "~task/5", R"({"title":"t"})").changed);
  BOOST_TEST(full.put_json("c", "~task/5", R"({"title":"t"})").changed);
  BOOST_TEST(!full.put_json("c", "~task/6", R"({"title":"t"})").changed);
}

BOOST_AUTO_TEST_CASE(a_group_that_renames_a_key_fits_a_full_key_quota) {
  CoordinatorOptions options = CoreBench::defaults();
  options.limits.keys = 1;
  WriteBench full(options);
  full.connect("a");
  BOOST_TEST(full.put("a", "old") == "committed");
  BOOST_TEST(full.put("a", "new") == "too_many");
  Mutation rename = CoreBench::put(3, "new", "v", full.sessions.at("a"), full.head());
  rename.entries.push_back({Key("old"), {}, DeleteOp{}, {}});
  BOOST_TEST(full.submit("a", full.sessions.at("a"), {rename}, 2).at(0).outcome.changed);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::shortage_test
