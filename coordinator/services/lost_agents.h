#pragma once

// Remembers agents whose session ended without a goodbye, so that monitoring keeps reporting them.
// An agent is forgotten when it returns, or after ten minutes. After a restart, the lost agents are
// the members that have not returned.

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "coordinator/state/members.h"
#include "coordinator/state/step_context.h"
#include "coordinator/state/swarm_service.h"

namespace waggle::coord {

struct AgentCondition {
  AgentId agent;
  Role role = Role::kMember;
  Health health = Health::kHealthy;
  bool connected = true;
  bool attached = false;
  std::uint64_t lag = 0;  // at its last heartbeat
  Instant heard;
  std::uint64_t over_limit = 0;
  std::uint64_t relay = 0;  // RelayInfo::number; 0: none
};

struct AgentTotals {
  std::array<std::uint64_t, 4> by_health{};
  std::uint64_t max_lag = 0;  // of the connected ones
};

class LostAgents final : public SwarmService {
 public:
  LostAgents(StepContext& step, SwarmId swarm, const Members& members)
      : step_(step), swarm_(std::move(swarm)), members_(members) {}

  // The connected agents, followed by the lost ones. The health of both depends on how long they
  // have been silent, but a lost agent is never healthy.
  [[nodiscard]] std::vector<AgentCondition> with_connected() const;
  [[nodiscard]] std::optional<AgentCondition> find(const AgentId& agent) const;
  // True for a moment after a healthy agent has lost its connection.
  [[nodiscard]] bool may_reconnect(const AgentId& agent) const;
  // A count is reused for a second per 20,000 agents, which bounds the cost of polling it.
  [[nodiscard]] AgentTotals totals() const;

  void restore() override;
  void on_session_opened(const Session& session) override { forget(session.agent); }
  void on_session_ended(const Session& ended, const Session* successor) override;
  void sweep() override;

 private:
  struct Loss {
    Instant at;
    AgentCondition last;
  };

  [[nodiscard]] AgentCondition condition_of(const Session& session) const;
  // Returns nothing once the loss has expired.
  [[nodiscard]] std::optional<AgentCondition> condition_of(const Loss& loss) const;
  void add(const AgentCondition& last);
  void forget(const AgentId& agent);

  StepContext& step_;
  SwarmId swarm_;
  const Members& members_;
  std::map<AgentId, Loss> lost_;
  std::set<std::pair<Instant, AgentId>> by_time_;
  mutable AgentTotals totals_;
  mutable Instant next_count_;
};

}  // namespace waggle::coord
