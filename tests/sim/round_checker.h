#pragma once

// The checker `rounds`: a round with a quorum never overwrites a commit that it did not ask about,
// and a late answer nothing but what its round had left (docs/internals/protocol.md, Safety R2).
// See checkers.h.

#include <map>
#include <set>
#include <tuple>

#include "tests/sim/checkers.h"

namespace waggle::sim {

class RoundChecker final : public Checker {
 public:
  using Checker::Checker;
  void on_send(const Send& send) override;

 private:
  std::map<RoundId, Revision> asked_at_;  // the head that its request names
};

// At most one decision weighs an offer, apart from amendments. Once the links have healed, its
// agent has been notified exactly once. offer_script.h checks the rules that need a second run.
class OfferChecker final : public Checker {
 public:
  using Checker::Checker;
  void on_command(const AgentSeen& agent, const Command& command) override;
  void on_delivery(const AgentSeen& agent, const Delivery& delivery) override;
  void on_commit(const Batch& batch) override;
  void on_stop(const AgentSeen& agent) override { processes_.erase(agent.id); }
  void on_restore() override;
  [[nodiscard]] bool busy() const override;

 private:
  // Receipts identify an offer by its value, so equal offers are counted together.
  struct Uses {
    std::size_t offered = 0;
    std::size_t spent = 0;
  };
  struct Process {
    std::map<RequestId, std::pair<Key, Uses*>> calls;  // null: a withdrawal
    std::map<Key, Uses*> standing;
    std::set<Key> withdrawn;  // a round that has such an offer already may still use it
  };

  void spend(Uses& uses, const AgentId& agent, const Key& key);

  std::map<std::tuple<AgentId, Key, std::uint64_t>, Uses> uses_;
  std::map<AgentId, Process> processes_;
  std::set<std::pair<RoundId, Key>> decided_;
};

}  // namespace waggle::sim
