#include "runtime/shard/shard_gate.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "io/system_clock.h"

namespace waggle {
namespace {

constexpr std::size_t kMaxHeldHellos = 1'024;  // clients repeat those that are dropped
constexpr Millis kHeldHelloPoll{2};
constexpr std::int64_t kRefusalRetryMillis = 100;

}  // namespace

Instant ShardGate::next_retry() const {
  return held_.empty() ? Instant::never() : monotonic_now() + kHeldHelloPoll;
}

void ShardGate::receive(std::vector<Event>& events, std::size_t max) {
  if (closed_) return;
  lapsed_ = shard_.lease_lapsed();
  // A held hello must not outlive the revocation of its key.
  for (const Event& event : events)
    if (std::holds_alternative<IdentityEnded>(event)) held_.clear();
  const std::size_t retried = std::min(held_.size(), max / 2);
  for (std::size_t i = 0; i < retried; ++i)
    events.emplace_back(std::move(held_.extract(held_.begin()).mapped()));
  sockets_.receive(events, max - retried);
  std::erase_if(events, [this](const Event& event) { return intercept(event); });
}

void ShardGate::send(const Send& send) {
  lapsed_ = lapsed_ && shard_.lease_lapsed();
  if (!lapsed_ || !std::holds_alternative<SendTo>(send)) sockets_.send(send);
}

bool ShardGate::intercept(const Event& event) {
  if (const auto* lost = std::get_if<PeerLost>(&event)) held_.erase(lost->peer);
  const auto* received = std::get_if<Received>(&event);
  const auto* hello = received != nullptr ? std::get_if<Hello>(received->message.get()) : nullptr;
  if (hello == nullptr) return false;
  // The core rejects these itself, and they must not cause a placement.
  if (!check_swarm_id(hello->swarm.value())) return false;
  if (received->who != nullptr && !received->who->enters(hello->swarm)) return false;
  const std::optional<Status> verdict = shard_.screen(hello->swarm);
  if (!verdict) {
    if (held_.size() < kMaxHeldHellos) held_.insert_or_assign(received->peer, *received);
    return true;
  }
  if (*verdict) return false;
  Refused refusal;
  refusal.code = Code::kUnavailable;
  refusal.retry_millis = kRefusalRetryMillis;
  refusal.text = verdict->error().text;
  sockets_.send(SendTo{received->peer, make_message(std::move(refusal))});
  return true;
}

}  // namespace waggle
