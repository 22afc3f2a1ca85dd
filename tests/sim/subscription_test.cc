// Pacing, consistency and cost of subscriptions, with the real cores on a virtual clock.

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "agent/agent.h"
#include "base/overload.h"
#include "coordinator/coordinator.h"
#include "protocol/all_sends.h"
#include "protocol/calls/writes.h"

namespace waggle::subscription_test {
namespace {

// A coordinator, a writer without subscriptions and a reader, connected without delay.
class SmallSwarm {
 public:
  explicit SmallSwarm(const PartialReplicaOptions& partial, AccessRulesPtr access = nullptr,
                      const std::optional<IntervalOptions>& interval = {})
      : coordinator(coordinator_options(std::move(access)), {}),
        reader(agent_options("reader", partial, interval), {}),
        writer_(agent_options("writer", {}), {}) {
    advance(10);
  }

  void put(const std::string& key, const std::string& value) { write({key}, value); }
  void write(const std::vector<std::string>& keys, const std::string& value) {
    run(writer_, Command(puts(keys, value)));
  }
  static WriteCommand puts(const std::vector<std::string>& keys, const std::string& value) {
    WriteCommand command;
    for (const std::string& key : keys)
      command.entries.push_back({Key(key), {}, PutOp{ContentType::kText, value}, {}});
    return command;
  }
  void command(Command command) { run(reader, std::move(command)); }

  void advance(std::int64_t millis) {
    for (; millis > 0; --millis) {
      ++now_.monotonic.millis;
      ++now_.wall_millis;
      for (Core* core : std::initializer_list<Core*>{&coordinator, &writer_, &reader}) {
        if (wake_at_[core] <= now_.monotonic) run(*core, Tick{});
      }
    }
  }

  [[nodiscard]] std::string held(const std::string& key) const {
    return register_of(reader.view(Key(key)).get()).value_or(Register{}).bytes;
  }
  // True if the read is answered without waiting.
  bool read(const std::string& key) {
    const std::size_t before = told<ReadDone>().size();
    command(ReadCommand{{}, {Key(key)}, {}, {}});
    return told<ReadDone>().size() > before;
  }
  template <typename Kind>
  [[nodiscard]] std::vector<Kind> told() const {
    std::vector<Kind> found;
    for (const Delivery& delivery : deliveries_) {
      if (const auto* one = get_if<Kind>(&delivery)) found.push_back(*one);
    }
    return found;
  }

  Coordinator coordinator;
  Agent reader;
  bool reader_connected = true;
  bool lose_changes = false;  // empties updates, as a damaged replica would
  std::size_t bytes_received = 0;
  std::map<std::string, int> times_received;

 private:
  static CoordinatorOptions coordinator_options(AccessRulesPtr access) {
    CoordinatorOptions options;
    options.access = std::move(access);
    return options;
  }
  static AgentOptions agent_options(const std::string& id, const PartialReplicaOptions& partial,
                                    const std::optional<IntervalOptions>& interval = {}) {
    AgentOptions options;
    options.seed = hash128(id).low;
    options.swarm = SwarmId("hive");
    options.agent = AgentId(id);
    options.partial = partial;
    options.interval = interval;
    return options;
  }

  void send_to_reader(Message message) {
    if (auto* update = get_if<SubscriptionUpdate>(&message)) {
      if (lose_changes) update->changes.clear();
      for (const Change& change : update->changes) {
        bytes_received += wire_size(change);
        ++times_received[change.key.value()];
      }
    }
    queue_.emplace_back(&reader, Received{{}, make_message(std::move(message))});
  }

  void route(const Core* from, const Send& send) {
    const Overload routes{[&](const SendUp& up) {
                            queue_.emplace_back(
                                &coordinator,
                                Received{PeerId(from == &reader ? "r" : "w"), up.message});
                          },
                          [&](const SendTo& down) {
                            if (down.peer == PeerId("w"))
                              queue_.emplace_back(&writer_, Received{{}, down.message});
                            if (down.peer == PeerId("r") && reader_connected)
                              send_to_reader(*down.message);
                          },
                          [&](const OpenChannel& open) {
                            queue_.emplace_back(&coordinator, ChannelOpened{open.swarm, "tcp:1"});
                          },
                          [](const auto&) {}};
    visit_alternative(routes, send);
  }

  void run(Core& first, Event event) {
    for (queue_.emplace_back(&first, std::move(event)); !queue_.empty(); queue_.pop_front()) {
      Core* core = queue_.front().first;
      Actions actions;
      core->step(queue_.front().second, now_, actions);
      core->finish(now_, actions);
      wake_at_[core] = actions.wake_at;
      for (const Send& send : actions.send) route(core, send);
      if (core == &reader)
        deliveries_.insert(deliveries_.end(), actions.deliver.begin(), actions.deliver.end());
    }
  }

  Agent writer_;
  Now now_{{1'000}, 1'700'000'000'000};
  std::map<const Core*, Instant> wake_at_;
  std::deque<std::pair<Core*, Event>> queue_;
  std::vector<Delivery> deliveries_;
};

KeySubscription on(const std::string& pattern, const DeliveryOptions& options = {}) {
  return {pattern, {pattern}, options};
}

PartialReplicaOptions only(const std::string& pattern, const DeliveryOptions& options = {}) {
  return {{on(pattern, options)}};
}

BOOST_AUTO_TEST_CASE(the_frequency_limit_coalesces_to_the_latest_value) {
  SmallSwarm swarm(only("k", {.min_interval = {100}}));
  for (int i = 0; i < 100; ++i) {
    swarm.put("k", std::to_string(i));
    swarm.advance(10);
  }
  BOOST_TEST(swarm.times_received["k"] == 11);
  BOOST_TEST(swarm.held("k") == "99");
}

BOOST_AUTO_TEST_CASE(a_put_counts_as_received_if_its_key_is_subscribed_later) {
  for (const bool overwritten : {false, true}) {
    SmallSwarm swarm(only("other"));
    swarm.command(SmallSwarm::puts({"k"}, "first"));
    if (overwritten) swarm.put("k", "theirs");
    swarm.command(SubscriptionCommand{{}, SubscriptionCommand::Verb::kSubscribe, on("k")});
    WriteCommand guarded = SmallSwarm::puts({"k"}, "second");
    guarded.entries.front().expect = ExpectUnchanged{};
    swarm.command(guarded);
    swarm.advance(100);
    BOOST_TEST(swarm.held("k") == (overwritten ? "theirs" : "second"));
  }
}

BOOST_AUTO_TEST_CASE(in_interval_mode_subscribed_keys_move_only_in_syncs) {
  SmallSwarm swarm(only("plan/*"), nullptr, IntervalOptions{});
  for (int i = 0; i < 29; ++i) {
    swarm.write({"plan/a", "other"}, std::to_string(i));
    swarm.advance(1'000);
  }
  BOOST_TEST(swarm.bytes_received == 0U);
  swarm.advance(1'100);
  BOOST_TEST(swarm.held("plan/a") == "28");
  BOOST_CHECK((swarm.times_received == std::map<std::string, int>{{"plan/a", 1}}));

  swarm.command(SmallSwarm::puts({"plan/b"}, "mine"));
  swarm.advance(4'900);
  BOOST_TEST(swarm.reader.outbox().unanswered() == 1U);
  swarm.advance(200);
  BOOST_TEST(swarm.reader.outbox().unanswered() == 0U);
  BOOST_CHECK(swarm.reader.replica().find(Key("plan/b")) != nullptr);

  swarm.command(SubscriptionCommand{{}, SubscriptionCommand::Verb::kSubscribe, on("other")});
  BOOST_TEST(swarm.held("other") == "28");
  BOOST_TEST(swarm.told<RecoveryStep>().empty());
}

BOOST_AUTO_TEST_CASE(in_interval_mode_a_strong_read_fetches_and_pacing_is_refused) {
  SmallSwarm swarm(only("k", {.consistency = ConsistencyLevel::kStrong}), nullptr,
                   IntervalOptions{});
  swarm.put("k", "new");
  BOOST_TEST(swarm.held("k").empty());
  BOOST_TEST(swarm.read("k"));
  BOOST_TEST(swarm.held("k") == "new");
  swarm.command(SubscriptionCommand{
      {}, SubscriptionCommand::Verb::kSubscribe, on("p", {.min_interval = {100}})});
  BOOST_TEST(swarm.told<CommandFailed>().at(0).error.text.contains("interval mode"));
}

BOOST_AUTO_TEST_CASE(in_interval_mode_stalled_syncs_reload_the_subscriptions) {
  SmallSwarm swarm(only("k"), nullptr, IntervalOptions{.sync_every = {100}});
  swarm.put("k", "old");
  swarm.advance(200);
  swarm.reader_connected = false;
  swarm.put("k", "new");
  swarm.advance(7'000);
  swarm.reader_connected = true;
  swarm.advance(20'000);
  BOOST_TEST(swarm.held("k") == "new");
  using enum RecoveryStep::Stage;
  const std::vector<RecoveryStep> steps = swarm.told<RecoveryStep>();
  BOOST_REQUIRE(steps.size() >= 4);
  BOOST_CHECK(steps[0].stage == kRetry && steps[2].stage == kReconcile &&
              steps.back().stage == kRecovered);
  BOOST_CHECK(std::ranges::count(steps, kReconcile, &RecoveryStep::stage) == 1);
}

BOOST_AUTO_TEST_CASE(the_batch_window_starts_at_the_first_change) {
  SmallSwarm swarm(only("*", {.batch_window = {50}}));
  swarm.put("a", "1");
  swarm.advance(49);
  swarm.put("b", "2");
  BOOST_TEST(swarm.bytes_received == 0U);
  swarm.advance(1);
  BOOST_TEST(swarm.told<StateChanged>().back().changes.size() == 2U);
}

BOOST_AUTO_TEST_CASE(a_budget_is_used_and_kept_and_never_splits_a_commit) {
  SmallSwarm swarm(only("*", {.bytes_per_second = 2'000}));
  for (int i = 0; i < 200; ++i) {
    swarm.write({"a", "b", "c"}, std::string(100, 'x') + std::to_string(i));
    swarm.advance(50);
    BOOST_REQUIRE(swarm.held("a") == swarm.held("c"));
  }
  BOOST_TEST(swarm.bytes_received >= 20'000U);
  BOOST_TEST(swarm.bytes_received <= 21'000U);
  swarm.advance(2'000);
  BOOST_TEST(swarm.held("b").ends_with("199"));
}

BOOST_AUTO_TEST_CASE(over_budget_priority_goes_first_and_nothing_starves) {
  SmallSwarm swarm({{on("low", {.priority = 0}), on("top", {.priority = 9})}, 2'000});
  for (int i = 0; i < 500; ++i) {
    swarm.write({"low", "top"}, std::to_string(i));
    if (i == 0) BOOST_TEST(swarm.held("top") == "0");
    swarm.advance(20);
  }
  BOOST_TEST(swarm.times_received["low"] >= 4);
  BOOST_TEST(swarm.times_received["top"] >= 10 * swarm.times_received["low"]);
  BOOST_TEST(swarm.bytes_received <= 21'000U);
}

BOOST_AUTO_TEST_CASE(a_temporal_read_is_local_only_within_its_bound) {
  SmallSwarm swarm(only("k", {.consistency = ConsistencyLevel::kTemporal, .max_staleness = {500}}));
  swarm.advance(1'000);
  BOOST_TEST(swarm.read("k"));
  swarm.reader_connected = false;
  swarm.advance(499);
  BOOST_TEST(swarm.read("k"));
  swarm.advance(1);
  BOOST_TEST(!swarm.read("k"));
}

BOOST_AUTO_TEST_CASE(joining_examines_only_the_subscribed_keys) {
  SmallSwarm swarm({});
  for (int i = 0; i < 200; ++i) swarm.put("other/" + std::to_string(i), "x");
  swarm.write({"plan/a", "plan/b", "other"}, "x");
  swarm.command(SubscriptionCommand{
      {}, SubscriptionCommand::Verb::kSubscribe, {"both", {"plan/*", "other"}}});
  BOOST_TEST(swarm.reader.replica().keys() == 3U);
  BOOST_TEST(swarm.coordinator.counters().at("subscription_keys_scanned") == 3U);
}

BOOST_AUTO_TEST_CASE(the_digest_finds_and_repairs_damage) {
  SmallSwarm swarm(only("k"));
  swarm.lose_changes = true;
  swarm.write({"k", "other"}, "x");
  swarm.lose_changes = false;
  swarm.advance(20'000);
  BOOST_TEST(swarm.told<DigestMismatch>().size() == 1U);
  BOOST_TEST(swarm.held("k") == "x");
}

BOOST_AUTO_TEST_CASE(a_write_does_not_claim_to_have_seen_a_held_back_change) {
  SmallSwarm swarm({{on("fast"), on("slow", {.batch_window = {60'000}})}});
  swarm.write({"fast", "slow"}, "theirs");
  for (const std::string key : {"fast", "slow"}) {
    WriteCommand write = SmallSwarm::puts({key}, "mine");
    write.entries.front().expect = ExpectUnchanged{};
    swarm.command(write);
    BOOST_TEST(to_text(swarm.told<WriteSettled>().back().outcome.code) ==
               (key == "fast" ? "committed" : "conflict"));
  }
  // Each key of a group is checked against its own revision. The refusal has fetched the first
  // change, so another is held back.
  swarm.write({"slow"}, "again");
  WriteCommand group = SmallSwarm::puts({"fast", "slow"}, "both");
  for (Entry& entry : group.entries) entry.expect = ExpectUnchanged{};
  swarm.command(group);
  BOOST_TEST(swarm.told<WriteSettled>().size() == 3u);
  BOOST_TEST(swarm.told<WriteSettled>().back().outcome.key.value() == "slow");
}

BOOST_AUTO_TEST_CASE(access_rules_filter_a_subscription) {
  auto rules = std::make_shared<AccessRules>();
  BOOST_REQUIRE(rules->add({.agents = {"writer"}, .allow = {Act::kWrite}}).has_value());
  BOOST_REQUIRE(
      rules->add({.agents = {"reader"}, .keys = {"open"}, .allow = {Act::kRead}}).has_value());
  SmallSwarm swarm(only("*"), rules);
  swarm.write({"open", "secret"}, "x");
  swarm.command(SubscriptionCommand{{}, SubscriptionCommand::Verb::kSubscribe, on("secret")});
  BOOST_TEST(swarm.held("open") == "x");
  BOOST_TEST(swarm.times_received["secret"] == 0);
}

}  // namespace
}  // namespace waggle::subscription_test
