#include "coordinator/state/sessions.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/hash.h"
#include "protocol/sessions/actor.h"

namespace waggle {
namespace {

// The identity of a forwarded token is decoded again for each message.
bool same_identity(const IdentityPtr& a, const IdentityPtr& b) {
  return a == b || (a != nullptr && b != nullptr && *a == *b);
}

template <typename Index>
Session* indexed_session(const Index& index, const typename Index::key_type& key) {
  const auto found = index.find(key);
  return found == index.end() ? nullptr : found->second;
}

}  // namespace

Health Beat::health(Millis silence) const {
  if (silence.count < degraded()) return Health::kHealthy;
  if (silence.count < critical()) return Health::kDegraded;
  if (silence.count < failed()) return Health::kCritical;
  return Health::kFailed;
}

AgentId Session::holder_id() const {
  return acts_for.empty() ? agent : client_for(hash128(agent.value()).low, acts_for);
}

Session& Sessions::open(Session session) {
  session.opened = session.heard;
  all_heard_since_ = std::min(all_heard_since_, session.heard);
  if (const Session* before = by_peer(session.peer)) close(before->id);
  if (session.role != Role::kClient)
    if (const Session* before = holder(session.swarm, session.agent)) close(before->id);
  Session& opened = by_id_[session.id];
  opened = std::move(session);
  index_[opened.id] = by_peer_[opened.peer] = &opened;
  if (opened.role != Role::kClient) {
    holders_[{opened.swarm, opened.agent}] = by_nonce_[opened.nonce] = &opened;
    holder_index_[{opened.swarm.value(), opened.agent.value()}] = &opened;
    ++holders_by_swarm_[opened.swarm];
  } else {
    clients_[{opened.process, opened.holder_id(), opened.id}] = &opened;
  }
  return opened;
}

void Sessions::close(SessionId id) {
  auto node = by_id_.extract(id);
  if (!node) return;
  Session& session = node.mapped();
  index_.erase(id);
  by_peer_.erase(session.peer);
  clients_.erase({session.process, session.holder_id(), id});
  if (session.role == Role::kClient) return;
  holders_.erase({session.swarm, session.agent});
  holder_index_.erase({session.swarm.value(), session.agent.value()});
  by_nonce_.erase(session.nonce);
  if (--holders_by_swarm_[session.swarm] == 0) holders_by_swarm_.erase(session.swarm);
  ++ended_count_;
  ended_.push_back(std::move(session));
}

Session* Sessions::of(const PeerId& peer, const IdentityPtr& who, SessionId id) {
  Session* const found = by_id(id);
  return found != nullptr && found->peer == peer && same_identity(found->who, who) ? found
                                                                                   : nullptr;
}

std::vector<Session*> Sessions::opened_by(const Identity& who) {
  std::vector<Session*> opened;
  for (auto& [id, session] : by_id_)
    if (session.who != nullptr && session.who->key == who.key) opened.push_back(&session);
  return opened;
}

Session* Sessions::by_id(SessionId id) {
  return indexed_session(index_, id);
}

const Session* Sessions::by_id(SessionId id) const {
  return indexed_session(index_, id);
}

Session* Sessions::by_peer(const PeerId& peer) {
  return indexed_session(by_peer_, peer);
}

Session* Sessions::by_nonce(const SwarmId& swarm, Nonce nonce) {
  Session* const session = indexed_session(by_nonce_, nonce);
  return session != nullptr && session->swarm == swarm ? session : nullptr;
}

Session* Sessions::holder(const SwarmId& swarm, const AgentId& agent) {
  return indexed_session(holder_index_, {swarm.value(), agent.value()});
}

Session* Sessions::of_process(const SwarmId& swarm, const AgentId& agent, Incarnation process) {
  Session* const session = holder(swarm, agent);
  return session != nullptr && session->process == process ? session : nullptr;
}

std::vector<const Session*> Sessions::of_claimant(const SwarmId& swarm, const AgentId& agent,
                                                  Incarnation process) {
  std::vector<const Session*> sessions;
  if (const Session* member = of_process(swarm, agent, process)) sessions.push_back(member);
  const auto end = clients_.upper_bound({process, agent, SessionId(UINT64_MAX)});
  for (auto next = clients_.lower_bound({process, agent, SessionId()}); next != end; ++next)
    if (next->second->swarm == swarm) sessions.push_back(next->second);
  return sessions;
}

Session* Sessions::of_offer_owner(const SwarmId& swarm, const AgentId& agent, Incarnation owner) {
  Session* const session = holder(swarm, agent);
  return session != nullptr && session->offer_owner() == owner ? session : nullptr;
}

std::vector<SessionId> Sessions::expired(Instant now) {
  std::vector<SessionId> expired;
  if (by_id_.empty() || beat_.health(now - all_heard_since_) != Health::kFailed) return expired;
  all_heard_since_ = now;
  for (const auto& [id, session] : by_id_) {
    all_heard_since_ = std::min(all_heard_since_, session.heard);
    if (health(session, now) == Health::kFailed) expired.push_back(id);
  }
  return expired;
}

void Sessions::refresh_all(Instant now) {
  for (auto& [id, session] : by_id_) session.heard = now;
}

std::vector<const Session*> Sessions::of_swarm(const SwarmId& swarm) const {
  std::vector<const Session*> sessions;
  for (auto next = holders_.lower_bound({swarm, AgentId()});
       next != holders_.end() && next->first.first == swarm; ++next)
    sessions.push_back(next->second);
  return sessions;
}

std::vector<const Session*> Sessions::page(const SwarmId& swarm, const AgentId& owner,
                                           const AgentId& after, std::size_t limit) const {
  std::vector<const Session*> sessions;
  if (const Session* own = indexed_session(holders_, {swarm, owner});
      own != nullptr && after < owner)
    sessions.push_back(own);
  const std::string prefix = owner.empty() ? "" : owner.value() + '~';
  for (auto next = holders_.upper_bound({swarm, std::max(after, AgentId(prefix))});
       next != holders_.end() && sessions.size() < limit; ++next) {
    if (next->first.first != swarm || !next->first.second.value().starts_with(prefix)) break;
    sessions.push_back(next->second);
  }
  return sessions;
}

std::size_t Sessions::holder_count(const SwarmId& swarm) const {
  const auto found = holders_by_swarm_.find(swarm);
  return found == holders_by_swarm_.end() ? 0 : found->second;
}

bool Sessions::has_holder(const SwarmId& swarm) const {
  return holders_by_swarm_.contains(swarm);
}

}  // namespace waggle
