// Deleting a swarm, and creating one of the same name afterwards.

#include <string>

#include <boost/test/unit_test.hpp>

#include "protocol/messages/rounds.h"
#include "tests/coordinator/write_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(swarm_deletion)

constexpr const char* kAdmin = "~client-1";

Code request_deletion(WriteBench& bench, std::uint64_t request, bool force) {
  if (!bench.sessions.contains(kAdmin)) bench.connect(kAdmin, Role::kClient);
  bench.receive(kAdmin,
                DeleteSwarmRequest{bench.sessions.at(kAdmin).session, RequestId(request), force});
  bench.close();
  BOOST_REQUIRE(bench.to<DeleteSwarmResult>(kAdmin) != nullptr);
  return bench.to<DeleteSwarmResult>(kAdmin)->code;
}

BOOST_AUTO_TEST_CASE(a_recreated_swarm_repeats_no_write_token_or_deletion) {
  WriteBench bench;
  bench.connect("a");
  bench.put("a", "k");
  const FenceToken token = bench.take("a", "job").token;
  BOOST_TEST((request_deletion(bench, 1, false) == Code::kConflict));
  BOOST_TEST((request_deletion(bench, 2, true) == Code::kCommitted));
  BOOST_TEST((bench.to<Fenced>("a") != nullptr));
  BOOST_TEST(bench.core.swarms().empty());

  const Welcome welcome = bench.enter("a");
  bench.submit("a", welcome, {CoreBench::put(1, "k", "v", welcome, bench.head())});
  BOOST_TEST(!bench.exists("k"));
  BOOST_TEST(bench.put("a", "job", token) == "stale_token");
  BOOST_TEST(bench.take("a", "job").token.value() > token.value());
  BOOST_TEST((request_deletion(bench, 2, true) == Code::kCommitted));
  BOOST_TEST(bench.core.swarms().size() == 1u);
}

BOOST_AUTO_TEST_CASE(an_observer_returns_to_a_swarm_that_was_removed_as_unused) {
  CoreBench bench;
  Hello hello = CoreBench::hello("watcher", 1, Role::kObserver);
  const auto greet = [&](const char* peer) {
    bench.receive(peer, hello);
    bench.close();
    bench.close();  // the channel opens first
  };
  greet("first");
  BOOST_REQUIRE(bench.to<Welcome>("first") != nullptr);
  hello.cursor = {bench.to<Welcome>("first")->epoch, {}};
  for (int left = 600; left > 0 && !bench.core.swarms().empty(); --left) bench.wait(1'000);
  BOOST_REQUIRE(bench.core.swarms().empty());
  greet("again");
  BOOST_TEST((bench.to<Welcome>("again") != nullptr));
}

BOOST_AUTO_TEST_CASE(deletion_needs_the_administer_permission) {
  auto access = std::make_shared<AccessRules>();
  BOOST_REQUIRE(access->add({.agents = {"*"}, .allow = {Act::kRead, Act::kWrite}}));
  CoordinatorOptions options = CoreBench::defaults();
  options.access = access;
  WriteBench bench(options);
  bench.connect("a");
  BOOST_TEST((request_deletion(bench, 1, true) == Code::kDenied));
  BOOST_TEST(bench.put("a", "k") == "committed");
}

BOOST_AUTO_TEST_CASE(a_round_that_still_waits_ends_without_agents) {
  WriteBench bench;
  bench.enter("a");
  bench.connect(kAdmin, Role::kClient);
  SyncRequest sync;
  sync.session = bench.sessions.at(kAdmin).session;
  sync.request = RequestId(9);
  sync.all = true;
  bench.receive(kAdmin, sync);
  BOOST_TEST((request_deletion(bench, 1, true) == Code::kCommitted));
  BOOST_REQUIRE(bench.to<SyncReport>(kAdmin) != nullptr);
  BOOST_TEST((bench.to<SyncReport>(kAdmin)->outcome == RoundOutcome::kNoAgents));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
