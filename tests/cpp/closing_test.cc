// What an agent delivers when it is destroyed, and the warnings about everything else.

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <fstream>

#include <unistd.h>
#include <waggle/tasks.h>

#include "tests/cpp/warning_log.h"

namespace waggle::test::closing {

struct Swarm {
  TempDirectory scratch;
  std::unique_ptr<StateSynchronizer> hive = serve();
  AgentConfig config = patient_member(*hive, "ada");
  WarningLog log;

  Swarm() { committed(hive->put_state("bees", "note", "not a counter")); }
};

BOOST_FIXTURE_TEST_CASE(an_agent_that_never_waited_delivers_its_writes_while_unwinding, Swarm) {
  for (const bool batches : {false, true}) {
    config.agent = batches ? "batches" : "streams";
    if (batches) config.interval = IntervalConfig{10'000, 5 * kPatience, 5 * kPatience};
    const auto write_and_throw = [&] {
      const auto agent = take(SwarmAgent::open(config, log.events()));
      for (int i = 0; i < 2'000; ++i) take(agent->incr(config.agent));
      throw std::runtime_error("early exit");
    };
    BOOST_CHECK_THROW(write_and_throw(), std::runtime_error);
    BOOST_TEST(take(hive->get_state("bees", config.agent)).number == 2'000);
  }
  BOOST_TEST(log.text() == "");
}

BOOST_FIXTURE_TEST_CASE(an_offline_agent_says_whether_its_writes_are_kept, Swarm) {
  config.coordinator = "ipc://" + scratch.file("nobody");
  take(SwarmAgent::open(config, log.events())).reset();
  BOOST_TEST(log.text() == "");
  take(take(SwarmAgent::open(config, log.events()))->incr("n"));  // waits until the link is lost
  BOOST_TEST(log.text().contains("1 unanswered write: possibly lost"));
  config.data = scratch.file("ada");
  config.drain_timeout = {};
  take(take(SwarmAgent::open(config, log.events()))->incr("n"));
  BOOST_TEST(log.text().contains("1 unanswered write: `data` keeps"));
}

BOOST_FIXTURE_TEST_CASE(an_agent_destroyed_in_a_callback_warns_instead_of_waiting, Swarm) {
  std::unique_ptr<SwarmAgent> ada;
  std::atomic<bool> armed = false;
  ada = join(config, log.events({.on_change = [&](const StateChange&) {
    if (!armed) return;
    (void)ada->incr("n");
    (void)ada->offer("site", "oak");
    ada.reset();
    armed = false;
  }}));
  armed = true;
  committed(hive->put_state("bees", "go", "now"));
  BOOST_REQUIRE(eventually([&] { return !armed; }));
  BOOST_TEST(log.text().contains("1 unanswered write"));
  BOOST_TEST(log.text().contains("'site'"));
}

BOOST_FIXTURE_TEST_CASE(a_destroyed_agent_keeps_its_claims_and_says_so, Swarm) {
  take(join(config, log.events())->claim("door"));
  BOOST_TEST(log.text().contains("the claim on 'door'"));
  BOOST_TEST(take(unchecked(hive->put_state("bees", "door", "open"))).reason == "claimed");
}

BOOST_FIXTURE_TEST_CASE(an_expired_subscription_without_a_callback_is_a_warning, Swarm) {
  config.subscriptions = {{.patterns = {"plan/*"}}};
  const auto ada = join(config, log.events());
  take(ada->subscribe({.patterns = {"map/*"}, .options = {.ttl = std::chrono::milliseconds(1)}}));
  BOOST_TEST(log.gets("the subscription 'map/*' expired"));
}

BOOST_FIXTURE_TEST_CASE(a_refused_offer_without_a_callback_is_a_warning, Swarm) {
  const auto ada = join(config, log.events());
  committed(ada->commit(WriteGroup().incr("count"), kPatience));
  take(ada->offer("count", "not a number"));
  take(unchecked(hive->synchronize_state("bees", "count", kPatience)));
  BOOST_TEST(log.gets("the offer for 'count' was refused"), log.text());
}

BOOST_FIXTURE_TEST_CASE(a_destroyed_worker_gives_back_its_prefetched_tasks, Swarm) {
  auto ada = join(config, log.events());
  for (int i = 0; i < 20; ++i) take(TaskBoard(*ada).add({.title = "short"}));
  for (int i = 0; i < 8; ++i)
    take(TaskBoard(*ada).run_next([](const auto&, const auto&) { return TaskEnd{}; }));
  ada.reset();
  const auto bob = join(member(*hive, "bob"));
  for (int i = 0; i < 12; ++i) BOOST_TEST(take(TaskBoard(*bob).claim()).attempt == 1U);
  take(bob->leave());
  BOOST_TEST(log.text() == "");
}

BOOST_FIXTURE_TEST_CASE(a_running_agent_reports_and_keeps_an_unreceived_refusal, Swarm) {
  config.data = scratch.file("ada");
  const auto ada = join(config, log.events());
  take(ada->write(WriteGroup().put("note", "mine").if_absent()));
  BOOST_TEST(log.gets("a write to 'note' was not applied"));
  BOOST_TEST(take(ada->refused_writes()).size() == 1U);
}

BOOST_FIXTURE_TEST_CASE(every_call_that_waits_fails_for_a_refused_write, Swarm) {
  const auto ada = join(config, log.events());
  const WriteGroup elect = WriteGroup().put("note", "mine").if_absent();
  const auto is_refusal = [](const auto& result) {
    return !result && result.error().code == StatusCode::kConflict && result.error().write &&
           result.error().write->standing.has_value();
  };
  BOOST_TEST(is_refusal(hive->write("bees", elect)));
  BOOST_TEST(is_refusal(ada->commit(elect, kPatience)));
  BOOST_TEST(is_refusal(ada->wait(take(ada->write(elect)), kPatience)));
  take(ada->flush(kPatience));
  for (const int later_writes : {0, 5'000}) {
    take(ada->write(elect));
    for (int i = 0; i < later_writes; ++i) take(ada->incr("n"));
    BOOST_TEST(is_refusal(ada->flush(kPatience)));
    take(ada->flush(kPatience));
  }
  take(ada->write(elect));
  BOOST_TEST(is_refusal(ada->leave(kPatience)));
}

BOOST_FIXTURE_TEST_CASE(a_received_refusal_is_no_warning, Swarm) {
  auto ada = join(config, log.events());
  const WriteTicket ticket = take(ada->incr("note"));
  BOOST_TEST(!take(unchecked(ada->commit(WriteGroup().incr("note"), kPatience))).ok());
  BOOST_TEST(!take(unchecked(ada->wait(ticket, kPatience))).ok());
  take(ada->leave());
  const AgentEvents events{.on_settled = [](const SettledWrite&) {}};
  const auto bob = join(patient_member(*hive, "bob"), log.events(events));
  take(bob->incr("note"));
  take(bob->leave(kPatience));
  BOOST_TEST(log.text() == "");
}

BOOST_FIXTURE_TEST_CASE(only_warnings_are_delivered_while_the_destructor_waits, Swarm) {
  config.interval = IntervalConfig{10'000, 5 * kPatience, 5 * kPatience};
  std::atomic<int> calls = 0;
  const AgentEvents events{.on_settled = [&](const SettledWrite&) { ++calls; }};
  take(join(config, log.events(events))->incr("note"));
  BOOST_TEST(calls == 0);
  BOOST_TEST(log.text().contains("a write to 'note' was not applied"));
}

BOOST_FIXTURE_TEST_CASE(a_flood_of_refusals_is_summarized, Swarm) {
  const auto ada = join(config, log.events());
  for (int i = 0; i < 500; ++i) take(ada->incr("note"));
  BOOST_TEST(!ada->leave(kPatience));
  BOOST_TEST(log.text().contains("similar warnings were suppressed"));
  BOOST_TEST(std::ranges::count(log.text(), '\n') < 100);
}

BOOST_FIXTURE_TEST_CASE(writes_that_a_new_store_lacks_are_a_warning, Swarm) {
  config.coordinator = "ipc://" + scratch.file("hive");
  hive = serve({.listen = config.coordinator});
  const auto ada = join(config, log.events());
  committed(ada->commit(WriteGroup().incr("n"), kPatience));
  hive.reset();
  hive = serve({.listen = config.coordinator});
  BOOST_TEST(log.gets("writes were lost"), log.text());
}

BOOST_FIXTURE_TEST_CASE(warnings_go_escaped_to_standard_error_by_default, Swarm) {
  auto ada = take(SwarmAgent::open(config));
  std::FILE* const file = std::fopen(scratch.file("stderr").c_str(), "w");
  BOOST_REQUIRE(file != nullptr);
  const int saved = ::dup(STDERR_FILENO);
  ::dup2(::fileno(file), STDERR_FILENO);
  (void)ada->update(
      "k", [](const StateItem&) -> WriteGroup { throw std::runtime_error("a\n\x1b[2Jz"); });
  BOOST_TEST(!ada->leave(kPatience).has_value());
  ada.reset();
  ::dup2(saved, STDERR_FILENO);
  ::close(saved);
  (void)std::fclose(file);
  std::string line;
  std::getline(std::ifstream(scratch.file("stderr")), line);
  BOOST_TEST(line.starts_with("waggle: warning: ada: a write to 'k'"), line);
  BOOST_TEST((line.ends_with('z') && !line.contains('\x1b')), line);
}

}  // namespace waggle::test::closing
