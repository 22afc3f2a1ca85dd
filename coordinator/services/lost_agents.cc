#include "coordinator/services/lost_agents.h"

#include <algorithm>
#include <cstddef>

#include "base/limits.h"
#include "protocol/sessions/relays.h"

namespace waggle::coord {
namespace {

constexpr Millis kLossRetention{600'000};
constexpr std::size_t kMaxLostAgents = limits::kSessions;
constexpr std::int64_t kAgentsCountedPerSecond = 20'000;

}  // namespace

std::vector<AgentCondition> LostAgents::with_connected() const {
  const std::vector<const Session*> sessions = step_.sessions().of_swarm(swarm_);
  std::vector<AgentCondition> agents;
  agents.reserve(sessions.size() + lost_.size());
  for (const Session* session : sessions) agents.push_back(condition_of(*session));
  // An observer's return is not announced, so it may be in both lists.
  for (const auto& [agent, loss] : lost_)
    if (auto lost = condition_of(loss);
        lost && !std::ranges::binary_search(sessions, agent, {}, &Session::agent))
      agents.push_back(*std::move(lost));
  return agents;
}

std::optional<AgentCondition> LostAgents::find(const AgentId& agent) const {
  if (const Session* session = step_.sessions().holder(swarm_, agent))
    return condition_of(*session);
  const auto found = lost_.find(agent);
  return found == lost_.end() ? std::nullopt : condition_of(found->second);
}

bool LostAgents::may_reconnect(const AgentId& agent) const {
  constexpr Millis kReconnectTime{2'000};
  const auto found = lost_.find(agent);
  if (found == lost_.end()) return false;
  // A heartbeat that is overdue shows that the connection closed before that was noticed.
  const Instant due = found->second.last.heard + Millis{step_.options().beat.interval_millis};
  return step_.now() < std::min(found->second.at, due) + kReconnectTime;
}

AgentTotals LostAgents::totals() const {
  if (step_.now() < next_count_) return totals_;
  const std::vector<const Session*> sessions = step_.sessions().of_swarm(swarm_);
  next_count_ = step_.now() + Millis{(std::ssize(sessions) + std::ssize(lost_)) /
                                     kAgentsCountedPerSecond * 1'000};
  totals_ = {};
  for (const Session* session : sessions) {
    ++totals_.by_health[static_cast<std::size_t>(step_.sessions().health(*session, step_.now()))];
    totals_.max_lag = std::max(totals_.max_lag, session->lag);
  }
  for (const auto& [agent, loss] : lost_)
    if (const auto lost = condition_of(loss);
        lost && step_.sessions().holder(swarm_, agent) == nullptr)
      ++totals_.by_health[static_cast<std::size_t>(lost->health)];
  return totals_;
}

void LostAgents::on_session_ended(const Session& ended, const Session* successor) {
  forget(ended.agent);
  // A reserved id belongs to one run of a command, which cannot return.
  if (successor != nullptr || ended.parting != Parting::kLost || ended.revoked ||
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
          .over_limit = session.over_limit,
          .relay = RelayedPeer::of(session.peer).value_or(RelayedPeer{}).relay};
}

std::optional<AgentCondition> LostAgents::condition_of(const Loss& loss) const {
  if (step_.now() - loss.at > kLossRetention) return std::nullopt;
  AgentCondition lost = loss.last;
  lost.connected = lost.attached = false;
  lost.health = std::max(Health::kDegraded, step_.options().beat.health(step_.now() - lost.heard));
  return lost;
}

void LostAgents::forget(const AgentId& agent) {
  const auto found = lost_.find(agent);
  if (found == lost_.end()) return;
  by_time_.erase({found->second.at, found->first});
  lost_.erase(found);
}

}  // namespace waggle::coord
