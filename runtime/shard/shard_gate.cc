#include "runtime/shard/shard_gate.h"

#include <utility>

#include "base/text.h"

namespace waggle {

void ShardGate::receive(std::vector<Event>& events, std::size_t max) {
  if (closed_) return;
  lapsed_ = shard_.lease_lapsed();
  sockets_.receive(events, max);
  std::erase_if(events, [this](const Event& event) { return refuse(event); });
}

void ShardGate::send(const Send& send) {
  lapsed_ = lapsed_ && shard_.lease_lapsed();
  if (!lapsed_ || !std::holds_alternative<SendTo>(send)) sockets_.send(send);
}

bool ShardGate::refuse(const Event& event) {
  const auto* received = std::get_if<Received>(&event);
  const auto* hello = received != nullptr ? std::get_if<Hello>(received->message.get()) : nullptr;
  if (hello == nullptr) return false;
  // The core rejects these itself, and they must not cause a placement.
  if (!check_swarm_id(hello->swarm.value())) return false;
  if (received->who != nullptr && !received->who->enters(hello->swarm)) return false;
  std::optional<Refused> refusal = shard_.screen(hello->swarm);
  if (!refusal) return false;
  sockets_.send(SendTo{received->peer, make_message(std::move(*refusal))});
  return true;
}

}  // namespace waggle
