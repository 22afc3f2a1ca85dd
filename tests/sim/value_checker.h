#pragma once

// What applications get of detached values: a read or a grant has exactly the bytes that were put.
// The simulated store keeps released values, so only a restore can make one unavailable.
//
// One thread.

#include "tests/sim/checkers.h"

namespace waggle::sim {

class ValueChecker final : public Checker {
 public:
  using Checker::Checker;

  void on_delivery(const AgentSeen& agent, const Delivery& delivery) override;

 private:
  void check_read(const AgentSeen& agent, const Change& change);
  void check_task(const AgentSeen& agent, const Key& key, std::string_view document);
  void check_grant(const AgentSeen& agent, const ClaimResult& grant);
};

}  // namespace waggle::sim
