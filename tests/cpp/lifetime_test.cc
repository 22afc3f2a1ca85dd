// Handlers that hang, and writes that outlive their process or their data directory.

#include <atomic>
#include <filesystem>
#include <future>
#include <memory>

#include <boost/test/unit_test.hpp>
#include <waggle/consensus.h>

#include "tests/cpp/scratch.h"

namespace waggle::test {
namespace {

BOOST_AUTO_TEST_CASE(hung_handler_calls_do_not_delay_later_calls) {
  const auto hive = serve();
  std::promise<void> release;
  const std::shared_future<void> released = release.get_future().share();
  const auto rounds = std::make_shared<std::atomic<int>>(0);
  AgentEvents events;
  events.on_state_request = [released, rounds](const RoundRequest& request) {
    if (request.keys.at(0) == "hang") {
      ++*rounds;
      released.wait();
    }
    return std::vector<StateOffer>{{.key = "n", .value = "7"}};
  };
  events.on_proposal = [released](const ProposalView& proposal) {
    if (proposal.title == "hang") released.wait();
    return Vote::kFor;
  };
  auto ada = join(member(*hive, "ada"), events);
  BOOST_TEST(eventually([&] {
    return !checked(hive->synchronize_state("bees", "hang", std::chrono::milliseconds(300))) &&
           *rounds > 0;
  }));
  take(checked(hive->synchronize_state("bees", "n", kPatience)));
  BOOST_TEST(take(hive->get_state("bees", "n")).bytes == "7");

  committed(ada->commit(WriteGroup().put_json("~proposal/a", R"({"title":"hang"})"), kPatience));
  committed(ada->commit(WriteGroup().put_json("~proposal/b", R"({"title":"go"})"), kPatience));
  BOOST_TEST(eventually(
      [&] { return take(ada->get("~proposal/b")).bytes.contains(R"("state":"approved")"); }));
  release.set_value();
}

BOOST_AUTO_TEST_CASE(a_refused_write_of_an_earlier_process_is_a_warning) {
  const TempDirectory scratch;
  const auto hive = serve();
  AgentConfig config = member(*hive, "ada");
  config.data = scratch.file("ada");
  AgentConfig offline = config;
  offline.drain_timeout = {};
  offline.coordinator = "ipc://" + scratch.file("nobody");
  take(take(SwarmAgent::open(offline))->incr("note", 1));
  take(checked(hive->put_state("bees", "note", "text")));

  std::atomic<bool> warned = false;
  AgentEvents events;
  events.on_warning = [&](const std::string& text) { warned = warned || text.contains("'note'"); };
  const auto ada = join(config, events);
  BOOST_TEST(eventually([&] { return warned.load(); }));

  const std::vector<KeptWrite> kept = take(ada->refused_writes());
  BOOST_TEST_REQUIRE(kept.size() == 1U);
  BOOST_TEST(kept.front().keys == std::vector<std::string>{"note"});
  BOOST_TEST(ada->dismiss_refused(kept.front().number).has_value());
  BOOST_TEST(take(ada->refused_writes()).empty());
}

BOOST_AUTO_TEST_CASE(a_refused_write_can_be_sent_again_unless_it_has_expired) {
  const TempDirectory scratch;
  const auto hive = serve();
  AgentConfig config = member(*hive, "ada");
  config.data = scratch.file("ada");
  AgentConfig offline = config;
  offline.drain_timeout = {};
  offline.coordinator = "ipc://" + scratch.file("nobody");
  {
    const auto ada = take(SwarmAgent::open(offline));
    take(ada->write(WriteGroup().put("plan", "mine").depends_on("lock", 0)));
    take(ada->write(WriteGroup().put("late", "v").expires(std::chrono::milliseconds(1))));
  }
  take(hive->put_state("bees", "lock", "held"));
  AgentEvents events;
  events.on_warning = [](const std::string&) {};
  const auto ada = join(config, events);
  BOOST_TEST(eventually([&] { return take(ada->refused_writes()).size() == 2; }));

  take(hive->clear_state("bees", "lock"));
  BOOST_TEST(take(ada->resend_refused()).size() == 1U);
  BOOST_TEST(eventually([&] { return take(hive->get_state("bees", "plan")).bytes == "mine"; }));
  const std::vector<KeptWrite> kept = take(ada->refused_writes());
  BOOST_TEST_REQUIRE(kept.size() == 1U);
  BOOST_TEST(kept.back().result.reason == "expired");
  BOOST_TEST(!take(hive->get_state("bees", "late")).exists);
  BOOST_TEST(!ada->resend_refused(kept.back().number).has_value());
}

BOOST_AUTO_TEST_CASE(leaving_fails_if_the_directory_with_unsent_writes_is_gone) {
  const TempDirectory scratch;
  const auto ada = take(SwarmAgent::open({.coordinator = "ipc://" + scratch.file("nobody"),
                                          .swarm = "bees",
                                          .agent = "ada",
                                          .data = scratch.file("ada")}));
  take(ada->put("note", "offline"));
  BOOST_TEST(take(ada->status()).unsent == 1U);
  std::filesystem::remove_all(scratch.file("ada"));
  const Expected<void> left = ada->leave(std::chrono::milliseconds(1));
  BOOST_REQUIRE(!left.has_value());
  BOOST_TEST((left.error().code == StatusCode::kUnknown), left.error().text);
}

}  // namespace
}  // namespace waggle::test
