#include "tests/sim/partial_replicas.h"

#include <array>

#include <fmt/format.h>

namespace waggle::sim {
namespace {

constexpr const char* kStrongKeys = "c/*";

DeliveryOptions draw_pacing(Prng& random, bool paced) {
  DeliveryOptions options;
  options.priority = static_cast<std::uint8_t>(random.below(kHighestPriority + 1));
  if (!paced) return options;
  if (random.chance(1, 3)) options.min_interval = {random.between(1, 2'000)};
  if (random.chance(1, 3)) options.batch_window = {random.between(1, 500)};
  if (random.chance(1, 3)) options.bytes_per_second = 2'000 + random.below(20'000);
  return options;
}

}  // namespace

PartialReplicaOptions draw_partial_replica(Prng& random, bool paced) {
  DeliveryOptions strong = draw_pacing(random, paced);
  strong.consistency = ConsistencyLevel::kStrong;
  // The other checkers rely on these keys being in every agent's view.
  return {{{"counters", {kStrongKeys}, strong},
           {"groups", {"g/*", "own/*", "app/*"}, draw_pacing(random, paced)},
           {"documents", {"json/*", "lines/*", "t/*", "~tree/t/*"}, draw_pacing(random, paced)},
           {"ephemeral", {"here/*", "soon/*"}, draw_pacing(random, paced)}},
          paced && random.chance(1, 3) ? 5'000 + random.below(20'000) : 0};
}

Command draw_subscription_command(Prng& random, bool paced) {
  if (random.chance(1, 2)) {
    ReadCommand read;
    read.glob = kStrongKeys;
    return read;
  }
  constexpr std::array kPatterns{"r/*", "r/1",    "s/*", "s/?", "c/late/*",
                                 "t/*", "here/*", "#*",  "~*",  "q/*"};
  SubscriptionCommand command;
  command.verb = random.chance(1, 4) ? SubscriptionCommand::Verb::kUnsubscribe
                                     : SubscriptionCommand::Verb::kSubscribe;
  KeySubscription& subscription = command.subscription;
  subscription.name = fmt::format("extra{}", random.below(3));
  do {
    subscription.patterns.emplace_back(kPatterns.at(random.below(kPatterns.size())));
  } while (random.chance(1, 2));
  subscription.options = draw_pacing(random, paced);
  if (random.chance(1, 4)) subscription.options.ttl = {random.between(1, 5'000)};
  return command;
}

void PartialReplicaChecker::on_start(const AgentSeen& agent, const AgentState& /*recovered*/) {
  strong_reads_.erase(agent.name);
  on_turn(agent);
}

void PartialReplicaChecker::on_command(const AgentSeen& agent, const Command& command) {
  const auto* read = get_if<ReadCommand>(&command);
  if (agent.core->subscriptions() == nullptr || read == nullptr || read->glob != kStrongKeys)
    return;
  strong_reads_[agent.name][read->request] = {truth_.history->epoch(), truth_.history->head()};
}

void PartialReplicaChecker::on_delivery(const AgentSeen& agent, const Delivery& delivery) {
  const auto* done = get_if<ReadDone>(&delivery);
  if (done == nullptr) return;
  const auto began = strong_reads_[agent.name].extract(done->request);
  if (!began || began.mapped().epoch != done->at.epoch) return;
  truth_.story.count("strong reads");
  if (done->at.revision < began.mapped().revision) {
    truth_.found("readers", fmt::format("{}: a strong read began at {} and returned {}", agent.name,
                                        to_text(began.mapped()), to_text(done->at)));
  }
}

void PartialReplicaChecker::on_turn(const AgentSeen& agent) {
  const Replica& replica = agent.core->replica();
  if (agent.core->subscriptions() == nullptr || replica.cursor().epoch != truth_.history->epoch())
    return;
  for (const auto& [key, held] : replica.records()) check_key(agent, key);
  for (const auto& [key, record] : truth_.history->records()) {
    if (!replica.find(key)) check_key(agent, key);
  }
}

void PartialReplicaChecker::check_key(const AgentSeen& agent, const Key& key) {
  const Subscriptions& subscriptions = *agent.core->subscriptions();
  RecordPtr expected;
  if (subscriptions.covers(key)) {
    const std::optional<Revision> at = subscriptions.cursor_of(key);
    // A cursor beyond the head belongs to a history that a restore has just discarded.
    if (!at || *at > truth_.history->head()) return;
    expected = truth_.chronicle.newest_at({truth_.history->epoch(), *at}, key);
    if (expected && (!expected->live() || expected->version < truth_.history->cleared_before(*at) ||
                     (agent.blind && is_hidden(key, *expected))))
      expected = nullptr;
  }
  const RecordPtr held = agent.core->replica().find(key);
  const auto version = [](const RecordPtr& record) { return record ? record->version.value() : 0; };
  if (version(held) != version(expected) || (held && held->content != expected->content)) {
    truth_.found("readers", fmt::format("{} holds version {} of {}; expected {}", agent.name,
                                        version(held), key.value(), version(expected)));
  }
}

}  // namespace waggle::sim
