#include "coordinator/services/lost_agents.h"

#include <algorithm>
#include <cstddef>

namespace waggle::coord {
namespace {

constexpr Millis kLossRetention{600'000};
constexpr std::size_t kMaxLostAgents = 1'000;

}  // namespace

std::vector<AgentCondition> LostAgents::with_connected() const {
  std::vector<AgentCondition> agents;
  for (const Session* session : step_.sessions().of_swarm(swarm_))
    agents.push_back(condition_of(*session));
  for (const auto& [agent, loss] : lost_) {
    if (step_.now() - loss.at > kLossRetention || step_.sessions().holder(swarm_, agent) != nullptr)
      continue;
    AgentCondition& lost = agents.emplace_back(loss.last);
    lost.connected = lost.attached = false;
    lost.health =
        std::max(Health::kDegraded, step_.options().beat.health(step_.now() - lost.heard));
  }
  return agents;
}

void LostAgents::on_session_ended(const Session& ended, const Session* successor) {
  forget(ended.agent);
  // A reserved id belongs to one run of a command, which cannot return.
  if (successor != nullptr || (ended.left && !ended.lost) || ended.revoked ||
      is_reserved_agent(ended.agent))
    return;
  add(condition_of(ended));
}

void LostAgents::restore() {
  for (const auto& [agent, heard] : members_.awaited()) add({.agent = agent, .heard = heard});
}

void LostAgents::add(const AgentCondition& last) {
  if (lost_.size() == kMaxLostAgents) forget(by_time_.begin()->second);
  by_time_.emplace(step_.now(), last.agent);
  lost_.emplace(last.agent, Loss{step_.now(), last});
}

void LostAgents::sweep() {
  while (!by_time_.empty() && step_.now() - by_time_.begin()->first > kLossRetention)
    forget(by_time_.begin()->second);
}

AgentCondition LostAgents::condition_of(const Session& session) const {
  return {.agent = session.agent,
          .role = session.role,
          .health = step_.sessions().health(session, step_.now()),
          .attached = session.attached,
          .lag = session.lag,
          .heard = session.heard,
          .over_limit = session.over_limit};
}

void LostAgents::forget(const AgentId& agent) {
  const auto found = lost_.find(agent);
  if (found == lost_.end()) return;
  by_time_.erase({found->second.at, found->first});
  lost_.erase(found);
}

}  // namespace waggle::coord
