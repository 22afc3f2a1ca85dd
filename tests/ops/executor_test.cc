// The executors as a library uses them, without any CLI code.

#include <optional>

#include <boost/test/unit_test.hpp>

#include "memory/rocksdb_store.h"
#include "ops/executor/agent_executor.h"
#include "ops/executor/call_queue.h"
#include "ops/executor/client_executor.h"
#include "protocol/calls/writes.h"
#include "tests/cpp/scratch.h"

namespace waggle::cli {
namespace {

struct ExecutorFixture {
  std::unique_ptr<StateSynchronizer> hive = test::serve();
  ClientOptions options{hive->endpoint(), "bees", test::kPatience.count()};
  std::unique_ptr<RequestClient> connection = test::take(connect_client(options));
  ClientExecutor client{*connection, options};
  std::unique_ptr<AgentExecutor> agent;

  ExecutorFixture() {
    AgentRuntimeOptions member;
    member.coordinator = options.coordinator;
    member.swarm = SwarmId(options.swarm);
    member.agent = AgentId("ada");
    agent = test::take(AgentExecutor::open(member, options.timeout_millis, {}));
  }

  Reply run(auto& executor, std::string_view call) const {
    std::optional<Reply> last;
    executor.run(test::take(parse_json(call)), [&](const Reply& reply) {
      BOOST_TEST(!last);
      if (reply.last) last = reply;
    });
    BOOST_REQUIRE(test::eventually([&] {
      agent->poll();
      return last.has_value();
    }));
    return *last;
  }
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(both_executors_run_the_same_calls, ExecutorFixture) {
  const auto check_calls = [&](auto* executor) {
    BOOST_TEST(run(*executor, R"({"op":"group","entries":[{"op":"incr","key":"k/1"},)"
                              R"({"op":"incr","key":"k/2","amount":2}]})")
                   .ok());
    BOOST_TEST(Arguments(run(*executor, R"({"op":"get","key":"k/2"})").body).integer("value") == 2);
    const Reply both = run(*executor, R"({"op":"get","keys":["k/1","k/2"]})");
    BOOST_TEST(both.body.find("records")->array()->size() == 2U);
    BOOST_TEST(Arguments(run(*executor, R"({"op":"list","limit":1})").body).flag("more"));
    BOOST_TEST(run(*executor, R"({"op":"sync","all":true})").ok());
    const Reply refused = run(*executor, R"({"op":"incr","key":"k/1","if_absent":true})");
    BOOST_TEST((refused.code == Code::kConflict));
    BOOST_TEST((run(*executor, R"({"op":"get"})").code == Code::kRejected));
    BOOST_TEST(run(*executor, R"({"op":"delete_prefix","prefix":"k/"})").ok());
  };
  check_calls(agent.get());
  check_calls(&client);
  BOOST_TEST(run(client, R"({"op":"watch"})").message.contains("only an agent"));
  agent->close();
  BOOST_TEST((run(*agent, R"({"op":"status"})").code == Code::kUnavailable));
}

BOOST_FIXTURE_TEST_CASE(privacy_that_overflows_a_queue_blocks_in_its_turn, ExecutorFixture) {
  CallQueue calls(*agent, /*bytes_max=*/1);
  const std::string move = R"({"op":"presence_set","space":"s","entity":"e","at":[1,2])";
  for (const char* rest : {R"(,"privacy":{}})", R"(,"privacy":{"noise":9}})"})
    calls.add(make_request(test::take(parse_json(move + rest))), [](const Reply&) {});
  calls.start();
  BOOST_TEST(run(*agent, move + "}").message.contains("privacy settings"));
  calls.close();
}

BOOST_FIXTURE_TEST_CASE(a_filter_takes_outcomes_unless_the_reply_names_a_task, ExecutorFixture) {
  CallQueue calls(*agent);
  std::vector<Json> results;
  std::vector<Code> seen;
  const auto take_commits = [&](const WriteSettled& settled) {
    return seen.emplace_back(settled.outcome.code) == Code::kCommitted;
  };
  for (const char* call :
       {R"({"op":"put","key":"k","value":1})",
        R"({"op":"put","key":"k","value":2,"if_absent":true})", R"({"op":"task_add","title":"t"})"})
    calls.add(make_request(test::take(parse_json(call)), AgentId("ada")),
              [&](const Reply& reply) { results.push_back(reply.body); }, {.filter = take_commits});
  calls.start();
  BOOST_REQUIRE(test::eventually([&] {
    agent->poll();
    return results.size() == 3;
  }));
  BOOST_TEST((seen == std::vector{Code::kCommitted, Code::kConflict}));
  BOOST_TEST(results[0].is_null());
  BOOST_TEST(is_failure(results[1]));
  BOOST_TEST(Arguments(results[2]).has("task_id"));
  BOOST_TEST(!calls.writing());
  calls.close();
}

BOOST_FIXTURE_TEST_CASE(a_long_lived_client_writes_against_the_current_state, ExecutorFixture) {
  for (int i = 0; i < 2; ++i) {
    BOOST_TEST(run(*agent, R"({"op":"add","key":"s","elements":["a"]})").ok());
    const Reply removed = run(client, R"({"op":"remove","key":"s","elements":["a"]})");
    BOOST_TEST(Arguments(removed.body).flag("changed"));
  }
}

BOOST_FIXTURE_TEST_CASE(a_restarted_agent_does_not_wait_for_a_superseded_patch, ExecutorFixture) {
  const test::TempDirectory scratch;
  AgentRuntimeOptions member;
  member.coordinator = "ipc://" + scratch.file("absent.sock");
  member.swarm = SwarmId(options.swarm);
  member.agent = AgentId("bob");
  member.data = scratch.file("bob");
  {
    const auto offline = test::take(SwarmAgent::open({.coordinator = member.coordinator,
                                                      .swarm = options.swarm,
                                                      .agent = "bob",
                                                      .data = member.data}));
    for (int i = 0; i < 2; ++i)
      test::take(offline->patch("doc", R"({"a":1})", SwarmAgent::PatchRule::kPolicy));
  }
  {
    // The state of a process that died after it had written a patch again.
    RocksdbOptions disk;
    disk.path = member.data;
    disk.kind = StoreKind::kAgent;
    const auto store = test::take(open_rocksdb(disk));
    OutboxRow first = test::take(store->load_agent()).outbox.at(0);
    first.intent.superseded = true;
    BOOST_REQUIRE(store->commit({.rows = {first}, .sync = true}) == CommitResult::kDone);
  }
  member.coordinator = options.coordinator;
  const auto restarted = test::take(AgentExecutor::open(member, options.timeout_millis, {}));
  BOOST_TEST(!restarted->idle());
  BOOST_REQUIRE(test::eventually([&] {
    restarted->poll();
    return restarted->idle();
  }));
  BOOST_TEST(restarted->close().outbox == 0U);
  BOOST_TEST(test::take(hive->get_state("bees", "doc")).bytes == R"({"a":1})");
}

}  // namespace waggle::cli
