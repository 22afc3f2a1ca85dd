// Safety R3. Runs each random script twice: with incremental answers, and with full ones as an
// older coordinator gets them. Everything that an application can see must be equal.
// The coordinator also compares each slice with a full evaluation (check_rounds).
// WAGGLE_ROUND_SEEDS sets the number of scripts.

#include <array>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "protocol/calls/rounds.h"
#include "protocol/calls/writes.h"
#include "resolver/replay.h"
#include "tests/agent/commands.h"
#include "tests/sim/small_world.h"

namespace waggle::sim::incremental_rounds {
namespace {

constexpr std::array kStrategies = {Strategy::kLww,    Strategy::kFww,   Strategy::kKeep,
                                    Strategy::kQuorum, Strategy::kMerge, Strategy::kVector,
                                    Strategy::kManual, Strategy::kCrdt};
constexpr std::array kTypes = {
    ValueType::kCounter,       ValueType::kGrowCounter, ValueType::kMax,
    ValueType::kMin,           ValueType::kOrSet,       ValueType::kGrowSet,
    ValueType::kOnceFlag,      ValueType::kEnableFlag,  ValueType::kMap,
    ValueType::kRemoveWinsSet, ValueType::kDisableFlag, ValueType::kMultiRegister,
    ValueType::kBoundedCounter};

Policies all_policies() {
  std::vector<Policy> list;
  for (const Strategy strategy : kStrategies) {
    list.emplace_back().prefix = fmt::format("{}/", to_text(strategy));
    list.back().strategy = strategy;
  }
  for (const ValueType type : kTypes) {
    list.emplace_back().prefix = fmt::format("{}/", to_text(type));
    list.back().type = type;
  }
  list.emplace_back().prefix = "counter/brief";
  list.back().type = ValueType::kCounter;
  list.back().live_millis = 12'500;
  Policies policies;
  for (const Policy& policy : list) BOOST_REQUIRE(policies.add(policy).has_value());
  return policies;
}

// Without timestamps and incarnations, which differ between the two runs.
std::string content_of(const Value& value) {
  std::string text;
  if (const auto* map = std::get_if<Map>(&value)) {
    for (const auto& [id, field] : map->fields)
      text += " " + id.name + content_of(field.value->value);
  } else if (const auto* multi = std::get_if<MultiRegister>(&value)) {
    for (const Sibling& sibling : multi->siblings) text += " " + sibling.value.bytes;
  } else if (const auto* removing = std::get_if<RemoveWinsSet>(&value)) {
    for (const auto& [element, dots] : removing->elements)
      text += (dots.present() ? " +" : " -") + element;
  } else if (const auto* set = std::get_if<OrSet>(&value)) {
    for (const auto& [element, dots] : set->elements) text += " " + element;
  } else if (const auto* enable = std::get_if<EnableFlag>(&value)) {
    text = enable->on() ? " on" : " off";
  } else if (const auto* disable = std::get_if<DisableFlag>(&value)) {
    text = disable->on() ? " on" : " off";
  } else {
    text = " " + to_hex(content_hash(value));
  }
  return text;
}

class Script {
 public:
  Script(std::uint64_t seed, bool incremental)
      : incremental_(incremental),
        random_(seed),
        policies_(all_policies()),
        world_(calm_plan(seed), {.policies = policies_,
                                 .asks_application = true,
                                 .power_failures = false,
                                 .intercept = [this](std::size_t sender, MessagePtr message) {
                                   return intercept(sender, std::move(message));
                                 }}) {
    world_.on_delivery = [this](std::size_t device, const Delivery& delivery) {
      deliver(device, delivery);
    };
    for (int n = 0; n < 6; ++n) keys_.push_back(random_key());
    world_.run_for(1'000);
  }

  // Returns what applications saw.
  std::string step() {
    for (std::uint64_t left = random_.below(5); left > 0; --left) change_offer();
    if (random_.chance(1, 4)) write();
    if (random_.chance(1, 15)) claim();
    if (random_.chance(1, 20)) clear();
    world_.run_for(500);
    if (random_.chance(1, 25)) restart(random_.below(SmallWorld::kDevices + 1));
    muted_ = random_.chance(1, 10) ? random_.below(SmallWorld::kDevices) : SIZE_MAX;
    SyncCommand sync = sync_command(next_request(), {}, {.timeout_millis = 1'000});
    if (random_.chance(1, 5)) {
      sync.all = false;
      // A round that names a register can end before a repeated answer arrives; a glob cannot.
      const Key& key = keys_[random_.below(keys_.size())];
      sync.keys = {policies_.of(key.value()).type ? key : Key(key.value() + "*")};
    }
    sync.dry_run = random_.chance(1, 12);
    world_.post(random_.below(SmallWorld::kDevices), std::move(sync));
    world_.run_for(1'500);
    for (const Key& key : keys_) note_record(key);
    std::ranges::sort(seen_);
    return fmt::format("{}", fmt::join(std::exchange(seen_, {}), "\n"));
  }

  void verify_receipts() {
    for (const Key& key : keys_) {
      std::vector<Receipt> chain;
      for (ReceiptRow& row : world_.store().receipts({kSwarm, key, {}, 1'000}))
        chain.push_back(std::move(row.receipt));
      for (const CheckedReceipt& checked : verify(chain, {}, policies_).receipts)
        BOOST_REQUIRE_MESSAGE(
            checked.verified == Verified::kHolds || checked.verified == Verified::kNotRun,
            key.value() << ": " << checked.text);
    }
  }

  // Since the coordinator's last start.
  [[nodiscard]] bool skipped_offers() const {
    return world_.coordinator().counters().contains("round_offers_skipped");
  }

  std::size_t entries_sent = 0;

 private:
  static Plan calm_plan(std::uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    plan.up = plan.down = plan.broadcast = {.latency_max = 1};
    return plan;
  }

  MessagePtr intercept(std::size_t sender, MessagePtr message) {
    if (const auto* response = get_if<StateResponse>(message.get())) {
      entries_sent += response->answers.size();
      if (sender == muted_) return nullptr;
    }
    const auto* welcome = get_if<Welcome>(message.get());
    if (welcome == nullptr || incremental_) return message;
    Welcome older = *welcome;
    older.features &= ~kFeatureCompactMessages;
    return make_message(std::move(older));
  }

  void deliver(std::size_t device, const Delivery& delivery) {
    if (const auto* asked = get_if<StateRequested>(&delivery)) {
      std::vector<OfferCommand> offers;
      for (const auto& [key, value] : reported_[device]) offers.push_back({{}, key, value});
      world_.post(device, StateReplyCommand{asked->round, std::move(offers)});
    } else if (const auto* offer = get_if<OfferSettled>(&delivery)) {
      seen_.push_back(fmt::format("{} offer of {}: took {}, version {}, {}", offer->key.value(),
                                  device, offer->took, offer->version.value(),
                                  to_text(offer->reason)));
    } else if (const auto* write = get_if<WriteSettled>(&delivery)) {
      seen_.push_back(fmt::format("write of {}: {} at {}, {}", device, to_text(write->outcome.code),
                                  write->outcome.revision.value(), to_text(write->outcome.reason)));
    } else if (const auto* done = get_if<SyncDone>(&delivery)) {
      seen_.push_back(fmt::format("round {}, {} answered", to_text(done->report.outcome),
                                  done->report.answered.size()));
      for (const KeyReport& key : done->report.keys)
        seen_.push_back(
            fmt::format("{} report: {} by {}, version {}, winner {}, {} offers, {} unused",
                        key.key.value(), to_text(key.outcome), key.strategy, key.version.value(),
                        key.winner.value(), key.offers, key.unused));
    }
  }

  void note_record(const Key& key) {
    const RecordPtr record = world_.coordinator().swarm(kSwarm)->find(key);
    if (!record || !record->live()) return;
    std::string line = fmt::format("{} is version {},{}", key.value(), record->version.value(),
                                   content_of(*record->value));
    if (record->merge_state) {
      for (const auto& [whose, share] : record->merge_state->shares)
        line += fmt::format(" {}={}", whose.second.value(), share);
    }
    seen_.push_back(std::move(line));
  }

  Key random_key() {
    if (random_.chance(1, 8)) return Key(random_.chance(1, 2) ? "counter/brief" : "counter/k");
    const std::string_view prefix = random_.chance(1, 3)
                                        ? to_text(kStrategies[random_.below(kStrategies.size())])
                                        : to_text(kTypes[random_.below(kTypes.size())]);
    return Key(fmt::format("{}/k", prefix));
  }

  std::string random_json(const Key& key) {
    const std::uint64_t number = random_.below(6);
    const std::string& name = key.value();
    if (random_.chance(1, 25)) return R"("unfit")";
    if (name.contains("set/")) return fmt::format(R"(["e{}"])", number);
    if (name.contains("flag/") || name.starts_with("once")) return number < 4 ? "true" : "false";
    if (name.starts_with("map/") || name.starts_with("merge/") || name.starts_with("crdt/"))
      return fmt::format(R"({{"f{}":"{}"}})", number % 2, number);
    return std::to_string(number);
  }

  void change_offer() {
    std::map<Key, Register>& reported = reported_[random_.below(SmallWorld::kDevices)];
    const Key& key = keys_[random_.below(keys_.size())];
    if (random_.chance(1, 8))
      reported.erase(key);
    else
      reported[key] = {ContentType::kJson, random_json(key)};
  }

  void write() {
    const Key& key = keys_[random_.below(keys_.size())];
    const std::optional<ValueType> type = policies_.of(key.value()).type;
    Op op = DeleteOp{};
    if (random_.chance(2, 3)) {
      const std::string element = fmt::format("e{}", random_.below(6));
      if (!type) op = PutOp{ContentType::kJson, random_json(key)};
      if (type == ValueType::kCounter) op = IncrOp{100};
      if (type == ValueType::kOrSet || type == ValueType::kRemoveWinsSet)
        op = SetRemoveOp{{element}, *type};
      if (type == ValueType::kEnableFlag || type == ValueType::kDisableFlag)
        op = FlagOp{false, *type};
    }
    world_.post(random_.below(SmallWorld::kDevices),
                WriteCommand{next_request(), {Entry{key, {}, std::move(op), {}}}});
  }

  void clear() {
    world_.post(random_.below(SmallWorld::kDevices),
                WriteCommand{next_request(), {Entry{{}, {}, ClearOp{}, {}}}});
  }

  void claim() {
    ClaimCommand take =
        claim_command(next_request(), ClaimVerb::kTake, keys_[random_.below(keys_.size())].value());
    take.ttl_millis = 3'000;
    take.renews = false;
    world_.post(random_.below(SmallWorld::kDevices), std::move(take));
  }

  void restart(std::size_t machine) {
    if (machine == SmallWorld::kDevices)
      world_.restart_coordinator();
    else
      world_.restart(machine);
    world_.run_for(30'000);
  }

  RequestId next_request() { return request_ = request_.next(); }

  const SwarmId kSwarm{"hive"};
  bool incremental_;
  Prng random_;
  Policies policies_;
  std::size_t muted_ = SIZE_MAX;
  RequestId request_;
  std::vector<Key> keys_;
  std::array<std::map<Key, Register>, SmallWorld::kDevices> reported_;
  std::vector<std::string> seen_;
  SmallWorld world_;
};

}  // namespace

BOOST_AUTO_TEST_CASE(incremental_answers_give_the_results_of_full_ones) {
  const char* const asked = std::getenv("WAGGLE_ROUND_SEEDS");
  const std::uint64_t seeds = asked != nullptr ? std::stoull(asked) : 60;
  std::size_t incremental_entries = 0;
  std::size_t full_entries = 0;
  std::uint64_t skipping_scripts = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    Script incremental(seed, true);
    Script full(seed, false);
    for (int step = 0; step < 40; ++step) {
      const std::string expected = full.step();
      const std::string found = incremental.step();
      BOOST_REQUIRE_MESSAGE(found == expected, "seed " << seed << ", step " << step << ":\n"
                                                       << found << "\nexpected:\n"
                                                       << expected);
    }
    incremental.verify_receipts();
    incremental_entries += incremental.entries_sent;
    full_entries += full.entries_sent;
    skipping_scripts += incremental.skipped_offers() ? 1 : 0;
  }
  BOOST_TEST(2 * incremental_entries < full_entries);
  BOOST_TEST(2 * skipping_scripts > seeds);
}

BOOST_AUTO_TEST_CASE(a_member_waits_longer_for_the_broadcast_of_a_large_round_before_it_pulls) {
  constexpr std::size_t kKeys = 200;
  Plan plan;
  plan.up = plan.down = plan.broadcast = {.latency_max = 1};
  bool asked_once = false;
  // An acknowledged heartbeat would also make the member pull.
  const auto drop_acks = [&](std::size_t /*sender*/, const MessagePtr& message) {
    return asked_once && holds_alternative<HeartbeatAck>(*message) ? nullptr : message;
  };
  SmallWorld world(plan, {.asks_application = true, .intercept = drop_acks});
  std::size_t settled = 0;
  world.on_delivery = [&](std::size_t device, const Delivery& delivery) {
    settled += holds_alternative<OfferSettled>(delivery) ? 1 : 0;
    const auto* const asked = get_if<StateRequested>(&delivery);
    if (asked == nullptr) return;
    asked_once = true;
    std::vector<OfferCommand> offers;
    for (std::size_t n = 0; device == 1 && n < kKeys; ++n)
      offers.push_back({{}, Key(fmt::format("k/{}", n)), Register{ContentType::kJson, "1"}});
    if (device == 1) world.network().cut(device, Leg::kBroadcast, true);
    world.post(device, StateReplyCommand{asked->round, std::move(offers)});
  };
  world.run_for(1'400);
  world.post(0, sync_command(RequestId(1), {}, {.timeout_millis = 1'000}));
  world.run_for(150);
  BOOST_TEST(world.coordinator().swarm(SwarmId("hive"))->live_keys() == kKeys);
  BOOST_TEST(settled == 0U);
  world.run_for(150);
  BOOST_TEST(settled == kKeys);
}

}  // namespace waggle::sim::incremental_rounds
