#include "coordinator/state/sessions.h"

#include <utility>

#include "base/hash.h"
#include "protocol/actor.h"

namespace waggle {
namespace {

// The identity of a forwarded token is decoded again for each message.
bool same_identity(const IdentityPtr& a, const IdentityPtr& b) {
  return a == b || (a != nullptr && b != nullptr && *a == *b);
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
  if (const auto before = by_peer_.find(session.peer); before != by_peer_.end())
    close(SessionId(before->second));
  if (session.role != Role::kClient) {
    const auto holder = holders_.find({session.swarm, session.agent});
    if (holder != holders_.end()) close(SessionId(holder->second));
    holders_[{session.swarm, session.agent}] = session.id;
    by_nonce_[session.nonce] = session.id;
  }
  by_peer_[session.peer] = session.id;
  return by_id_[session.id] = std::move(session);
}

void Sessions::close(SessionId id) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return;
  Session& session = found->second;
  if (const auto peer = by_peer_.find(session.peer); peer != by_peer_.end() && peer->second == id)
    by_peer_.erase(peer);
  const auto holder = holders_.find({session.swarm, session.agent});
  if (holder != holders_.end() && holder->second == id) holders_.erase(holder);
  by_nonce_.erase(session.nonce);
  if (session.role != Role::kClient) ended_.push_back(std::move(found->second));
  by_id_.erase(found);
}

Session* Sessions::of(const PeerId& peer, const IdentityPtr& who, SessionId id) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end() || found->second.peer != peer || !same_identity(found->second.who, who))
    return nullptr;
  return &found->second;
}

std::vector<Session*> Sessions::opened_by(const Identity& who) {
  std::vector<Session*> opened;
  for (auto& [id, session] : by_id_)
    if (session.who != nullptr && session.who->key == who.key) opened.push_back(&session);
  return opened;
}

Session* Sessions::by_id(SessionId id) {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

const Session* Sessions::by_id(SessionId id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

Session* Sessions::by_peer(const PeerId& peer) {
  const auto found = by_peer_.find(peer);
  return found == by_peer_.end() ? nullptr : &by_id_.at(found->second);
}

Session* Sessions::by_nonce(const SwarmId& swarm, Nonce nonce) {
  const auto found = by_nonce_.find(nonce);
  Session* const session = found == by_nonce_.end() ? nullptr : by_id(found->second);
  return session != nullptr && session->swarm == swarm ? session : nullptr;
}

Session* Sessions::holder(const SwarmId& swarm, const AgentId& agent) {
  const auto found = holders_.find({swarm, agent});
  return found == holders_.end() ? nullptr : &by_id_.at(found->second);
}

Session* Sessions::of_process(const SwarmId& swarm, const AgentId& agent, Incarnation process) {
  Session* const session = holder(swarm, agent);
  return session != nullptr && session->process == process ? session : nullptr;
}

Session* Sessions::of_offer_owner(const SwarmId& swarm, const AgentId& agent, Incarnation owner) {
  Session* const session = holder(swarm, agent);
  return session != nullptr && session->offer_owner() == owner ? session : nullptr;
}

std::vector<SessionId> Sessions::expired(Instant now) const {
  std::vector<SessionId> expired;
  for (const auto& [id, session] : by_id_)
    if (health(session, now) == Health::kFailed) expired.push_back(id);
  return expired;
}

void Sessions::refresh_all(Instant now) {
  for (auto& [id, session] : by_id_) session.heard = now;
}

std::vector<const Session*> Sessions::of_swarm(const SwarmId& swarm) const {
  std::vector<const Session*> sessions;
  for (auto next = holders_.lower_bound({swarm, AgentId()});
       next != holders_.end() && next->first.first == swarm; ++next)
    sessions.push_back(&by_id_.at(next->second));
  return sessions;
}

bool Sessions::has_holder(const SwarmId& swarm) const {
  const auto first = holders_.lower_bound({swarm, AgentId()});
  return first != holders_.end() && first->first.first == swarm;
}

}  // namespace waggle
