#pragma once

// Keeps a lost write from being applied twice, or after its key was purged. An older copy of its
// agent's directory, or a further restore, can make the agent send it once more.

#include <map>
#include <optional>
#include <string>

#include "coordinator/state/ledger.h"
#include "coordinator/state/swarm_service.h"

namespace waggle::coord {

class ResendGuard final : public SwarmService {
 public:
  explicit ResendGuard(Ledger& ledger) : ledger_(ledger) {}

  // Returns the outcome of a lost write that must not be applied.
  [[nodiscard]] std::optional<Outcome> check(const AgentId& agent, const Mutation& mutation) const;
  void note_outcome(const AgentId& agent, const Mutation& mutation, const Outcome& outcome);
  void note_purge(const Key& key);

  void restore() override;

 private:
  void add(const std::string& hash);

  Ledger& ledger_;
  std::map<std::string, Revision> revisions_;  // by the hash of a resent write or a purged key
};

}  // namespace waggle::coord
