#pragma once

// Partial replicas in the simulator: what they subscribe to, and a checker that compares them with
// the committed history.

#include <map>
#include <string>

#include "base/prng.h"
#include "tests/sim/checkers.h"

namespace waggle::sim {

// An agent in interval mode cannot be `paced`.
[[nodiscard]] PartialReplicaOptions draw_partial_replica(Prng& random, bool paced);
// Changes a subscription, or reads from the strongly consistent one.
[[nodiscard]] Command draw_subscription_command(Prng& random, bool paced);

// Every subscribed key is held as it was at its cursor, no other key is held, and a strong read
// includes everything that was durable when it began.
class PartialReplicaChecker final : public Checker {
 public:
  using Checker::Checker;

  void on_start(const AgentSeen& agent, const AgentState& recovered) override;
  void on_command(const AgentSeen& agent, const Command& command) override;
  void on_delivery(const AgentSeen& agent, const Delivery& delivery) override;
  void on_turn(const AgentSeen& agent) override;

 private:
  void check_key(const AgentSeen& agent, const Key& key);

  std::map<std::string, std::map<RequestId, Cursor>> strong_reads_;  // by agent
};

}  // namespace waggle::sim
