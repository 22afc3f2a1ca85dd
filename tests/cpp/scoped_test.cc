// Watches and claims that end with their scope.

#include <atomic>
#include <future>

#include "tests/cpp/warning_log.h"

namespace waggle::test::scoped {

struct Swarm {
  std::unique_ptr<StateSynchronizer> hive =
      serve({.rules = {{.prefix = "a/live", .ephemeral = true}}});
  WarningLog log;
  std::string seen;
  std::unique_ptr<SwarmAgent> ada = join(patient_member(*hive, "ada"), log.events());

  ScopedWatch record(std::string_view pattern) {
    return take(ada->watch(pattern, [this](const StateChange& change) {
      if (change.cleared) seen += "cleared ";
      for (const StateItem& item : change.items) seen += (item.exists ? "+" : "-") + item.key + ' ';
    }));
  }
  // Returns after the callbacks for the write.
  void put(const std::string& key, const std::string& text = "x") const {
    const std::uint64_t revision = committed(hive->put_state("bees", key, text)).revision;
    take(ada->list(key, {.keys_only = true, .at_least = revision, .timeout = kPatience}));
    take(ada->status());
  }
  [[nodiscard]] bool door_is_claimed() const {
    return take(unchecked(hive->put_state("bees", "door", "open"))).reason == "claimed";
  }
};

BOOST_FIXTURE_TEST_CASE(a_watch_gets_matching_changes_until_it_ends, Swarm) {
  ScopedWatch watch;
  watch = record("a/*");
  put("a/1");
  committed(hive->clear_state("bees", "a/1"));
  put("b/1");
  committed(hive->clear_state("bees"));
  put("b/2");
  watch = {};
  put("a/2");
  BOOST_TEST(seen == "+a/1 -a/1 cleared ");
}

BOOST_FIXTURE_TEST_CASE(a_watch_sees_ephemeral_keys_come_and_go, Swarm) {
  std::atomic<bool> exists = false;
  const ScopedWatch watch = take(
      ada->watch("a/*", [&](const StateChange& change) { exists = change.items.at(0).exists; }));
  const auto bob = join(member(*hive, "bob"));
  take(bob->ephemeral("a/live").set("here"));
  BOOST_TEST(eventually([&] { return exists.load(); }));
  take(bob->leave());
  BOOST_TEST(eventually([&] { return !exists; }));
}

BOOST_FIXTURE_TEST_CASE(only_watched_changes_count_as_received, Swarm) {
  const ScopedWatch watch = record("a/*");
  for (const std::string key : {"a/1", "b/1"}) {
    put(key);
    // A read of this thread would be protected from the watcher's.
    take(std::async(std::launch::async, [&] { return ada->get(key); }).get());
    put(key, "newer");
    BOOST_TEST(take(unchecked(ada->commit(WriteGroup().put(key, "mine").if_unchanged(), kPatience)))
                   .ok() == (key == "a/1"));
  }
}

BOOST_FIXTURE_TEST_CASE(a_watch_can_end_in_its_own_callback, Swarm) {
  ScopedWatch once;
  once = take(ada->watch("*", [&](const StateChange&) {
    once = {};
    seen += "called";
  }));
  take(ada->status());
  put("a");
  put("b");
  BOOST_TEST(seen == "called");
}

BOOST_FIXTURE_TEST_CASE(ending_a_watch_waits_for_its_running_callback, Swarm) {
  std::atomic<int> stage = 0;
  ScopedWatch watch = take(ada->watch("k", [&](const StateChange&) {
    stage = 1;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    stage = 2;
  }));
  take(ada->put("k", "x"));
  BOOST_REQUIRE(eventually([&] { return stage > 0; }));
  watch.cancel();
  BOOST_TEST(stage.load() == 2);
}

BOOST_FIXTURE_TEST_CASE(a_watch_in_a_partial_replica_needs_a_subscription, Swarm) {
  AgentConfig config = member(*hive, "partial");
  config.subscriptions = {{.patterns = {"a/*"}}};
  ada = join(config, log.events());
  BOOST_TEST(!ada->watch("*", [](const auto&) {}).has_value());
  const ScopedWatch watch = record("a/?");
  put("a/1");
  BOOST_TEST(seen == "+a/1 ");
  take(ada->unsubscribe("a/*"));
  BOOST_TEST(log.gets("the watch of 'a/?'"));
}

BOOST_FIXTURE_TEST_CASE(watches_and_guards_may_outlive_their_agent, Swarm) {
  const ScopedWatch watch = record("*");
  ScopedClaim guard = take(ada->hold("door"));
  ada.reset();
  BOOST_TEST(guard.stop_token().stop_requested());
  BOOST_TEST(!guard.release().has_value());
}

BOOST_FIXTURE_TEST_CASE(the_last_guard_releases_after_its_writes, Swarm) {
  ScopedClaim first = take(ada->hold("door"));
  {
    const ScopedClaim second = take(ada->hold("door"));
    BOOST_TEST(first.token() == second.token());
    take(first.release());
    BOOST_TEST((!first.held() && second.held() && door_is_claimed()));
    take(ada->put("door", "shut"));
  }
  BOOST_TEST(take(hive->get_state("bees", "door")).bytes == "shut");
  BOOST_TEST(!door_is_claimed());
  ada.reset();
  BOOST_TEST(log.text() == "");
}

BOOST_FIXTURE_TEST_CASE(a_guard_leaves_other_takes_of_its_pattern_alone, Swarm) {
  ScopedClaim old = take(ada->hold("door"));
  take(ada->release_claim("door"));
  BOOST_TEST(!old.held());
  take(ada->claim("door"));
  old = {};
  take(take(ada->hold("door")).release());
  BOOST_TEST(door_is_claimed());
}

BOOST_FIXTURE_TEST_CASE(a_lost_claim_stops_its_guard_and_denies_writes_until_that_ends, Swarm) {
  ScopedClaim guard = take(ada->hold("door", {.ttl = std::chrono::seconds(1), .renew = false}));
  BOOST_TEST(log.gets("the claim on 'door' was lost"));
  BOOST_TEST(guard.stop_token().stop_requested());
  BOOST_REQUIRE(eventually([&] { return !door_is_claimed(); }));
  BOOST_TEST(!take(unchecked(ada->commit(WriteGroup().put("door", "late"), kPatience))).ok());
  BOOST_TEST(!guard.release().has_value());
  committed(ada->commit(WriteGroup().put("door", "free"), kPatience));
}

BOOST_FIXTURE_TEST_CASE(an_exception_keeps_the_checkpoint_for_the_next_holder, Swarm) {
  take(take(ada->hold("door")).release("half"));
  const auto fail = [&] {
    const ScopedClaim guard = take(ada->hold("door"));
    throw std::runtime_error("stuck");
  };
  BOOST_CHECK_THROW(fail(), std::runtime_error);
  BOOST_TEST((take(ada->hold("door")).claim().checkpoint == "half"));
  BOOST_TEST(!take(ada->hold("door")).claim().checkpoint.has_value());
}

BOOST_FIXTURE_TEST_CASE(a_guard_can_end_in_a_callback, Swarm) {
  ScopedClaim guard = take(ada->hold("door"));
  const ScopedWatch watch = take(ada->watch("go", [&](const auto&) { guard = {}; }));
  put("go");
  BOOST_TEST(eventually([&] { return !door_is_claimed(); }));
}

}  // namespace waggle::test::scoped
