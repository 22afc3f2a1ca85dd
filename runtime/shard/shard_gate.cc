#include "runtime/shard/shard_gate.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "coordinator/coordinator.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/realtime.h"
#include "protocol/messages/session.h"
#include "protocol/sessions/shard_name.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

// Clients repeat the requests that are dropped.
constexpr std::size_t kMaxHeldRequests = 1'024;
constexpr std::size_t kMaxHeldBytes = std::size_t{64} << 20;
constexpr Millis kHeldRequestPoll{1};
constexpr std::int64_t kRefusalRetryMillis = 100;

// No commit proves ownership before these are sent, so only the clock can.
bool answers_unlogged_update(const Message& message) {
  return is_one_of<RealtimePacket, EphemeralResult, PresenceReply>(message);
}

bool only_inspects(const Message& message) {
  const auto* hello = get_if<Hello>(&message);
  return hello != nullptr ? hello->role == Role::kClient : holds_alternative<Query>(message);
}

}  // namespace

Instant ShardGate::next_retry() const {
  return held_.empty() || closed_ ? Instant::never() : monotonic_now() + kHeldRequestPoll;
}

void ShardGate::receive(std::vector<Event>& events, std::size_t max) {
  if (closed_) return;
  lapsed_ = shard_.lease_lapsed();
  // A held hello must not outlive the revocation of its key.
  for (const Event& event : events)
    if (std::holds_alternative<IdentityEnded>(event)) held_.clear();
  const std::size_t posted = events.size();
  release_held(events, max / 2);
  const std::size_t admitted = events.size();
  sockets_.receive(events, max - (admitted - posted));
  const auto rest =
      std::remove_if(events.begin() + static_cast<std::ptrdiff_t>(admitted), events.end(),
                     [this](const Event& event) { return intercept(event); });
  events.erase(rest, events.end());
}

void ShardGate::send(const Send& send) {
  lapsed_ = lapsed_ && shard_.lease_lapsed();
  if (const auto* reply = get_if<SendTo>(&send))
    if (lapsed_ || (answers_unlogged_update(*reply->message) && !shard_.is_exclusive())) return;
  sockets_.send(send);
}

bool ShardGate::intercept(const Event& event) {
  if (const auto* lost = std::get_if<PeerLost>(&event))
    held_.remove_if([&](const HeldRequest& held) { return held.received.peer == lost->peer; });
  const auto* received = std::get_if<Received>(&event);
  const SwarmId* swarm = received != nullptr ? swarm_of(*received) : nullptr;
  if (swarm == nullptr) return false;
  if (holds_alternative<Hello>(*received->message)) {
    if (const Status open = shard_.check_open(); !open) {
      refuse(*received, open.error());
      return true;
    }
  }
  if (core_.swarm(*swarm) != nullptr) return false;
  if (shard_named(*swarm) && !only_inspects(*received->message))
    refuse(*received,
           {Code::kRejected, fmt::format("the swarm name '{}' is reserved", swarm->value())});
  else
    hold(*received, *swarm);
  return true;
}

// Returns null for messages that need no check.
const SwarmId* ShardGate::swarm_of(const Received& received) const {
  if (const auto* hello = get_if<Hello>(received.message.get())) {
    // The core rejects these itself.
    if (!check_swarm_id(hello->swarm.value())) return nullptr;
    return received.who == nullptr || received.who->enters(hello->swarm) ? &hello->swarm : nullptr;
  }
  if (holds_alternative<Bye>(*received.message)) return nullptr;
  const Session* const session = core_.sessions().by_id(session_of(*received.message));
  // Only the session of a client can exist without its swarm.
  if (session == nullptr || session->role != Role::kClient) return nullptr;
  return session->peer == received.peer ? &session->swarm : nullptr;
}

void ShardGate::hold(const Received& received, const SwarmId& swarm) {
  const bool is_hello = holds_alternative<Hello>(*received.message);
  std::size_t bytes = 0;
  for (HeldRequest& held : held_) {
    bytes += held.received.bytes;
    // A repeated hello would replace the session that the first one opens.
    if (is_hello && held.received.peer == received.peer && held.swarm == swarm &&
        holds_alternative<Hello>(*held.received.message)) {
      held.received = received;
      return;
    }
  }
  if (held_.size() < kMaxHeldRequests && bytes < kMaxHeldBytes)
    held_.push_back({received, swarm, std::chrono::steady_clock::now()});
}

void ShardGate::release_held(std::vector<Event>& events, std::size_t max) {
  for (auto held = held_.begin(); held != held_.end() && max > 0;) {
    const std::optional<Status> verdict = core_.swarm(held->swarm) != nullptr
                                              ? std::optional(Status())
                                              : shard_.screen(held->swarm, held->arrived);
    if (!verdict) {
      ++held;
      continue;
    }
    if (!*verdict)
      refuse(held->received, verdict->error());
    else
      events.emplace_back(std::move(held->received));
    held = held_.erase(held);
    --max;
  }
}

// After NoSession the client says hello again, and then learns the reason.
void ShardGate::refuse(const Received& received, const Error& error) {
  const bool final = error.code == Code::kRejected;
  const SessionId session = session_of(*received.message);
  Message reply = NoSession{session};
  if (holds_alternative<Hello>(*received.message))
    reply = final ? Refused{error.code, 0, error.text}
                  : Refused{Code::kUnavailable, kRefusalRetryMillis, error.text};
  else if (final)
    reply = ErrorReply{session, {}, error.code, error.text};
  sockets_.send(SendTo{received.peer, make_message(std::move(reply))});
}

}  // namespace waggle
