// Any operation through call(), and a synchronizer of a coordinator that runs elsewhere.

#include <future>
#include <string>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <waggle/consensus.h>
#include <waggle/schedules.h>

#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;
using namespace std::chrono_literals;

namespace {

std::unique_ptr<StateSynchronizer> connect_to(const StateSynchronizer& hive) {
  return take(StateSynchronizer::connect({.coordinator = hive.endpoint(), .timeout = kPatience}));
}

}  // namespace

BOOST_AUTO_TEST_CASE(call_runs_writes_reads_and_queries_as_the_agent) {
  const TempDirectory directory;
  const auto hive = serve({.data = directory.file("store")});
  const auto ada = join(member(*hive, "ada"));
  const auto call = [&](std::string_view name, std::string_view arguments = "{}") {
    return take(ada->call(name, arguments, kPatience));
  };
  BOOST_TEST(call("incr", R"({"key":"visits","amount":2})").contains(R"("code":"committed")"));
  BOOST_TEST(call("get", R"({"key":"visits"})").contains(R"("value":2)"));
  BOOST_TEST(call("task_add", R"({"title":"pack"})").contains(R"("task_id":")"));
  BOOST_TEST(call("offer", R"({"key":"nest","value":"oak"})") == R"({"key":"nest"})");
  BOOST_TEST(call("sync", R"({"keys":["nest"]})").contains(R"("winner":"ada")"));
  BOOST_TEST(call("log", R"({"key":"visits"})").contains(R"("writer":"ada")"));
  BOOST_TEST(call("health").contains(R"("checks")"));
}

BOOST_AUTO_TEST_CASE(a_direct_call_keeps_its_place_among_the_agents_writes) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const ScopedClaim claim = take(ada->hold("job/*"));
  for (int round = 0; round < 20; ++round) {
    for (int job = 0; job < 50; ++job) take(ada->put("job/" + std::to_string(job), "open"));
    BOOST_TEST(take(ada->call("delete_prefix", R"({"prefix":"job/"})", kPatience))
                   .contains(R"("deleted":50)"));
    BOOST_TEST(take(ada->list("job/*")).items.empty());
  }
}

BOOST_AUTO_TEST_CASE(call_explains_what_it_refuses) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto why = [&](std::string_view name, std::string_view arguments) {
    return ada->call(name, arguments, kPatience).error();
  };
  BOOST_TEST(why("putt", "{}").text.contains("unknown op"));
  BOOST_TEST(why("put", "{").text.contains("not JSON"));
  BOOST_TEST(why("put", "[]").text.contains("JSON object"));
  BOOST_TEST(why("get", R"({"op":"clear"})").text.contains("JSON object"));
  BOOST_TEST(why("leave", "{}").text.contains("leave()"));
  const Failure refused = why("put", R"({"key":"plan","value":1,"if_version":7})");
  BOOST_TEST((refused.code == StatusCode::kConflict));
  BOOST_TEST(refused.reply_json.contains("version_mismatch"));
  take(ada->flush(kPatience));  // the refusal has been received

  take(ada->call("claim", R"({"pattern":"plan"})"));
  BOOST_TEST(
      (std::async(why, "claim", R"({"pattern":"plan"})").get().code == StatusCode::kConflict));
  AgentConfig observer = member(*hive, "eve");
  observer.observer = true;
  BOOST_TEST(
      (join(observer)->call("clear", R"({"yes":true})").error().code == StatusCode::kDenied));
  BOOST_TEST(
      hive->call("bees", "offer", R"({"key":"k","value":1})").error().text.contains("agent"));
}

BOOST_AUTO_TEST_CASE(a_connected_synchronizer_has_the_calls_of_an_embedded_one) {
  const TempDirectory directory;
  const auto embedded = serve({.data = directory.file("store")});
  const auto connected = connect_to(*embedded);
  for (const auto& [hive, swarm] : {std::pair(embedded.get(), "a"), {connected.get(), "b"}}) {
    const auto ada = join({.coordinator = hive->endpoint(), .swarm = swarm, .agent = "ada"},
                          {.on_proposal = [](const ProposalView&) { return Vote::kFor; }});
    take(hive->put_state(swarm, "plan", "north"));
    const StateVersion cursor = take(hive->get_state_version(swarm));
    take(ada->offer("nest", "oak"));
    take(hive->synchronize_state(swarm, "nest", kPatience));
    const DeltaResult delta = take(hive->delta_sync(swarm, cursor));
    BOOST_TEST((!delta.snapshot && delta.changes.size() == 1 && delta.changes[0].bytes == "oak"));
    take(hive->call(swarm, "delete", R"({"key":"plan"})"));
    const std::vector<PastWrite> writes = take(hive->history(swarm, {.key = "plan"}));
    BOOST_REQUIRE(writes.size() == 2);
    BOOST_TEST((writes[1].deleted && writes[1].parent_version == writes[0].revision));
    BOOST_TEST(take(hive->history(swarm, {.key = "plan", .since = cursor.revision})).size() == 1);
    BOOST_TEST(take(hive->conflicts(swarm)).empty());

    take(ScheduleBoard(*ada).add({.name = "nightly", .every = 24h}));
    const std::vector<ScheduleStatus> schedules = take(hive->schedules(swarm));
    BOOST_REQUIRE(schedules.size() == 1);
    BOOST_TEST((schedules[0].name == "nightly" && !schedules[0].next_run.empty()));

    ConsensusManager manager(*hive, swarm);
    const ProposalView decided = take(manager.request_consensus({.title = "go"}, "unanimous"));
    BOOST_TEST(decided.electorate == std::vector<std::string>{"ada"});
    BOOST_TEST((manager.record_vote(decided.id, Vote::kFor).error().code == StatusCode::kRejected));
  }
  take(connected->stop());
  BOOST_TEST((connected->get_state("a", "nest").error().code == StatusCode::kUnavailable));
  BOOST_TEST(take(embedded->get_state("a", "nest")).bytes == "oak");
}

BOOST_AUTO_TEST_CASE(connect_fails_if_no_coordinator_answers) {
  const TempDirectory directory;
  const auto none = StateSynchronizer::connect(
      {.coordinator = "ipc://" + directory.file("none"), .timeout = 50ms});
  BOOST_TEST((none.error().code == StatusCode::kUnavailable));
}

BOOST_AUTO_TEST_CASE(follow_waits_for_its_swarm_and_ends_when_it_is_stopped) {
  const auto hive = serve();
  const auto connected = connect_to(*hive);
  std::stop_source stop;
  std::string last;
  auto following = std::async(std::launch::async, [&] {
    const auto on_delta = [&](const DeltaResult& delta) {
      for (const StateItem& item : delta.changes) last = item.bytes;
      if (last == "100") stop.request_stop();
    };
    return connected->follow("bees", {}, on_delta, stop.get_token());
  });
  for (int count = 1; count <= 100; ++count)
    take(hive->put_state("bees", "count", std::to_string(count)));
  const StateVersion end = take(following.get());
  BOOST_TEST((end == take(hive->get_state_version("bees"))));

  const auto throwing = [](const DeltaResult&) { throw std::runtime_error("full"); };
  BOOST_TEST(connected->follow("bees", {}, throwing, {}).error().text.contains("full"));
  following =
      std::async(std::launch::async, [&] { return connected->follow("bees", end, throwing, {}); });
  take(connected->stop());
  BOOST_TEST((following.get().error().code == StatusCode::kUnavailable));
}
